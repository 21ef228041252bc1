// Counts the responses in which a peer denies the role that it was called in. A few of them are
// normal while a leader moves. If they go on, the connection may have reached the wrong node.
#pragma once

#include <algorithm>
#include <concepts>
#include <ranges>

#include "base/error_code.h"

namespace pabal::wire {
struct ListGroupsResponse;
struct ListTransactionsResponse;
}  // namespace pabal::wire

namespace pabal::rpc {

// Any broker lists its own groups and transactions, so the wrong one denies nothing.
template <class Response>
constexpr bool is_listing = std::same_as<Response, wire::ListGroupsResponse> ||
                            std::same_as<Response, wire::ListTransactionsResponse>;

class Denials {
public:
    template <class Response>
    void count(const Response& response) {
        count_ = std::min(limit, count_ + weight(response));
    }
    bool are_too_many() const { return count_ == limit; }

private:
    static constexpr int limit = 5;

    static int weight(ErrorCode code) {
        switch (code) {
            case ErrorCode::inconsistent_cluster_id:
            case ErrorCode::invalid_voter_key: return limit;
            case ErrorCode::not_leader_or_follower:
            case ErrorCode::not_coordinator:
            case ErrorCode::not_controller:
            case ErrorCode::cluster_authorization_failed: return 1;
            default: return 0;
        }
    }

    // Returns the greatest weight of the errors in a part of a response.
    template <class Part>
    static int weight(const Part& part) {
        int greatest = 0;
        [[maybe_unused]] const auto visit = [&](const auto& field) {
            greatest = std::max(greatest, weight(field));
        };
        if constexpr (std::ranges::range<Part>) std::ranges::for_each(part, visit);
        if constexpr (requires { part.error_code; }) visit(part.error_code);
        if constexpr (requires { part.partition_error_code; }) visit(part.partition_error_code);
        if constexpr (requires { part.groups; }) visit(part.groups);
        if constexpr (requires { part.markers; }) visit(part.markers);
        if constexpr (requires { part.partitions; }) visit(part.partitions);
        if constexpr (requires { part.partition_responses; }) visit(part.partition_responses);
        if constexpr (requires { part.responses; }) visit(part.responses);
        if constexpr (requires { part.results; }) visit(part.results);
        if constexpr (requires { part.results_by_partition; }) visit(part.results_by_partition);
        if constexpr (requires { part.results_by_transaction; }) visit(part.results_by_transaction);
        if constexpr (requires { part.results_by_topic_v3_and_below; })
            visit(part.results_by_topic_v3_and_below);
        if constexpr (requires { part.topic_results; }) visit(part.topic_results);
        if constexpr (requires { part.topics; }) visit(part.topics);
        return greatest;
    }

    int count_ = 0;
};

}  // namespace pabal::rpc
