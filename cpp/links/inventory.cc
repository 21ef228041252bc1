#include "links/inventory.h"

#include <algorithm>
#include <set>
#include <vector>

#include "links/group_reader.h"
#include "metadata/linked_topics.h"
#include "metadata/links.h"
#include "runtime/partitions/internal_topics.h"
#include "security/text.h"
#include "wire/describe_acls.h"
#include "wire/describe_client_quotas.h"
#include "wire/describe_user_scram_credentials.h"

namespace pabal::links {
namespace {

using OffsetsOfPartitions = std::map<client::NamedPartition, Result<Offset>>;

// In a topic's name, it stands for any text: no ACL names it, so only a wider right covers it.
constexpr std::string_view any_text = "0-pabal-probe";

// Returns a name that a simple pattern, such as `orders` or `eu\..*`, matches.
std::string example_of(std::string_view pattern) {
    std::string name(pattern);
    for (auto at = name.find(".*"); at != std::string::npos; at = name.find(".*"))
        name.replace(at, 2, any_text);
    std::erase(name, '\\');
    return name;
}

// Collects the entries of one reading.
class InventoryReading {
public:
    InventoryReading(ClusterReader* reader, const SeenCluster* source, std::string link)
        : reader_(reader), source_(source), link_(std::move(link)) {}

    io::Task<void> read_topics(const metadata::ClusterImage* image, std::string topics) {
        const auto pattern = metadata::TopicPattern::parse(topics);
        std::vector<std::string> moved;
        std::vector<client::NamedPartition> partitions;
        for (const auto& [name, topic] : source_->topics) {
            if (topic.internal || runtime::is_internal_topic(name)) continue;
            const auto link = metadata::TopicLink::of(*image, name);
            const bool is_linked = link.name == link_ && image->topic(name)->id == topic.id;
            if (is_linked || (pattern.ok() && metadata::chooses(*pattern, name)))
                linked_.insert(name);
            if (is_linked && link.is_copy()) continue;
            topics_[name].add("name", name);
            if (!is_linked) continue;
            moved.push_back(name);
            for (std::size_t index = 0; index < topic.partitions.size(); ++index)
                partitions.push_back({name, PartitionIndex(static_cast<std::int32_t>(index))});
        }
        co_await add_settings(std::move(moved));
        std::vector<client::NamedPartition> again = partitions;
        const auto starts = co_await reader_->starts(source_, std::move(partitions));
        const auto ends = co_await reader_->ends(source_, std::move(again));
        add_offsets("start", starts);
        add_offsets("end", ends);
        for (auto& [name, lines] : topics_) add("topic", std::move(lines));
    }

    io::Task<void> read_offsets() {
        const auto pattern = metadata::TopicPattern::parse("(?s).*");
        if (linked_.empty() || !pattern.ok()) co_return;
        const metadata::TopicPattern* all = &*pattern;
        const SeenGroups seen = co_await read_groups(reader_, source_, all, &linked_);
        Status outcome = seen.listing;
        for (const auto& [id, group] : seen.groups) {
            if (outcome.ok()) outcome = group.outcome;
            std::set<std::string> topics;
            for (const auto& [name, offset] : group.offsets) topics.insert(name.topic);
            for (const auto& [name, queue] : group.queues) topics.insert(name.topic);
            for (const std::string& topic : topics) {
                Lines lines;
                lines.add("group", id);
                lines.add("topic", topic);
                add("offsets", std::move(lines));
            }
        }
        if (!outcome.ok()) add_error("groups", outcome.error());
    }

    io::Task<void> read_acls() {
        constexpr std::int8_t any = 1;
        constexpr std::int8_t topic_type = 2;
        constexpr std::int8_t deny = 2;
        constexpr std::int8_t prefixed = 4;
        wire::DescribeAclsRequest request;
        request.resource_type_filter = request.pattern_type_filter = any;
        request.operation = request.permission_type = any;
        const Duration timeout = ClusterReader::timeout;
        auto response = co_await reader_->brokers.call_any<wire::DescribeAclsResponse>(
            std::move(request), timeout);
        may_hide_ = !response.ok() || response->error_code != ErrorCode::security_disabled;
        if (!is_given("ACLs", "DESCRIBE", response)) co_return;
        for (const auto& resource : response->resources) {
            for (const auto& acl : resource.acls) {
                if (resource.resource_type == topic_type && acl.permission_type == deny) {
                    denied_.insert(resource.resource_name +
                                   std::string(resource.pattern_type == prefixed ? any_text : ""));
                }
                Lines lines;
                lines.add("resourceType", resource.resource_type);
                lines.add("resourceName", resource.resource_name);
                lines.add("patternType", resource.pattern_type);
                lines.add("principal", acl.principal);
                lines.add("host", acl.host);
                lines.add("operation", acl.operation);
                lines.add("permissionType", acl.permission_type);
                add("acl", std::move(lines));
            }
        }
    }

    // The source leaves topics out of its list without a word, but refuses a request by name.
    io::Task<void> find_hidden(std::string topics) {
        const auto pattern = metadata::TopicPattern::parse(topics);
        std::vector<std::string> names(denied_.begin(), denied_.end());
        for (const auto part : security::split(topics, '|')) names.push_back(example_of(part));
        std::erase_if(names, [&](const std::string& name) {
            return !pattern.ok() || !pattern->matches(name) || source_->topics.contains(name) ||
                   runtime::is_internal_topic(name);
        });
        if (!may_hide_ || names.empty()) co_return;
        std::optional<std::vector<std::string>> asked = std::move(names);
        const auto seen = co_await reader_->describe(std::move(asked));
        is_interrupted_ = !seen.ok();
        if (is_interrupted_) co_return;
        for (const auto& [name, topic] : seen->topics) {
            if (topic.error != ErrorCode::topic_authorization_failed) continue;
            Lines lines;
            lines.add("name", name);
            add("hidden", std::move(lines));
        }
    }

    io::Task<void> read_users() {
        wire::DescribeUserScramCredentialsRequest request;
        // An empty list stands for all. So does null, but Kafka disconnects when it refuses that.
        request.users.emplace();
        const Duration timeout = ClusterReader::timeout;
        auto response =
            co_await reader_->brokers.call_any<wire::DescribeUserScramCredentialsResponse>(
                std::move(request), timeout);
        if (!is_given("users", "DESCRIBE", response)) co_return;
        for (const auto& result : response->results) {
            Lines lines;
            lines.add("name", result.user);
            add("user", std::move(lines));
        }
    }

    io::Task<void> read_quotas() {
        wire::DescribeClientQuotasRequest request;
        const Duration timeout = ClusterReader::timeout;
        auto response = co_await reader_->brokers.call_any<wire::DescribeClientQuotasResponse>(
            std::move(request), timeout);
        if (!is_given("quotas", "DESCRIBE_CONFIGS", response) || !response->entries) co_return;
        for (const auto& quota : *response->entries) {
            Lines lines;
            for (const auto& [type, name] : quota.entity)
                lines.add((name ? "name." : "default.") + type, name.value_or(""));
            for (const auto& [key, limit] : quota.values)
                lines.add("limit." + key, std::to_string(limit));
            add("quota", std::move(lines));
        }
    }

    std::optional<Inventory> finish() {
        if (is_interrupted_) return std::nullopt;
        return Inventory{std::nullopt, std::move(errors_.text), std::move(entries_)};
    }

    bool is_interrupted() const { return is_interrupted_; }

private:
    void add(const std::string& kind, Lines lines) {
        entries_.emplace_back(kind + "/" + link_ + "/" + std::to_string(entries_.size()),
                              std::move(lines.text));
    }

    void add_error(const std::string& part, const Error& error) {
        errors_.add(part + ".error", static_cast<std::int64_t>(error.code));
        errors_.add(part + ".message", error.message);
    }

    template <class Response>
    bool is_given(const std::string& part, std::string_view right,
                  const Result<Response>& response) {
        if (response.ok() && response->error_code == ErrorCode::none) return true;
        const Error error =
            response.ok() ? refusal(response->error_code, right, "the cluster") : response.error();
        is_interrupted_ = is_interrupted_ || client::may_succeed_later(error.code);
        add_error(part, error);
        return false;
    }

    io::Task<void> add_settings(std::vector<std::string> moved) {
        const auto described = co_await reader_->settings(std::move(moved));
        is_interrupted_ = !described.ok();
        if (is_interrupted_) co_return;
        for (const auto& [name, settings] : *described) {
            if (!settings.ok() || !topics_.contains(name)) continue;
            Lines& lines = topics_.at(name);
            for (const char* key : {metadata::link_setting::state, "cleanup.policy"}) {
                const auto found = settings->find(key);
                lines.add(key, found == settings->end() ? "" : found->second.value);
            }
            LeaderEpoch epoch(0);
            const SeenTopic& topic = source_->topics.at(name);
            for (const auto& each : topic.partitions) epoch = std::max(epoch, each.leader_epoch);
            lines.add("epoch", epoch.value());
            lines.add("partitions", static_cast<std::int64_t>(topic.partitions.size()));
        }
    }

    void add_offsets(const std::string& kind, const OffsetsOfPartitions& offsets) {
        for (const auto& [name, offset] : offsets) {
            if (!offset.ok() || !topics_.contains(name.topic)) continue;
            Lines lines;
            lines.add("topic", name.topic);
            lines.add("partition", name.partition.value());
            lines.add("offset", *offset);
            add(kind, std::move(lines));
        }
    }

    ClusterReader* reader_;
    const SeenCluster* source_;
    std::string link_;
    std::set<std::string> linked_;  // The topics that the link has copied, or is to copy.
    std::set<std::string> denied_;  // Topics that an ACL denies to some user.
    std::map<std::string, Lines> topics_;
    Lines errors_;
    StatusEntries entries_;
    bool may_hide_ = false;  // The source has an authorizer.
    bool is_interrupted_ = false;
};

}  // namespace

io::Task<std::optional<Inventory>> read_inventory(ClusterReader* reader, const SeenCluster* source,
                                                  const metadata::ClusterImage* image,
                                                  std::string link, std::string topics) {
    InventoryReading reading(reader, source, std::move(link));
    co_await reading.read_topics(image, topics);
    if (!reading.is_interrupted()) co_await reading.read_offsets();
    if (!reading.is_interrupted()) co_await reading.read_acls();
    if (!reading.is_interrupted()) co_await reading.find_hidden(std::move(topics));
    if (!reading.is_interrupted()) co_await reading.read_users();
    if (!reading.is_interrupted()) co_await reading.read_quotas();
    co_return reading.finish();
}

void describe(const std::string& link, const Inventory& inventory, Instant now,
              StatusEntries* into) {
    Lines lines;
    lines.add_age("checked.us", inventory.read_at, now);
    into->emplace_back("inventory/" + link, lines.text + inventory.errors);
    into->insert(into->end(), inventory.entries.begin(), inventory.entries.end());
}

}  // namespace pabal::links
