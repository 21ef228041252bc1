"""Adapts pabal's docstrings for mkdocstrings, which reads the source without running it."""

import inspect
import pkgutil
import re
from annotationlib import Format
from typing import Any

import griffe

_BARE_EXAMPLE = re.compile(r"(?:^>>> .*\n?(?:.+\n?)*)", re.MULTILINE)
_RST_TABLE = re.compile(r"^=+ [= ]+\n(?:.+\n)+=+ [= ]+$", re.MULTILINE)


class Docstrings(griffe.Extension):
    """Turns reStructuredText into Markdown, and describes methods that are made at run time."""

    def on_instance(self, *, obj: griffe.Object, **_: Any) -> None:
        if obj.docstring:
            obj.docstring.value = _markdown(obj.docstring.value)

    def on_class_members(self, *, cls: griffe.Class, **_: Any) -> None:
        for name, member in list(cls.members.items()):
            is_made = isinstance(member, griffe.Attribute) and "class-attribute" in member.labels
            if is_made and member.value and not member.annotation and not name.startswith("_"):
                method = getattr(pkgutil.resolve_name(cls.path), name, None)
                if inspect.isfunction(method):
                    cls.set_member(name, _function(name, method))
                    if inspect.iscoroutinefunction(method):
                        cls[name].labels.add("async")

    def on_package(self, *, pkg: griffe.Module, **_: Any) -> None:
        # The stub of the native module has the types; the module itself has the descriptions.
        for name in ("Record", "RecordMetadata", "Failure"):
            for one in (pkg["_core"][name], *pkg["_core"][name].attributes.values()):
                if not one.docstring and (text := pkgutil.resolve_name(one.path).__doc__):
                    one.docstring = griffe.Docstring(text, parent=one, parser="numpy")
        serializers = pkg["_client.serializing.serializers"]
        for name, member in list(serializers.members.items()):
            if isinstance(member, griffe.Attribute):
                function = pkgutil.resolve_name(member.path)
                if inspect.isfunction(function):
                    serializers.set_member(name, _function(name, function))


def _markdown(docstring: str) -> str:
    text, heading, examples = docstring.partition("\nExamples\n---")
    text = _BARE_EXAMPLE.sub(lambda found: f"```pycon\n{found[0].strip()}\n```\n", text)
    text = _RST_TABLE.sub(r"```text\n\g<0>\n```", text)
    return text.replace("::\n", ":\n") + heading + examples


def _function(name: str, method: Any) -> griffe.Function:
    signature = inspect.signature(method, annotation_format=Format.STRING)
    returns = signature.return_annotation
    parameters = (
        griffe.Parameter(
            one.name,
            kind=griffe.ParameterKind[one.kind.name.lower()],
            annotation=None if one.annotation is one.empty else str(one.annotation),
            default=None if one.default is one.empty else repr(one.default),
        )
        for one in signature.parameters.values()
    )
    return griffe.Function(
        name,
        parameters=griffe.Parameters(*parameters),
        returns=None if returns is signature.empty else str(returns),
        docstring=griffe.Docstring(
            _markdown(inspect.getdoc(method) or ""),
            parser="numpy",
            parser_options={"warnings": False},
        ),
    )
