"""Generates metadata/kafka_releases.inc from releases.table, for metadata/kafka_release.cc."""

from pathlib import Path

from text import TableError, cpp_string, generated_from, rows, snake

# The array for each kind of row, and the fields of its elements.
_ARRAYS = {
    "api": ("ReleaseApi release_apis", "wire::ApiKey::{snake}, {0}"),
    "feature": ("ReleaseFeature release_features", "{name}, {{{{{0}, {1}}}, {2}}}"),
    "default": ("ReleaseDefault release_defaults", '{name}, "{0}"'),
    "broker": ("ReleaseSetting release_broker_settings", "{name}"),
    "group": ("ReleaseSetting release_group_settings", "{name}"),
    "topic": ("ReleaseSetting release_topic_settings", "{name}"),
}


def outputs(path: Path) -> dict[str, str]:
    """Returns the text of the generated file by its path."""
    releases: list[str] = []
    elements: dict[str, list[str]] = {kind: [] for kind in _ARRAYS}
    for number, line in rows(path):
        try:
            kind, name, *values, span = line.split()
            if kind == "release":
                releases.append(name)
                continue
            first, last = map(releases.index, span.split(".."))
            fields = _ARRAYS[kind][1].format(*values, name=cpp_string(name), snake=snake(name))
        except ValueError, LookupError:
            raise TableError(path, number, "expected KIND NAME VALUE... FIRST..LAST") from None
        elements[kind].append(f"    {{{{{first}, {last}}}, {fields}}},")
    names = ", ".join(map(cpp_string, releases))
    lines = [f"// {generated_from(path.name)}"]
    lines.append(f"constexpr std::string_view release_names[] = {{{names}}};")
    for kind, (array, _) in _ARRAYS.items():
        lines += [f"constexpr {array}[] = {{", *elements[kind], "};"]
    return {"metadata/kafka_releases.inc": "\n".join(lines) + "\n"}
