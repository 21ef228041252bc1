#include "broker/telemetry/otlp.h"

#include <bit>
#include <cstdint>

#include "base/varint.h"

namespace pabal::broker {
namespace {

// Kafka's clients use fewer than ten.
constexpr std::size_t most_attributes = 32;

struct ProtobufField {
    std::uint32_t number = 0;
    std::uint64_t integer = 0;  // The value of a varint, or the bits of a fixed size.
    ByteView content;           // That of a string or a message.

    std::string_view text() const { return as_text(content); }
};

// Calls `visit` for each field. Returns false if the message is malformed or a call returns false.
bool each_field(ByteView message, const std::function<bool(const ProtobufField&)>& visit) {
    enum WireType : std::uint8_t { varint = 0, fixed64 = 1, delimited = 2, fixed32 = 5 };
    const std::uint8_t* at = message.data();
    const std::uint8_t* end = at + message.size();
    while (at != end) {
        std::uint32_t tag = 0;
        at = read_unsigned_varint(at, end, tag);
        ProtobufField field{tag >> 3, 0, {}};
        const std::uint32_t type = tag & 7;
        if (at && (type == varint || type == delimited))
            at = read_unsigned_varlong(at, end, field.integer);
        if (!at || field.number == 0 || (type > delimited && type != fixed32)) return false;
        std::uint64_t size = type == delimited ? field.integer : 0;
        if (type == fixed64 || type == fixed32) size = type == fixed64 ? 8 : 4;
        if (size > static_cast<std::uint64_t>(end - at)) return false;
        if (type == delimited) field.content = ByteView(at, size);
        for (std::size_t i = 0; type != delimited && i < size; ++i)
            field.integer |= std::uint64_t{at[i]} << (8 * i);
        at += size;
        if (!visit(field)) return false;
    }
    return true;
}

// The same for the fields with this number.
bool each_field(ByteView message, std::uint32_t number,
                const std::function<bool(const ProtobufField&)>& visit) {
    return each_field(message,
                      [&](const auto& field) { return field.number != number || visit(field); });
}

// Each metric and point costs a copy of the attributes, and a kilobyte of gzip can hold a million.
class PointVisitor {
public:
    explicit PointVisitor(std::function<void(const DataPoint&)> visit) : visit_(std::move(visit)) {}

    void operator()(const DataPoint& point) const { visit_(point); }
    // Returns false, and reports an unsupported point, once there have been too many.
    bool admits_one() {
        constexpr std::int64_t most = 30'000;
        if (++count_ <= most) return true;
        visit_({{}, {}, DataPoint::Kind::unsupported});
        return false;
    }

private:
    std::function<void(const DataPoint&)> visit_;
    std::int64_t count_ = 0;
};

// KeyValue: key 1, value 2. AnyValue: string_value 1, bool_value 2, int_value 3, double_value 4.
bool read_attribute(ByteView message, DataPoint* point) {
    std::pair<std::string_view, AttributeValue> attribute;
    const auto read_value = [&](const ProtobufField& value) {
        switch (value.number) {
            case 1: attribute.second = value.text(); break;
            case 2: attribute.second = value.integer != 0; break;
            case 3: attribute.second = static_cast<std::int64_t>(value.integer); break;
            case 4: attribute.second = std::bit_cast<double>(value.integer); break;
            default: point->kind = DataPoint::Kind::unsupported;
        }
        return true;
    };
    const bool valid = each_field(message, [&](const ProtobufField& field) {
        if (field.number == 1) attribute.first = field.text();
        return field.number != 2 || each_field(field.content, read_value);
    });
    if (point->attributes.size() < most_attributes) {
        point->attributes.push_back(attribute);
    } else {
        point->kind = DataPoint::Kind::unsupported;
    }
    return valid;
}

// NumberDataPoint: as_double 4, as_int 6, attributes 7.
bool read_number(ByteView message, const DataPoint& shared, PointVisitor& visit) {
    if (!visit.admits_one()) return true;
    DataPoint point = shared;
    const bool valid = each_field(message, [&](const ProtobufField& field) {
        if (field.number == 4) point.value = std::bit_cast<double>(field.integer);
        if (field.number == 6)
            point.value = static_cast<double>(static_cast<std::int64_t>(field.integer));
        return field.number != 7 || read_attribute(field.content, &point);
    });
    if (valid) visit(point);
    return valid;
}

// Gauge and Sum: data_points 1. Sum: aggregation_temporality 2, which is 1 for increases.
bool read_numbers(ByteView message, const DataPoint& shared, PointVisitor& visit) {
    if (!visit.admits_one()) return true;
    DataPoint point = shared;
    const auto read_temporality = [&](const ProtobufField& field) {
        if (field.integer == 1 && point.kind == DataPoint::Kind::current)
            point.kind = DataPoint::Kind::increase;
        return true;
    };
    return each_field(message, 2, read_temporality) &&
           each_field(message, 1,
                      [&](const auto& field) { return read_number(field.content, point, visit); });
}

// Metric: name 1, gauge 5, sum 7, histograms and summaries 9 to 11.
bool read_metric(ByteView message, const DataPoint& shared, PointVisitor& visit) {
    if (!visit.admits_one()) return true;
    DataPoint point = shared;
    const auto read_name = [&](const ProtobufField& field) {
        point.metric = field.text();
        return true;
    };
    const auto read_data = [&](const ProtobufField& field) {
        if (field.number == 5 || field.number == 7)
            return read_numbers(field.content, point, visit);
        if (field.number >= 9 && field.number <= 11)
            visit({point.metric, {}, DataPoint::Kind::unsupported});
        return true;
    };
    return each_field(message, 1, read_name) && each_field(message, read_data);
}

// ResourceMetrics: resource 1, scope_metrics 2. Resource: attributes 1. ScopeMetrics: metrics 2.
bool read_resource_metrics(ByteView message, PointVisitor& visit) {
    DataPoint shared;
    const auto read_resource = [&](const ProtobufField& resource) {
        return each_field(resource.content, 1, [&](const auto& field) {
            return read_attribute(field.content, &shared);
        });
    };
    const auto read_scope = [&](const ProtobufField& scope) {
        return each_field(scope.content, 2, [&](const auto& field) {
            return read_metric(field.content, shared, visit);
        });
    };
    return each_field(message, 1, read_resource) && each_field(message, 2, read_scope);
}

}  // namespace

bool read_otlp_metrics(ByteView message, const std::function<void(const DataPoint&)>& take) {
    PointVisitor visit(take);
    return each_field(message, 1, [&](const ProtobufField& field) {
        return read_resource_metrics(field.content, visit);
    });
}

}  // namespace pabal::broker
