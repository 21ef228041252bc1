"""Generates sim/layouts.cc: the fields of messages as tables, for sim/misbehaving/layouts.h."""

from text import generated_from

# The messages that the members of classic groups put into fields of bytes.
EMBEDDED = ("ConsumerProtocolSubscription", "ConsumerProtocolAssignment")


def versions(span):
    return f"{{{span.low}, {span.high}}}" if span else "{}"


def layout(struct, tables):
    """Returns the initializer of a Layout, and appends the tables of its fields to `tables`."""
    if struct is None:
        return "{}"
    if not struct.fields:
        return f'{{"{struct.name}"}}'
    rows = [
        f'    {{"{field.name}", "{field.strong or ""}", '
        f"FieldType::of_{'struct' if field.struct else field.type}, {str(field.array).lower()}, "
        f"{versions(field.tag_versions or field.versions)}, {versions(field.nullable)}, "
        f"{-1 if field.tag is None else field.tag}, {layout(field.struct, tables)}}},\n"
        for field in sorted(struct.fields, key=lambda field: -1 if field.tag is None else field.tag)
    ]
    name = f"fields_{len(tables)}"
    tables.append(f"constexpr FieldLayout {name}[] = {{\n{''.join(rows)}}};\n")
    return f'{{"{struct.name}", {name}, {name} + {len(rows)}}}'


def outputs(apis, records):
    messages = [message for api in apis if api.request for message in (api.request, api.response)]
    messages += [message for message in records if message.name in EMBEDDED]
    messages.sort(key=lambda message: message.name)
    tables = []
    rows = "".join(f"    {layout(message, tables)},\n" for message in messages)
    text = f"""// {generated_from("messages/*.api")}
#include "sim/misbehaving/layouts.h"

namespace pabal::sim {{
namespace {{

{"".join(tables)}
constexpr Layout all_layouts[] = {{
{rows}}};

}}  // namespace

std::span<const Layout> message_layouts() {{
    return all_layouts;
}}

}}  // namespace pabal::sim
"""
    return {"sim/layouts.cc": text}
