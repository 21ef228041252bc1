"""Parses a filter such as ``amount > 100 and "tea" in value``. The text is never run as code."""

import ast
import json
import re
import warnings
from contextlib import suppress
from dataclasses import replace
from decimal import Decimal
from itertools import pairwise

from pabal._base.arguments import timestamp
from pabal._base.display import printable
from pabal._keys.binary_numbers import forms_of, number_in
from pabal._protocol.positions import parse_time
from pabal.tables._search import terms
from pabal.tables._search.terms import KEY, NULL, VALUE, FilterError, Term, Word, call, constant

MOST_CHARACTERS = 4096
_MOST_DEPTH = 32
_MOST_OPERANDS = 10_000
_MOST_PATTERNS = 8  # A compiled pattern may take megabytes.

_HEADERS = Term("headers")  # Stands for the name until a header is chosen.
_PARTS = {
    "key": KEY,
    "value": VALUE,
    "headers": _HEADERS,
    "partition": Term("partition"),
    "offset": Term("offset"),
    "timestamp": Term("timestamp"),
}
_WORDS = {"null": NULL, "true": constant(True), "false": constant(False)}
_COMPARISONS: dict[type, str] = {
    ast.Eq: "equal",
    ast.NotEq: "not_equal",
    ast.Is: "equal",
    ast.IsNot: "not_equal",
    ast.Lt: "less",
    ast.LtE: "less_equal",
    ast.Gt: "greater",
    ast.GtE: "greater_equal",
}
_OPERATORS: dict[type, str] = {
    ast.Add: "+",
    ast.Sub: "-",
    ast.Mult: "*",
    ast.Div: "/",
    ast.Mod: "%",
}
_CONSTANTS = {"text", "number", "boolean"}
_CONDITIONS = {"all", "any", "not", "fill_null", "is_null", "has_header", "if_field"}
_TEXTS = {"key", "value", "header", "lower", "upper"}
_TESTS = {"contains": "contains", "startswith": "starts_with", "endswith": "ends_with"}
_CALLS = "len(x), x.contains(), x.startswith(), x.endswith(), x.matches(), x.lower() and x.upper()"
_STRING = re.compile(r"""("(\\.|[^"\\])*"|'(\\.|[^'\\])*')""")
_QUOTES = "\"'\u2018\u2019\u201c\u201d"
_OPERATOR = re.compile(r"[<>=()\[\]]|&&|\|\||\b(and|or|not|in|is|like)\s", re.IGNORECASE)
# Python would accept these, with another meaning.
_TRAPS = {
    "#": "# must be within quotes",
    r"\b\d{4}-\d\d?-\d\d?(?!\d)": 'write a date in quotes, like "2026-11-21"',
}
_HINTS = {
    r"===|!==|(?<![=!<>])=(?!=)|<>": "compare with == or !=",
    r"\bIS\b": "write is None or is not None",
    r"(?i)\blike\b": 'write name.contains("text") or name.startswith("text")',
    r"&&|\|\||!(?!=)|\b(AND|OR|NOT|IN)\b": "write and, or, not and in, as in Python",
    r"[\u2018-\u201d]": "use straight quotes",
    r"\b(from|class|as|for|if|global|pass|return|with|async)\b|[$@`]": (
        'write a field with such a name as value["name"]'
    ),
    r"^[^<>=()\[\]]*$": 'to find a text, write "text" in value',
    r"(?:^|\b(?:and|or|not) +)(?!(?:and|or|not) )[^\W\d]\w* +[^\W\d]\w* *[=!<>]": (
        'write a field with a space in its name as value["unit price"]'
    ),
}
_EXAMPLE = 'expected a condition like amount > 100 or "tea" in value'


def parse(text: str) -> Term:
    """Return the condition that a text stands for, or raise a `FilterError`."""
    if len(text) > MOST_CHARACTERS:
        raise FilterError(f"it has {len(text):,} characters; the most is {MOST_CHARACTERS:,}")
    if bad := re.search("[\0\ud800-\udfff]", text):
        raise FilterError(r'write bytes that are not text like b"\x00"', bad.start())
    line = re.sub("[\r\n]", " ", text)
    indent = len(line) - len(line.lstrip())
    line = line.strip()
    code = _STRING.sub(lambda match: "_" * len(match[0]), line)
    if line and not _OPERATOR.search(code):
        raise FilterError(_text_hint(line), indent)
    for pattern, hint in _TRAPS.items():
        if found := re.search(pattern, code):
            raise FilterError(hint, indent + found.start())
    for one, following in pairwise(_STRING.finditer(line)):
        if not line[one.end() : following.start()].strip():  # Python would join them.
            raise FilterError("two texts need a comma or an operator", indent + following.start())
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # About escapes such as \d in a pattern.
            tree = ast.parse(line, mode="eval")
    except SyntaxError as error:
        for pattern, hint in _HINTS.items():
            if line and (found := re.search(pattern, code)):
                raise FilterError(hint, indent + found.start()) from None
        at = min((error.offset or len(line) + 1) - 1, len(line))
        reason = _EXAMPLE if "syntax" in error.msg else re.sub(r" \(detected.*", "", error.msg)
        raise FilterError(reason, indent + at) from None
    except MemoryError, RecursionError:
        raise FilterError(f"it is nested more than {_MOST_DEPTH} levels deep") from None
    return _Parser(line, indent).condition(tree.body)


def as_filter(typed: str) -> str:
    """Return a condition as it is, and for plain words one that finds them in a key or value.

    Examples
    --------
    >>> print(as_filter("Green tea"))
    _value.matches('(?i)Green tea') or _key.matches('(?i)Green tea')
    """
    words = typed.strip()
    if re.fullmatch(f"[{_QUOTES}].+[{_QUOTES}]", words) and words[0] not in words[1:-1]:
        words = words[1:-1]
    elif not words or re.search(
        r'[<>=()\[\]"]|&&|\|\||\b(in (key|value|headers)|IS|LIKE)\b', words
    ):
        return typed
    else:
        with suppress(FilterError):
            parse(words)
            return typed
    pattern = "(?i)" + re.sub(r"[][\\.^$*+?{}|()]", r"\\\g<0>", words)
    return f"_value.matches({pattern!r}) or _key.matches({pattern!r})"


def _text_hint(words: str) -> str:
    """Return the hint for plain words, which a filter would read as the names of fields."""
    text = json.dumps(words.strip(_QUOTES), ensure_ascii=False)
    field = f"; to test a field, {words} == true" if words.replace(".", "").isidentifier() else ""
    return f"to find a text, write {text} in value{field}"


def _or_else(term: Term, truth: bool) -> Term:
    """Return a condition that is ``truth`` where ``term`` is null, as for a missing field."""
    return call("fill_null", term, constant(truth))


def _binary_keys(one: Term, other: Term) -> list[bytes]:
    """Return a whole number that is compared with the key, as Java's producers would write it."""
    number = other if one is KEY else one if other is KEY else None
    if (
        number is None
        or number._function != "number"
        or not str(number._value).lstrip("-").isdecimal()
    ):
        return []
    return [
        form for form in forms_of(int(str(number._value))).values() if number_in(form) is not None
    ]


class _Parser:
    def __init__(self, line: str, indent: int) -> None:
        self._source = line.encode()  # Nodes count bytes.
        self._indent = indent
        self._depth = 0
        self._operand_count = 0
        self._patterns: set[ast.expr] = set()
        self._is_field: dict[str, bool] = {}  # For the names of the record's parts.

    def condition(self, node: ast.expr) -> Term:
        if isinstance(node, ast.BoolOp | ast.UnaryOp) or not (name := self._shared_name(node)):
            return self._test(node)
        # As in a frame, `key` and `_key` are the record's key unless a field has that very name.
        self._is_field[name] = False
        as_part = self.condition(node)
        self._is_field[name] = True
        as_field = self.condition(node)
        del self._is_field[name]
        return as_part if as_field == as_part else call("if_field", as_field, as_part, value=name)

    def _shared_name(self, node: ast.expr) -> str | None:
        """Return a name within a node that may mean a part of the record, or a field."""
        names = {self._text(one) for one in ast.walk(node) if isinstance(one, ast.Name)}
        return min(
            (n for n in names - self._is_field.keys() if n.lstrip("_") in _PARTS), default=None
        )

    def _test(self, node: ast.expr) -> Term:
        term = self._operand(node)
        if term._function in ("member", "item", "boolean"):
            return _or_else(term, False)
        if term._function not in _CONDITIONS:
            raise self._error(node, _EXAMPLE)
        return term

    def _error(self, node: ast.expr, reason: str) -> FilterError:
        return FilterError(reason, self._indent + len(self._source[: node.col_offset].decode()))

    def _text(self, node: ast.expr) -> str:
        return self._source[node.col_offset : node.end_col_offset].decode()

    def _operand(self, node: ast.expr, *, may_be_headers: bool = False) -> Term:
        self._depth += 1
        self._operand_count += 1
        if self._operand_count > _MOST_OPERANDS:  # Chains and `in` repeat their operands.
            raise self._error(node, "it has too many parts")
        if self._depth > _MOST_DEPTH:
            raise self._error(node, f"it is nested more than {_MOST_DEPTH} levels deep")
        try:
            term = self._term(node)
        except UnicodeEncodeError:
            raise self._error(node, "write the character itself, not its surrogates") from None
        except FilterError:
            raise
        except ArithmeticError, ValueError:
            raise self._error(node, "the number is too large") from None
        self._depth -= 1
        if term is _HEADERS and not may_be_headers:
            raise self._error(node, 'name a header, as in headers["id"] or "id" in headers')
        return term

    def _term(self, node: ast.expr) -> Term:
        match node:
            case ast.Constant(float()):  # By its digits, which a float would round.
                return constant(Decimal(self._text(node)))
            case ast.Constant(None | int() | str() | bytes() as value):
                return constant(value)
            case ast.Name():  # By its spelling, which Python would normalize.
                return self._named(self._text(node))
            case ast.Attribute(whole):
                part = self._part(whole, self._text(node).rpartition(".")[2].strip())
                return terms.optional(part) if self._text(whole) == "value" else part
            case ast.Subscript(whole, ast.Constant(str(name))):
                return self._part(whole, name)
            case ast.Subscript(whole, index) if re.fullmatch(r"-?\d{1,9}", self._text(index)):
                return terms.item(self._operand(whole), int(self._text(index)))
            case ast.BoolOp(operator, operands):
                joint = "all" if isinstance(operator, ast.And) else "any"
                return call(joint, *map(self.condition, operands))
            case ast.UnaryOp(ast.Not(), operand):
                return call("not", self.condition(operand))
            case ast.UnaryOp(ast.USub(), operand):
                term = self._operand(operand)
                if term._function == "number":
                    return constant(Decimal(str(term._value)).copy_negate())
                return terms.calculate("-", constant(0), term)
            case ast.BinOp(left, operator, right) if type(operator) in _OPERATORS:
                symbol = _OPERATORS[type(operator)]
                return terms.calculate(symbol, self._operand(left), self._operand(right))
            case ast.BinOp(_, ast.BitAnd() | ast.BitOr()) | ast.UnaryOp(ast.Invert()):
                raise self._error(node, "write and, or and not instead of &, | and ~")
            case ast.Compare(first, operators, others):
                return terms.all_of(
                    map(self._compared, [first, *others], operators, others, strict=False)
                )
            case ast.Call(ast.Name("len"), [argument], []):
                term = self._operand(argument)
                return call("size" if terms.is_raw(term) else "length", term)
            case ast.Call(ast.Name("col"), [ast.Constant(str(name))], []):
                return terms.member(VALUE, name)
            case ast.Call(ast.Attribute(subject, method), arguments, []):
                return self._method(node, subject, method, arguments)
            case ast.Call():
                raise self._error(node, f"the functions are {_CALLS}")
        raise self._error(node, f"{self._text(node)[:40]} cannot be used here")

    def _named(self, name: str) -> Term:
        part = None if self._is_field.get(name) else _PARTS.get(name.lstrip("_"))
        return part or _WORDS.get(name) or terms.member(VALUE, name)

    def _part(self, whole: ast.expr, name: str) -> Term:
        if self._text(whole) == "value":  # The spelling of a field, which is not ambiguous.
            return terms.member(VALUE, name)
        term = self._operand(whole, may_be_headers=True)
        return call("header", value=name.encode()) if term is _HEADERS else terms.member(term, name)

    def _compared(self, left: ast.expr, operator: ast.cmpop, right: ast.expr) -> Term:
        if isinstance(operator, ast.In | ast.NotIn):
            return self._membership(left, right, is_negated=isinstance(operator, ast.NotIn))
        return self._comparison(_COMPARISONS[type(operator)], left, right)

    def _comparison(
        self, function: str, left: ast.expr, right: ast.expr, *, is_listed: bool = False
    ) -> Term:
        one, other = self._operand(left), self._operand(right)
        self._refuse_constants((left, one), (right, other))
        if NULL in (one, other):
            if function not in ("equal", "not_equal"):
                raise self._error(left, "compare with None by == or !=")
            is_null = call("is_null", terms.optional(other if one is NULL else one))
            return is_null if function == "equal" else call("not", is_null)
        one, other = self._as_time(left, one, other), self._as_time(right, other, one)
        if function in ("equal", "not_equal"):
            one, other = self._as_word(left, one, other), self._as_word(right, other, one)
        compared = terms.compare(function, one, terms.listed(other) if is_listed else other)
        if function in ("equal", "not_equal") and (stored := _binary_keys(one, other)):
            tests = (_or_else(call("equal", KEY, constant(form)), False) for form in stored)
            is_binary = call("any", *tests)
            if function == "equal":
                return call("any", is_binary, _or_else(compared, False))
            return call("all", call("not", is_binary), _or_else(compared, True))
        if function in ("equal", "not_equal") and not _CONSTANTS & {one._function, other._function}:
            are_null = call("all", call("is_null", one), call("is_null", other))
            return call(
                "fill_null", compared, are_null if function == "equal" else call("not", are_null)
            )
        return _or_else(compared, function == "not_equal")

    def _refuse_constants(self, *operands: tuple[ast.expr, Term]) -> None:
        """Refuse to compare a text with a constant: in SQL, double quotes name a column."""
        texts = [node for node, term in operands if term._function == "text"]
        if texts and all(term._function in (*_CONSTANTS, "null") for _, term in operands):
            node = min(texts, key=lambda text: not self._text(text).startswith('"'))
            name = printable(self._text(node))
            raise self._error(
                node,
                f"the text {name} is compared with another constant; for a field of that name, "
                f"write value[{name}]",
            )

    def _as_word(self, node: ast.expr, term: Term, beside: Term) -> Term:
        """Mark a bare name such as ``paid`` or ``AB-12``, if a text could stand in its place."""
        if isinstance(node, ast.BinOp) and re.fullmatch(r"\w+(-\w+)+", self._text(node)):
            first, second = term._arguments
            return replace(term, _arguments=(self._as_word(node.left, first, beside), second))
        if not isinstance(node, ast.Name) or term._function != "member":
            return term
        is_word = beside._function in (*_TEXTS, "member") or node.id.lower() in (*_WORDS, "none")
        return Word("member", term._arguments, term._value) if is_word else term

    def _as_time(self, node: ast.expr, term: Term, beside: Term) -> Term:
        if beside._function != "timestamp" or term._function != "text":
            return term
        try:
            text = term._value.decode() if isinstance(term._value, bytes) else term._value
            return constant(timestamp(parse_time(text)))
        except ValueError as error:
            raise self._error(node, str(error)) from None

    def _membership(self, left: ast.expr, right: ast.expr, *, is_negated: bool) -> Term:
        if isinstance(right, ast.Tuple | ast.List | ast.Set):
            joint, function = ("all", "not_equal") if is_negated else ("any", "equal")
            tests = (self._comparison(function, left, one, is_listed=True) for one in right.elts)
            return call(joint, *tests)
        is_whole = self._text(right) == "value"  # Also beside a field of that name.
        whole = VALUE if is_whole else self._operand(right, may_be_headers=True)
        part = self._operand(left)
        if whole is _HEADERS and part._function == "text":
            found = terms.optional(call("has_header", value=part._value))
        elif whole is _HEADERS or part is NULL:
            raise self._error(left, "expected a text before in")
        elif whole is VALUE and isinstance(left, ast.Name) and part._function == "member":
            raise self._error(left, f'to find a text, write "{self._text(left)}" in value')
        elif whole._function in ("text", "number"):  # Python would search for a substring of it.
            raise self._error(right, f"write a list as [{self._text(right)}]")
        else:
            part = self._as_word(left, part, whole)
            found = _or_else(terms.compare("contains", whole, terms.listed(part)), False)
        return call("not", found) if is_negated else found

    def _method(
        self, node: ast.expr, receiver: ast.expr, name: str, arguments: list[ast.expr]
    ) -> Term:
        subject = self._operand(receiver)
        match name, arguments:
            case (("lower" | "upper"), []):
                return call(name, terms.plain(subject))
            case "matches", [ast.Constant(str(pattern))]:
                self._patterns.add(node)
                if len(self._patterns) > _MOST_PATTERNS:
                    raise self._error(node, f"it has more than {_MOST_PATTERNS} patterns")
                pattern = pattern.replace("\b", r"\b")  # Without r"", Python reads a backspace.
                return _or_else(terms.matches(subject, pattern), False)
            case _, [argument] if name in _TESTS:
                part = self._operand(argument)
                self._refuse_constants((receiver, subject), (argument, part))
                part = self._as_word(argument, part, subject)
                return _or_else(terms.compare(_TESTS[name], subject, part), False)
        raise self._error(node, f"cannot call {name} like this: the functions are {_CALLS}")
