#include "broker/faults/subjects.h"

#include <algorithm>
#include <type_traits>

#include "metadata/cluster_image.h"
#include "runtime/partitions/partitions.h"
#include "wire/served_messages.h"

namespace pabal::broker {
namespace {

template <class Type, class... Others>
constexpr bool is_one_of = (std::is_same_v<Type, Others> || ...);

// Their lists of topics describe a member or a result. They succeed or fail as a whole.
template <class Message>
constexpr bool has_no_parts =
    is_one_of<Message, wire::ConsumerGroupHeartbeatRequest, wire::ListGroupsResponse,
              wire::ListTransactionsResponse, wire::DescribeLogDirsResponse>;

// Without the failed parts these requests would mean something else, and they change nothing.
template <class Request>
constexpr bool keeps_its_parts =
    is_one_of<Request, wire::FetchRequest, wire::DescribeTopicPartitionsRequest>;

// A ShareFetch names only the partitions that change in its session. The responses of the other two
// have one error for all.
template <class Request>
constexpr bool fails_as_a_whole =
    is_one_of<Request, wire::ShareFetchRequest, wire::AlterShareGroupOffsetsRequest,
              wire::DeleteShareGroupOffsetsRequest>;

// The field of a Subject for the elements of a list of strings.
using NameField = std::string_view Subject::*;

// Calls `use` with each member of Item that lists parts.
template <class Item, class Use>
constexpr void for_each_list(const Use& use) {
#define PABAL_LIST(field, names) \
    if constexpr (requires { &Item::field; } && !has_no_parts<Item>) use(&Item::field, names)
    PABAL_LIST(groups, &Subject::group);
    PABAL_LIST(group_ids, &Subject::group);
    PABAL_LIST(groups_names, &Subject::group);
    PABAL_LIST(transactional_ids, &Subject::transactional_id);
    PABAL_LIST(transaction_states, nullptr);
    PABAL_LIST(coordinators, nullptr);
    PABAL_LIST(dirs, nullptr);
    PABAL_LIST(resources, nullptr);
    PABAL_LIST(responses, nullptr);
    PABAL_LIST(results, nullptr);
    PABAL_LIST(topics, nullptr);
    PABAL_LIST(topic_names, &Subject::topic);
    PABAL_LIST(topic_data, nullptr);
    PABAL_LIST(topic_partitions, nullptr);
    PABAL_LIST(replica_election_results, nullptr);
    PABAL_LIST(v3_and_below_topics, nullptr);
    PABAL_LIST(results_by_topic_v3_and_below, nullptr);
    PABAL_LIST(partitions, nullptr);
    PABAL_LIST(partition_data, nullptr);
    PABAL_LIST(partition_indexes, nullptr);
    PABAL_LIST(partition_responses, nullptr);
    PABAL_LIST(partition_result, nullptr);
    PABAL_LIST(results_by_partition, nullptr);
#undef PABAL_LIST
    if constexpr (std::is_same_v<Item, wire::FindCoordinatorRequest>)
        use(&Item::coordinator_keys, nullptr);
}

template <class Element>
std::vector<Element>* elements_of(std::vector<Element>& list) {
    return &list;
}
template <class Element>
std::vector<Element>* elements_of(std::optional<std::vector<Element>>& list) {
    return list ? &*list : nullptr;
}

// Adds what `item` itself names to `subject`.
template <class Item>
void read_subject(const Item& item, NameField names, Subject* subject) {
#define PABAL_FIELD(field, target, value) \
    if constexpr (requires { item.field; }) subject->target = value
    if constexpr (std::is_same_v<Item, std::string>) subject->*names = item;
    if constexpr (std::is_same_v<Item, PartitionIndex>) subject->partition = item.value();
    PABAL_FIELD(group_id, group, text_or_empty(item.group_id));
    PABAL_FIELD(transactional_id, transactional_id, text_or_empty(item.transactional_id));
    PABAL_FIELD(v3_and_below_transactional_id, transactional_id,
                item.v3_and_below_transactional_id);
    PABAL_FIELD(name, topic, text_or_empty(item.name));
    PABAL_FIELD(topic, topic, item.topic);
    PABAL_FIELD(topic_name, topic, item.topic_name);
    PABAL_FIELD(topic_id, topic_id, item.topic_id);
    PABAL_FIELD(index, partition, item.index.value());
    PABAL_FIELD(partition, partition, item.partition.value());
    PABAL_FIELD(partition_index, partition, item.partition_index.value());
    PABAL_FIELD(partition_id, partition, item.partition_id.value());
    PABAL_FIELD(base_offset, offset, item.base_offset.value());
    PABAL_FIELD(fetch_offset, offset, item.fetch_offset.value());
    PABAL_FIELD(committed_offset, offset, item.committed_offset.value());
    PABAL_FIELD(records, records, item.records ? &*item.records : nullptr);
    if constexpr (requires { item.key; }) subject->*names = item.key;
    if constexpr (requires { item.resource_name; }) {
        const metadata::ResourceType type{static_cast<std::int8_t>(item.resource_type)};
        if (type == metadata::ResourceType::topic) subject->topic = item.resource_name;
        if (type == metadata::ResourceType::group) subject->group = item.resource_name;
    }
    if (subject->error != ErrorCode::none) return;
    PABAL_FIELD(error_code, error, item.error_code);
    PABAL_FIELD(partition_error_code, error, item.partition_error_code);
#undef PABAL_FIELD
}

// Removes the subjects of `item` for which `keep` returns false, and the parts that are empty
// afterwards. Returns whether a subject is left.
template <class Item>
bool keep_subjects(Item* item, NameField names, Subject subject, const Subjects::Select& keep) {
    if constexpr (requires { item->key_type; })
        names = item->key_type == 0 ? &Subject::group : &Subject::transactional_id;
    read_subject(*item, names, &subject);
    bool has_parts = false;
    bool has_kept = false;
    for_each_list<Item>([&](auto field, NameField listed_names) {
        auto* list = elements_of(item->*field);
        if (!list || list->empty()) return;
        has_parts = true;
        std::erase_if(*list, [&](auto& part) {
            return !keep_subjects(&part, listed_names ? listed_names : names, subject, keep);
        });
        has_kept |= !list->empty();
    });
    return has_parts ? has_kept : keep(subject);
}

template <class Message>
bool keep_subjects(Message* message, const Subjects::Select& keep) {
    return keep_subjects(message, &Subject::group, Subject(), keep);
}

template <class Item>
Subject subject_of(const Item& item) {
    Subject subject;
    read_subject(item, &Subject::group, &subject);
    return subject;
}

bool is_same_part(const Subject& failed, const Subject& other) {
    return failed.group == other.group && failed.transactional_id == other.transactional_id &&
           failed.partition == other.partition &&
           (failed.topic.empty() ? failed.topic_id == other.topic_id : failed.topic == other.topic);
}

// Puts the failed parts into `item`, in place of their results if it has them.
template <class Item>
void add_failed(Item failed, Item* item) {
    if (subject_of(failed).error != ErrorCode::none) {
        *item = std::move(failed);
        return;
    }
    for_each_list<Item>([&](auto field, NameField) {
        auto* parts = elements_of(failed.*field);
        auto* list = elements_of(item->*field);
        if (!parts || !list) return;
        const auto handled_count = std::ssize(*list);
        for (auto& part : *parts) {
            const auto end = list->begin() + handled_count;
            const auto same = std::find_if(list->begin(), end, [&](const auto& handled) {
                return is_same_part(subject_of(part), subject_of(handled));
            });
            if (same == end) {
                list->push_back(std::move(part));
            } else {
                add_failed(std::move(part), &*same);
            }
        }
    });
}

// The next functions return a response in which each part of the request has the error.

template <class Response, class Request>
Response refuse_parts(const Request& request, int version, const Error& error) {
    auto response = refuse<Response>(request, version, error);
    if constexpr (requires { response.error_code; }) {
        for_each_list<Response>([&](auto field, NameField) {
            if (!elements_of(response.*field)->empty()) response.error_code = ErrorCode::none;
        });
    }
    return response;
}

template <>
wire::FetchResponse refuse_parts(const wire::FetchRequest& request, int, const Error& error) {
    wire::FetchResponse response;
    for (const auto& topic : request.topics) {
        auto& result = response.responses.emplace_back();
        result.topic = topic.topic;
        result.topic_id = topic.topic_id;
        for (const auto& partition : topic.partitions) {
            auto& failed = result.partitions.emplace_back();
            failed.partition_index = partition.partition;
            failed.error_code = error.code;
            failed.high_watermark = Offset(-1);
            failed.records = Rope();
        }
    }
    return response;
}

template <>
wire::ShareAcknowledgeResponse refuse_parts(const wire::ShareAcknowledgeRequest& request, int,
                                            const Error& error) {
    wire::ShareAcknowledgeResponse response;
    for (const auto& topic : request.topics) {
        auto& result = response.responses.emplace_back();
        result.topic_id = topic.topic_id;
        for (const auto& partition : topic.partitions) {
            result.partitions.push_back({partition.partition_index,
                                         error.code,
                                         error.message,
                                         {no_broker, no_leader_epoch}});
        }
    }
    return response;
}

template <>
wire::OffsetFetchResponse refuse_parts(const wire::OffsetFetchRequest& request, int,
                                       const Error& error) {
    const auto refuse_topics = [&](const auto& topics, auto* results) {
        if (!topics) return;
        for (const auto& topic : *topics) {
            auto& result = results->emplace_back();
            result.name = topic.name;
            if constexpr (requires { topic.topic_id; }) result.topic_id = topic.topic_id;
            for (const PartitionIndex index : topic.partition_indexes)
                result.partitions.push_back({index, Offset(-1), no_leader_epoch, "", error.code});
        }
    };
    wire::OffsetFetchResponse response;
    refuse_topics(request.topics, &response.topics);
    for (const auto& group : request.groups) {
        response.groups.emplace_back().group_id = group.group_id;
        refuse_topics(group.topics, &response.groups.back().topics);
    }
    return response;
}

template <>
wire::OffsetDeleteResponse refuse_parts(const wire::OffsetDeleteRequest& request, int,
                                        const Error& error) {
    wire::OffsetDeleteResponse response;
    for (const auto& topic : request.topics) {
        auto& result = response.topics.emplace_back();
        result.name = topic.name;
        for (const auto& partition : topic.partitions)
            result.partitions.push_back({partition.partition_index, error.code});
    }
    return response;
}

template <class Message>
void visit_subjects(Message* message, const Subjects::Visit& visit) {
    keep_subjects(message, [&](const Subject& subject) {
        visit(subject);
        return true;
    });
}

template <class Message>
constexpr bool lists_parts() {
    bool lists = false;
    for_each_list<Message>([&](auto, NameField) { lists = true; });
    return lists;
}

template <class Request, class Response>
std::function<void()> fail_parts(Messages<Request, Response>& messages, int version,
                                 const Fault& fault, const Subjects::Select& select,
                                 const Error& error) {
    Request selected = messages.request;
    keep_subjects(&selected, select);
    if (!fault.is_carried_out && !keeps_its_parts<Request>)
        keep_subjects(&messages.request, std::not_fn(select));
    // An error ends the wait of a fetch.
    if constexpr (requires { selected.max_wait_ms; }) messages.request.max_wait_ms = 0;
    return [&messages, failed = refuse_parts<Response>(selected, version, error)] {
        add_failed(failed, &messages.response);
    };
}

// The topics of the response are replaced, because the request may ask for all of them.
template <>
std::function<void()> fail_parts(Messages<wire::MetadataRequest, wire::MetadataResponse>& messages,
                                 int, const Fault& fault, const Subjects::Select&,
                                 const Error& error) {
    return [&messages, pattern = fault.topic, code = error.code] {
        for (auto& topic : messages.response.topics) {
            if (!matches(pattern, text_or_empty(topic.name))) continue;
            topic.error_code = code;
            topic.partitions.clear();
        }
    };
}

template <class Request, class Response>
class SubjectsOf final : public Subjects {
public:
    void visit_request(Exchange& exchange, const Visit& visit) const override {
        visit_subjects(&messages_of(exchange).request, visit);
    }
    void visit_response(Exchange& exchange, const Visit& visit) const override {
        visit_subjects(&messages_of(exchange).response, visit);
    }
    std::function<void()> fail(Exchange& exchange, int version, const Fault& fault,
                               const Select& select, const Error& error) const override {
        auto& messages = messages_of(exchange);
        if constexpr (lists_parts<Request>() && !fails_as_a_whole<Request>) {
            if (!fault.fails_whole_request)
                return fail_parts(messages, version, fault, select, error);
        }
        return [&messages, refusal = refuse<Response>(messages.request, version, error)] {
            messages.response = refusal;
        };
    }

private:
    static Messages<Request, Response>& messages_of(Exchange& exchange) {
        return static_cast<Messages<Request, Response>&>(exchange);
    }
};

template <class Request, class Response>
constexpr SubjectsOf<Request, Response> subjects_of;

}  // namespace

const Subjects& Subjects::of(std::int16_t api) {
    switch (wire::ApiKey{api}) {
#define PABAL_SERVED_API(Name, name) \
    case wire::ApiKey::name: return subjects_of<wire::Name##Request, wire::Name##Response>;
#include "wire/served_apis.inc"
        default: break;
    }
    ASSERT(false, "only requests of served APIs are decoded");
    std::abort();
}

}  // namespace pabal::broker
