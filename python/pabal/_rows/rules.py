"""What a type demands beyond its column: choices, pydantic's rules, ``__post_init__``.

A row is checked once, where it enters its class. A validator may change values, so objects that are
made of checked columns must not pass through it again.
"""

import functools
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Literal, NamedTuple

from pabal._base.libraries import library

__all__ = ["Rule", "Validator", "class_rules", "is_pydantic", "metadata_rules", "pydantic_fields"]

# The classes of pydantic's metadata that accept a value again once they have accepted it.
_CONSTRAINTS = ("Strict", "AllowInfNan", "StringConstraints", "UuidVersion", "UrlConstraints")


class Rule(NamedTuple):
    """A demand on a field. Classes that share it have equal rules."""

    # The engine can check a "native" rule. A "check" needs Python, and a "change" must run once.
    kind: Literal["native", "check", "change"]
    name: str
    field: str = ""


@dataclass(frozen=True, eq=False)
class Validator:
    """Validates the values of a type with pydantic."""

    annotation: Any
    by_name: bool = False  # A field has an alias that cannot name a column, such as a path.

    def of_json(self, text: str | bytes) -> Any:
        """Return the object for a JSON text."""
        return self._adapter.validator.validate_json(text)

    def of_values(self, value: Any) -> Any:
        """Return the object for the values of columns; for a class, they are a dict."""
        if getattr(self.annotation, "__pydantic_root_model__", False):
            value = value["root"]
        options = {"by_name": True} if self.by_name else {}
        return self._adapter.validator.validate_python(value, strict=False, **options)

    def of_columns(self, /, **values: object) -> Any:
        """Like `of_values`, as a codec calls the constructor of a class."""
        return self.of_values(values)

    @functools.cached_property
    def _adapter(self) -> Any:
        return library("pydantic", "pydantic").TypeAdapter(self.annotation)

    def __reduce__(self) -> tuple[type, tuple[object, bool]]:
        return Validator, (self.annotation, self.by_name)


def is_pydantic(cls: object) -> bool:
    """Return whether a class is a model or a dataclass of pydantic."""
    return isinstance(cls, type) and hasattr(cls, "__pydantic_validator__")


def metadata_rules(metadata: Iterable[Any], field: str = "") -> frozenset[Rule]:
    """Return the rules among the arguments of `typing.Annotated`. Others are only remarks."""
    rules: set[Rule] = set()
    for each in metadata:
        cls = type(each)
        if cls.__name__ == "FieldInfo":
            rules |= metadata_rules(each.metadata, field)
        elif cls.__module__ == "annotated_types" or cls.__name__ in _CONSTRAINTS:
            rules.add(Rule("check", repr(each), field))
        elif cls.__name__ == "_PydanticGeneralMetadata":  # Such as a pattern.
            rules.add(Rule("check", repr(vars(each)), field))
        elif hasattr(each, "__get_pydantic_core_schema__") and "Serializer" not in cls.__name__:
            rules.add(Rule("change", repr(each), field))
    return frozenset(rules)


def class_rules(cls: Any) -> frozenset[Rule]:
    """Return the rules that a class adds to those of the types of its fields."""
    hooks = [getattr(cls, "__post_init__", None)]
    rules: set[Rule] = set()
    if is_pydantic(cls):
        for name, info in pydantic_fields(cls).items():
            rules |= metadata_rules(info.metadata, name)
        found = cls.__pydantic_decorators__
        groups = found.validators, found.field_validators, found.root_validators
        hooks += [each.func for of in (*groups, found.model_validators) for each in of.values()]
        hooks += [getattr(cls, "model_post_init", None)]
        hooks += [cls.__init__] if getattr(cls, "__pydantic_custom_init__", False) else []
        config = getattr(cls, "model_config", None) or getattr(cls, "__pydantic_config__", {})
        rules |= {Rule("check", f"{key}={config[key]}") for key in config if key.startswith("str_")}
    for hook in filter(None, hooks):
        function = getattr(hook, "__func__", hook)
        if not str(getattr(function, "__module__", "")).startswith("pydantic.main"):
            rules.add(Rule("change", repr(function)))
    return frozenset(rules)


def pydantic_fields(cls: Any) -> dict[str, Any]:
    """Return the ``FieldInfo`` of each field of a model or a dataclass of pydantic."""
    return dict(getattr(cls, "model_fields", None) or getattr(cls, "__pydantic_fields__", {}))
