// Sequences of requests to the controller's machines, from clients and from brokers. Each response
// can be sent, each decision can be replayed, and both the log and a snapshot restore the image.
#include <set>

#include "controller/acls.h"
#include "controller/alter_partition.h"
#include "controller/brokers.h"
#include "controller/configs.h"
#include "controller/directories.h"
#include "controller/features.h"
#include "controller/leadership.h"
#include "controller/quotas.h"
#include "controller/reassignment.h"
#include "controller/tokens.h"
#include "controller/topics.h"
#include "controller/users.h"
#include "metadata/image_records.h"
#include "tests/core/fuzz/sequence.h"

namespace pabal::fuzz {
namespace {

using namespace controller;
using namespace wire;
using metadata::ClusterImage;

constexpr WallTime now{1'000'000};

const metadata::BrokerConfig& controller_config() {
    static const auto config = metadata::BrokerConfig::parse(
        {{"node.id", "0"},
         {"process.roles", "broker,controller"},
         {"listeners", "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093"},
         {"controller.listener.names", "CONTROLLER"},
         {"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
         {"delegation.token.secret.key", "secret"}});
    return *config;
}

void replay_encoded(const Bytes& frame, ClusterImage* image) {
    const auto record = metadata::decode(frame);
    ASSERT(record.ok() && image->replay(*record, nullptr).ok(), "records are valid");
}

void check_equal(const ClusterImage& live, const ClusterImage& replayed) {
    constexpr std::int16_t level = metadata::highest_metadata_version;
    ASSERT(std::ranges::equal(records_of(live, level), records_of(replayed, level)),
           "live-state-equals-replayed");
}

void check_partition(const metadata::PartitionImage& partition) {
    const std::set replicas(partition.replicas.begin(), partition.replicas.end());
    const std::set in_sync(partition.isr.begin(), partition.isr.end());
    ASSERT(!replicas.empty() && replicas.size() == partition.replicas.size(), "replicas differ");
    ASSERT(in_sync.size() == partition.isr.size() && std::ranges::includes(replicas, in_sync),
           "in-sync replicas are replicas");
    ASSERT(partition.leader == no_broker || in_sync.contains(partition.leader),
           "a leader is in sync");
    ASSERT(partition.directories.size() == replicas.size(), "each replica has a directory");
}

class Controller {
public:
    explicit Controller(Sequence* sequence) : sequence_(*sequence), random_(sequence->random) {
        apply({FeatureLevelRecord{"metadata.version", metadata::highest_metadata_version}});
        if (random_.chance(1, 2))
            apply({FeatureLevelRecord{"eligible.leader.replicas.version", 1}});
        for (int id = 0; id < sim::Subject::count; ++id) start_broker(BrokerId(id));
        settle();
        add_topic_requests();
        add_broker_requests();
        add_security_requests();
    }

    void settle() {
        if (!std::exchange(has_changed_, false)) return;
        sequence_.learn_topic_ids(image_);
        sim::Facts& facts = sequence_.client.facts();
        for (int id = 0; id < sim::Subject::count; ++id) {
            if (const auto* broker = image_.broker(BrokerId(id)))
                facts.set("broker_epoch", {.seat = id}, std::to_string(broker->epoch.value()));
            sim::Subject subject{.topic = id};
            const auto topic = image_.topic(subject.topic_name());
            if (!topic) continue;
            for (const metadata::PartitionImage& partition : topic->partitions) {
                check_partition(partition);
                facts.set("leader_epoch", subject, std::to_string(partition.leader_epoch.value()));
                facts.set("partition_epoch", subject,
                          std::to_string(partition.partition_epoch.value()));
                ++subject.partition;
            }
        }
        check_equal(image_, follower_);
    }

    void finish() {
        ClusterImage loaded;
        for (const Bytes& frame : records_of(image_, image_.metadata_version()))
            replay_encoded(frame, &loaded);
        check_equal(image_, loaded);
    }

private:
    // Adds a step in which `decide` gets a request, and returns records and a response.
    template <class Request, class Decide>
    void on(int weight, Decide decide) {
        sequence_.add(weight, [this, decide] {
            const auto outcome = decide(sequence_.next<Request>());
            sequence_.answer(outcome.response);
            apply(outcome.records);
        });
    }
    int version() const { return sequence_.last.version; }

    void add_topic_requests() {
        on<CreateTopicsRequest>(8,
                                [this](const auto& sent) { return topics_.create(sent, image_); });
        on<DeleteTopicsRequest>(
            1, [this](const auto& sent) { return topics_.remove(sent, version(), image_); });
        on<CreatePartitionsRequest>(
            2, [this](const auto& sent) { return topics_.add_partitions(sent, image_); });
        const auto configure = [this](const auto& sent) {
            return alter_configs(sent, config_, image_);
        };
        on<AlterConfigsRequest>(2, configure);
        on<IncrementalAlterConfigsRequest>(4, configure);
        on<ElectLeadersRequest>(
            3, [this](const auto& sent) { return elect_leaders(sent, config_, image_); });
        on<AlterPartitionReassignmentsRequest>(
            8, [this](const auto& sent) { return reassign(sent, config_, image_, ids_); });
        on<ListPartitionReassignmentsRequest>(1, [this](const auto& sent) {
            return Outcome<ListPartitionReassignmentsResponse>{{},
                                                               list_reassignments(sent, image_)};
        });
        on<UpdateFeaturesRequest>(2, [this](const auto& sent) {
            return update_features(sent, version(), config_, image_, {});
        });
    }

    void add_broker_requests() {
        on<BrokerRegistrationRequest>(3, [this](const auto& sent) { return register_as(sent); });
        on<BrokerHeartbeatRequest>(6, [this](const auto& sent) {
            return heartbeat(sent, random_.chance(1, 2), config_, image_);
        });
        on<AlterPartitionRequest>(12, [this](const auto& sent) {
            return alter_partition(sent, version(), config_, image_);
        });
        on<AssignReplicasToDirsRequest>(
            2, [this](const auto& sent) { return assign_directories(sent, config_, image_); });
        on<UnregisterBrokerRequest>(
            1, [this](const auto& sent) { return unregister_broker(sent, config_, image_); });
        on<AllocateProducerIdsRequest>(
            1, [this](const auto& sent) { return allocate_producer_ids(sent, image_, {}); });
        on<ControllerRegistrationRequest>(
            1, [this](const auto& sent) { return register_controller(sent, image_); });
        on<UnregisterControllerRequest>(
            1, [this](const auto& sent) { return unregister_controller(sent, config_, image_); });
        sequence_.add(2, [this] { start_broker(BrokerId(sequence_.any_id())); });
        sequence_.add(1, [this] {
            trace("a session ends, and leaders are balanced");
            apply(fence_broker(BrokerId(sequence_.any_id()), config_, image_));
            std::vector<metadata::Record> records;
            balance_leaders(image_, config_, 3, records);
            apply(records);
        });
    }

    void add_security_requests() {
        static const auto caller = security::Principal::user("a");
        on<CreateAclsRequest>(
            1, [this](const auto& sent) { return create_acls(sent, config_, image_, ids_); });
        on<DeleteAclsRequest>(
            1, [this](const auto& sent) { return delete_acls(sent, config_, image_); });
        on<AlterClientQuotasRequest>(
            1, [this](const auto& sent) { return alter_quotas(sent, image_); });
        on<AlterUserScramCredentialsRequest>(
            1, [this](const auto& sent) { return alter_users(sent, image_); });
        on<CreateDelegationTokenRequest>(1, [this](const auto& sent) {
            auto outcome = tokens_.create(sent, caller, image_, now);
            // As its handler does for old versions.
            outcome.response.token_requester_principal_type.clear();
            outcome.response.token_requester_principal_name.clear();
            return outcome;
        });
        on<RenewDelegationTokenRequest>(
            1, [this](const auto& sent) { return tokens_.renew(sent, caller, image_, now); });
        on<ExpireDelegationTokenRequest>(
            1, [this](const auto& sent) { return tokens_.expire(sent, caller, image_, now); });
    }

    Outcome<BrokerRegistrationResponse> register_as(BrokerRegistrationRequest request) {
        request.features.push_back({"metadata.version", 7, metadata::highest_metadata_version});
        request.features.push_back({"eligible.leader.replicas.version", 0, 1});
        const auto predecessor =
            random_.chance(1, 4) ? Predecessor::may_live : Predecessor::is_gone;
        return register_broker(request, predecessor, "c", log_end_, config_, image_);
    }
    void start_broker(BrokerId id) {
        trace("broker " + std::to_string(id.value()) + " starts");
        BrokerRegistrationRequest request{id, "c", Uuid::random(ids_)};
        request.listeners.push_back({"PLAINTEXT", "localhost", 9092, 0});
        for (const char* number : {"-0", "-1"}) {
            Uuid directory;
            std::ranges::copy(std::to_string(id.value()) + number, directory.bytes.begin());
            request.log_dirs.emplace_back(directory);
        }
        const auto registered = register_as(request);
        apply(registered.records);
        apply(heartbeat({id, registered.response.broker_epoch, log_end_}, true, config_, image_)
                  .records);
    }

    void apply(const std::vector<metadata::Record>& records) {
        for (const metadata::Record& record : records) {
            const Status replayed = image_.replay(record, nullptr);
            ASSERT(replayed.ok(), replayed.error().message.c_str());
            ++log_end_;
            has_changed_ = true;
        }
        for (const metadata::Record& record : records)
            replay_encoded(metadata::encode(record, image_.metadata_version()), &follower_);
    }

    Sequence& sequence_;
    Prng& random_;
    const metadata::BrokerConfig& config_ = controller_config();
    Prng ids_{1};
    Topics topics_{config_, Prng(2)};
    Tokens tokens_{config_, Prng(3)};
    ClusterImage image_;
    ClusterImage follower_;
    Offset log_end_{0};
    bool has_changed_ = false;
};

constexpr sim::WordRule controller_rules[] = {
    {"*", "cluster_id", "c"},
    {"*", "leader_epoch", "$leader_epoch", "$leader_epoch -1 max"},
    {"*", "partition_epoch", "$partition_epoch", "$partition_epoch -1 max"},
    {"*", "#new_isr #new_isr_with_epochs", "1 2 3"},
    {"*", "current_metadata_offset", "1000000"},
    {"*", "want_fence want_shut_down leader_recovery_state is_migrating_zk_broker", "0 0 0 0 1"},
    {"*", "#offline_log_dirs #cordoned_log_dirs #features #deletions", "0 0 0 1"},
    {"*", "resource_type", "2 2 4 16 32", "0 3 8 16 max"},
    {"AlterableConfig", "name",
     "min.insync.replicas=1 min.insync.replicas=2 unclean.leader.election.enable=true "
     "cleanup.policy=compact cordoned.log.dirs=* pabal.link=a pabal.link.state=sealed "
     "$topic_setting $topic_setting"},
};

}  // namespace
}  // namespace pabal::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    return pabal::fuzz::run_sequence<pabal::fuzz::Controller>(data, size,
                                                              pabal::fuzz::controller_rules);
}
