// Connections that share one MisbehavingClient, and send all requests of the brokers' listener in
// any order. Their groups, transactions and topics are their own, but share coordinators and
// brokers with those of the correct clients. Each request must be answered unless its connection
// breaks, so the scenario has no faults that swallow messages.
#include <cerrno>
#include <map>
#include <utility>

#include "base/probe.h"
#include "sim/misbehaving/client.h"
#include "sim/workloads/crew.h"

namespace pabal::sim {
namespace {

// These rules leave out what rightly disturbs other clients, or rightly takes longer than a run.
constexpr WordRule considerate_rules[] = {
    {"*", "resource_type", "2 2 32", "0 3 16 max"},
    {"*", "entity_name", "a b", "$long"},
    {"*", "feature", "nothing kraft.version"},
    {"UnregisterBrokerRequest UnregisterControllerRequest", "BrokerId", "7", "-1 min max"},
    {"*", "timeout_ms max_wait_ms", "20 300", "-1 0 min"},
    {"*", "rebalance_timeout_ms", "100 1000", "-1 0 1 min"},
};

// Beside one of every API, a run has many of some of these lists.
std::vector<wire::ApiKey> draw_apis(Prng random, std::vector<wire::ApiKey> apis) {
    using enum wire::ApiKey;
    const std::vector<std::vector<wire::ApiKey>> families{
        {join_group, join_group, sync_group, sync_group, heartbeat, leave_group, offset_commit},
        {consumer_group_heartbeat, consumer_group_heartbeat, offset_commit, offset_fetch},
        {streams_group_heartbeat, streams_group_heartbeat, streams_group_describe},
        {share_group_heartbeat, share_fetch, share_fetch, share_fetch, share_acknowledge, produce,
         incremental_alter_configs},
        {init_producer_id, add_partitions_to_txn, add_offsets_to_txn, txn_offset_commit, produce,
         produce, end_txn},
        {produce, fetch, fetch, list_offsets, delete_records},
        {create_topics, delete_topics, create_partitions, alter_partition_reassignments},
    };
    for (const auto& family : families) {
        const int weight = random.chance(1, 3) ? 24 : 2;
        for (const wire::ApiKey api : family) apis.insert(apis.end(), weight, api);
    }
    for (const wire::ApiKey api : {api_versions, wire::ApiKey::metadata, create_topics})
        apis.insert(apis.end(), 8, api);
    return apis;
}

class Misbehave final : public Crew<PlainSeat> {
public:
    Misbehave(Load& load, const WorkloadSpec& spec)
        : Crew(load, spec), client_(&vocabulary_, load.scheduler.random("habits").next()) {
        for (const wire::ApiRow& api : wire::api_table()) {
            if (api.on_broker_listener && api.served_by_broker()) last_round_.push_back(api.key);
        }
        apis_ = draw_apis(load.scheduler.random("odd requests"), last_round_);
    }

    std::string name() const override { return "misbehaving clients"; }

private:
    static constexpr Duration longest_response = Duration::seconds(45);

    io::Task<void> step(PlainSeat* seat) override {
        Prng& random = seat->client.random();
        const wire::ApiKey api = apis_[random.below(apis_.size())];
        return send(&seat->client, api,
                    random.chance(1, 20) ? Demand::nothing : Demand::no_silence);
    }

    io::Task<void> finish(PlainSeat* seat) override {
        Route& route = seat->client.route();
        // A fault may have broken a connection since its last use.
        for (std::size_t id = 0; id < route.broker_count(); ++id) broker(&route, id)->disconnect();
        while (!last_round_.empty() && !load_.abandoned) {
            const wire::ApiKey api = last_round_.back();
            last_round_.pop_back();
            co_await send(&seat->client, api, Demand::response);
        }
    }

    enum class Demand {
        nothing,     // The client hangs up early.
        no_silence,  // The broker may be killed meanwhile.
        response,
    };

    static WireClient* broker(Route* route, std::size_t number) {
        return &route->broker(BrokerId(static_cast<std::int32_t>(number % route->broker_count())));
    }

    // Tries one broker after the other, from the one that took the last such request.
    io::Task<void> send(Client* client, wire::ApiKey api, Demand demand) {
        const OddRequest request = client_.request(api, &client->random());
        const Duration limit =
            demand == Demand::nothing ? client->draw(spec_.pause) : longest_response;
        const bool acknowledges = api == wire::ApiKey::share_acknowledge;
        std::size_t& preferred =
            brokers_[{acknowledges ? wire::ApiKey::share_fetch : api, request.subject.seat}];
        const std::size_t first = preferred;
        for (std::size_t next = first; next < first + client->route().broker_count(); ++next) {
            WireClient* asked = broker(&client->route(), next);
            load_.scheduler.trace().remark(load_.scheduler.now(), client->host(), request.text);
            auto body =
                co_await asked->ask_encoded(request.api, request.version, request.body, limit);
            if (!body.ok()) {
                const bool is_silent = asked->was_sent() && body.error().errno_value == ETIMEDOUT;
                if (demand == Demand::response || (demand == Demand::no_silence && is_silent) ||
                    !asked->garbled_response().empty())
                    report(request, body.error().message);
                continue;
            }
            const Result<ErrorCode> error = client_.learn(request, *body);
            if (!error.ok()) {
                report(request, error.error().message);
                co_return;
            }
            if (*error == ErrorCode::not_coordinator || *error == ErrorCode::not_leader_or_follower)
                continue;
            preferred = next;
            ++progress_;
            if (*error == ErrorCode::none)
                REACHED(("odd-" + std::string(request.api->name) + "-is-accepted").c_str());
            co_return;
        }
    }

    void report(const OddRequest& request, const std::string& problem) {
        if (load_.abandoned) return;
        load_.ledger.each(
            [&](Checker& checker) { checker.request_unanswered(problem + ": " + request.text); });
    }

    Vocabulary vocabulary_{considerate_rules};
    MisbehavingClient client_;
    std::vector<wire::ApiKey> apis_;
    std::vector<wire::ApiKey> last_round_;  // Each API once more, after the faults have ended.
    std::map<std::pair<wire::ApiKey, int>, std::size_t> brokers_;
};

}  // namespace

std::unique_ptr<Workload> make_misbehave(Load& load, const WorkloadSpec& spec) {
    return std::make_unique<Misbehave>(load, spec);
}

}  // namespace pabal::sim
