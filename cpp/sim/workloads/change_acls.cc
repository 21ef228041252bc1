// An administrator who revokes rights of a user, one numbered change after the other, and clients
// of that user, who log in with SASL PLAIN and try these rights on all brokers. Each change denies
// two groups. DescribeGroups visits the shard of each group, so ACLs may change while it is
// handled.
#include <algorithm>

#include "base/probe.h"
#include "sim/cluster/server.h"
#include "sim/workloads/crew.h"
#include "wire/create_acls.h"
#include "wire/describe_groups.h"
#include "wire/sasl_authenticate.h"
#include "wire/sasl_handshake.h"

namespace pabal::sim {
namespace {

struct AclSeat {
    explicit AclSeat(Client& its) : client(its) {}

    Client& client;
    bool administers = false;
    std::unique_ptr<WireClient> login;  // Null unless the user is logged in.
    std::size_t broker = 0;
};

class ChangeAcls final : public Crew<AclSeat> {
public:
    using Crew::Crew;

    std::string name() const override { return "ACL changers"; }

private:
    // Users try this many changes before and after the newest.
    static constexpr int tried_count = 8;

    void take_seat(int number, AclSeat* seat) override {
        seat->administers = number == 0;
        if (seat->administers) prefix_ = "guarded-" + std::to_string(seat->client.id());
    }
    std::string group_of(const char* half, int change) const {
        return prefix_ + half + std::to_string(change);
    }

    io::Task<void> step(AclSeat* seat) override {
        if (seat->administers) {
            co_await revoke(&seat->client);
            co_return;
        }
        if (!seat->login || seat->client.random().chance(1, 50)) {
            const std::size_t broker = seat->client.random().below(load_.broker_hosts.size());
            co_await log_in(seat, broker);
        }
        co_await try_rights(seat);
    }

    // Does not end until every broker has applied the last change.
    io::Task<void> finish(AclSeat* seat) override {
        for (std::size_t broker = 0; broker < load_.broker_hosts.size() && !load_.abandoned;) {
            io::Sleep pause(seat->client.clock(), seat->client.after(Duration::milliseconds(10)));
            co_await pause;
            co_await log_in(seat, broker);
            const bool is_current = co_await try_rights(seat);
            if (is_current) ++broker;
        }
    }

    io::Task<void> revoke(Client* client) {
        constexpr std::int8_t group = 3, literal = 3, all_operations = 2, deny = 2;
        const std::string principal = std::string("User:") + user_name;
        wire::CreateAclsRequest request;
        for (const char* half : {"-a", "-b"})
            request.creations.push_back({group, group_of(half, acknowledged_count_), literal,
                                         principal, "*", all_operations, deny});
        auto* broker = &client->wire();
        auto answer = co_await broker->ask<wire::CreateAclsResponse>(request, 3, patience);
        if (!answer.ok() || answer->results.front().error_code != ErrorCode::none) co_return;
        ++acknowledged_count_;
        ++progress_;
    }

    io::Task<void> log_in(AclSeat* seat, std::size_t broker) {
        Client& client = seat->client;
        seat->login = nullptr;
        seat->broker = broker;
        const io::Address address{load_.broker_hosts[broker], user_port};
        auto login =
            std::make_unique<WireClient>(client.clock(), client.network(), address, client.host());
        wire::SaslHandshakeRequest handshake;
        handshake.mechanism = "PLAIN";
        auto offered = co_await login->ask<wire::SaslHandshakeResponse>(handshake, 1, patience);
        if (!offered.ok()) co_return;
        const std::string message = '\0' + std::string(user_name) + '\0' + user_password;
        wire::SaslAuthenticateRequest request;
        request.auth_bytes = Bytes::copy_of(message);
        auto answer = co_await login->ask<wire::SaslAuthenticateResponse>(request, 2, patience);
        if (!answer.ok() || answer->error_code != ErrorCode::none) co_return;
        seat->login = std::move(login);
        load_.ledger.each([&](Checker& checker) { checker.logged_in(client.id()); });
    }

    // Returns whether the broker has applied all acknowledged changes.
    io::Task<bool> try_rights(AclSeat* seat) {
        if (!seat->login) co_return false;
        const int acknowledged = acknowledged_count_;
        const int first = std::max(0, acknowledged - tried_count);
        const int count = acknowledged + tried_count - first;
        wire::DescribeGroupsRequest request;
        for (const char* half : {"-a", "-b"})
            for (int i = 0; i < count; ++i) request.groups.push_back(group_of(half, first + i));
        auto answer = co_await seat->login->ask<wire::DescribeGroupsResponse>(request, 5, patience);
        if (!answer.ok()) {
            seat->login = nullptr;
            co_return false;
        }
        const auto refused = [&](int i) {
            return answer->groups[i].error_code == ErrorCode::group_authorization_failed;
        };
        Judgement judgement{seat->client.id(), load_.broker_hosts[seat->broker], {}};
        for (int i = 0; i < count; ++i)
            judgement.changes.push_back({first + i, refused(i), refused(count + i)});
        load_.ledger.each([&](Checker& checker) { checker.judged(judgement); });
        const bool is_current = acknowledged == 0 || refused(acknowledged - 1 - first);
        if (!is_current) REACHED("broker-judges-by-older-acls");
        co_return is_current;
    }

    std::string prefix_;
    int acknowledged_count_ = 0;
};

}  // namespace

std::unique_ptr<Workload> make_change_acls(Load& load, const WorkloadSpec& spec) {
    return std::make_unique<ChangeAcls>(load, spec);
}

}  // namespace pabal::sim
