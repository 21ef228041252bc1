#include "metadata/record.h"

#include <algorithm>
#include <string>
#include <type_traits>

#include "base/varint.h"
#include "metadata/cordon.h"
#include "metadata/features.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace pabal::metadata {
namespace {

constexpr std::uint32_t frame_version = 1;

// The levels of metadata.version that introduced new record versions.
constexpr std::int16_t controlled_shutdown_level = 7;    // 3.3-IV3
constexpr std::int16_t migration_level = 8;              // 3.4-IV0
constexpr std::int16_t directory_assignment_level = 17;  // 3.7-IV2

template <class Kind>
int version_of(const Kind&, std::int16_t) {
    return 0;
}
int version_of(const wire::RegisterBrokerRecord&, std::int16_t level) {
    if (level >= cordoned_directories_level) return 4;
    if (level >= directory_assignment_level) return 3;
    if (level >= migration_level) return 2;
    return level >= controlled_shutdown_level ? 1 : 0;
}
int version_of(const wire::PartitionRecord&, std::int16_t level) {
    if (level >= eligible_replicas_level) return 2;
    return level >= directory_assignment_level ? 1 : 0;
}
int version_of(const wire::PartitionChangeRecord&, std::int16_t level) {
    if (level >= eligible_replicas_level) return 2;
    return level >= directory_assignment_level ? 1 : 0;
}
// Returns the lowest version that has all fields in use.
int version_of(const wire::BrokerRegistrationChangeRecord& record, std::int16_t) {
    if (record.cordoned_log_dirs) return 3;
    if (!record.log_dirs.empty()) return 2;
    return record.in_controlled_shutdown != 0 ? 1 : 0;
}

template <class Message>
void encode_message(wire::Writer& writer, const Message& message, int version) {
    // Version 0 of the records of partitions implies that no replica has a directory assigned.
    if constexpr (requires { message.directories; }) {
        if (version == 0) {
            Message older = message;
            older.directories = {};
            encode(writer, older, version);
            return;
        }
    }
    encode(writer, message, version);
}

struct Kind {
    int api_key;
    int max_version;
    Result<Record> (*decode)(wire::Reader& reader, int version);
    std::string_view name;
};

template <class Message>
Result<Record> decode_as(wire::Reader& reader, int version) {
    Message message;
    PABAL_TRY(decode(reader, message, version));
    return Record(std::move(message));
}

template <class Message>
constexpr Kind kind(std::string_view name) {
    return {Message::api_key, Message::max_version, decode_as<Message>, name};
}

// In the order of RecordContent.
constexpr Kind kinds[] = {
    kind<wire::RegisterBrokerRecord>("REGISTER_BROKER_RECORD"),
    kind<wire::UnregisterBrokerRecord>("UNREGISTER_BROKER_RECORD"),
    kind<wire::TopicRecord>("TOPIC_RECORD"),
    kind<wire::PartitionRecord>("PARTITION_RECORD"),
    kind<wire::ConfigRecord>("CONFIG_RECORD"),
    kind<wire::PartitionChangeRecord>("PARTITION_CHANGE_RECORD"),
    kind<wire::FenceBrokerRecord>("FENCE_BROKER_RECORD"),
    kind<wire::UnfenceBrokerRecord>("UNFENCE_BROKER_RECORD"),
    kind<wire::RemoveTopicRecord>("REMOVE_TOPIC_RECORD"),
    kind<wire::DelegationTokenRecord>("DELEGATION_TOKEN_RECORD"),
    kind<wire::UserScramCredentialRecord>("USER_SCRAM_CREDENTIAL_RECORD"),
    kind<wire::FeatureLevelRecord>("FEATURE_LEVEL_RECORD"),
    kind<wire::ClientQuotaRecord>("CLIENT_QUOTA_RECORD"),
    kind<wire::ProducerIdsRecord>("PRODUCER_IDS_RECORD"),
    kind<wire::BrokerRegistrationChangeRecord>("BROKER_REGISTRATION_CHANGE_RECORD"),
    kind<wire::AccessControlEntryRecord>("ACCESS_CONTROL_ENTRY_RECORD"),
    kind<wire::RemoveAccessControlEntryRecord>("REMOVE_ACCESS_CONTROL_ENTRY_RECORD"),
    kind<wire::NoOpRecord>("NO_OP_RECORD"),
    kind<wire::ZkMigrationStateRecord>("ZK_MIGRATION_STATE_RECORD"),
    kind<wire::RemoveUserScramCredentialRecord>("REMOVE_USER_SCRAM_CREDENTIAL_RECORD"),
    kind<wire::BeginTransactionRecord>("BEGIN_TRANSACTION_RECORD"),
    kind<wire::EndTransactionRecord>("END_TRANSACTION_RECORD"),
    kind<wire::AbortTransactionRecord>("ABORT_TRANSACTION_RECORD"),
    kind<wire::RemoveDelegationTokenRecord>("REMOVE_DELEGATION_TOKEN_RECORD"),
    kind<wire::RegisterControllerRecord>("REGISTER_CONTROLLER_RECORD"),
    kind<wire::ClearElrRecord>("CLEAR_ELR_RECORD"),
    kind<wire::UnregisterControllerRecord>("UNREGISTER_CONTROLLER_RECORD"),
};
static_assert(std::size(kinds) == std::variant_size_v<RecordContent>);

Error later_version(const std::string& what) {
    return {ErrorCode::unsupported_version,
            what +
                ", which this version of pabal cannot read: it supports metadata.version up to " +
                std::to_string(highest_metadata_version) +
                ". Open the directory with the version that wrote it"};
}

}  // namespace

std::string_view name(const Record& record) {
    return kinds[record.content.index()].name;
}

Bytes encode(const Record& record, std::int16_t metadata_version) {
    wire::Writer writer;
    std::visit(
        [&](const auto& message) {
            const int version = version_of(message, metadata_version);
            writer.unsigned_varint(frame_version);
            writer.unsigned_varint(static_cast<std::uint32_t>(message.api_key));
            writer.unsigned_varint(static_cast<std::uint32_t>(version));
            encode_message(writer, message, version);
        },
        record.content);
    return writer.take_bytes();
}

Result<Record> decode(const Bytes& frame) {
    wire::Reader reader(frame);
    const std::uint32_t frame_is = reader.unsigned_varint("frame version");
    PABAL_TRY(reader.status());
    if (frame_is != frame_version)
        return later_version("a metadata record has frame version " + std::to_string(frame_is));
    const std::uint32_t api_key = reader.unsigned_varint("api key");
    const std::uint32_t version = reader.unsigned_varint("version");
    PABAL_TRY(reader.status());
    const auto* found =
        std::find_if(std::begin(kinds), std::end(kinds), [&](const Kind& candidate) {
            return static_cast<std::uint32_t>(candidate.api_key) == api_key;
        });
    if (found == std::end(kinds))
        return later_version("a metadata record has the unknown type " + std::to_string(api_key));
    if (version > static_cast<std::uint32_t>(found->max_version))
        return later_version("a " + std::string(found->name) + " has version " +
                             std::to_string(version));
    PABAL_TRY_ASSIGN(Record record, found->decode(reader, static_cast<int>(version)));
    if (reader.remaining() != 0)
        return Error{ErrorCode::corrupt_message,
                     "a " + std::string(found->name) + " is followed by " +
                         std::to_string(reader.remaining()) + " extra bytes"};
    return record;
}

}  // namespace pabal::metadata
