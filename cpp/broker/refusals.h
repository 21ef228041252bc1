// Responses to requests that are not carried out: the client lacks a right or is in the middle of
// a login, no controller answered, or a fault says so. The error is in the same fields as in Kafka.
#pragma once

#include <vector>

#include "base/result.h"
#include "broker/access.h"
#include "broker/dispatch.h"

namespace pabal::broker {

// Sets the error of a response or of one of its items, with the message if there is a field for it.
template <class Item>
void set_error(Item* item, const Error& error) {
    item->error_code = error.code;
    if constexpr (requires { item->error_message; }) item->error_message = error.message;
}

// Moves the topics for which the client lacks the API's right from `topics` to `results`.
template <class Topics, class Results>
void refuse_topics(const Access& access, Topics* topics, Results* results) {
    std::erase_if(*topics, [&](const auto& topic) {
        const Status allowed = access.check(AclResource::topic, topic.name);
        if (allowed.ok()) return false;
        results->emplace_back().name = topic.name;
        set_error(&results->back(), allowed.error());
        return true;
    });
}

// The APIs whose responses need more than one error at the top.
#define PABAL_REFUSAL(Name)                                                           \
    wire::Name##Response refusal_for(const wire::Name##Request& request, int version, \
                                     const Error& error)
PABAL_REFUSAL(AddPartitionsToTxn);
PABAL_REFUSAL(AlterClientQuotas);
PABAL_REFUSAL(AlterConfigs);
PABAL_REFUSAL(AlterPartitionReassignments);
PABAL_REFUSAL(AlterReplicaLogDirs);
PABAL_REFUSAL(AlterUserScramCredentials);
PABAL_REFUSAL(ConsumerGroupDescribe);
PABAL_REFUSAL(CreateAcls);
PABAL_REFUSAL(CreatePartitions);
PABAL_REFUSAL(CreateTopics);
PABAL_REFUSAL(DeleteAcls);
PABAL_REFUSAL(DeleteGroups);
PABAL_REFUSAL(DeleteRecords);
PABAL_REFUSAL(DeleteShareGroupState);
PABAL_REFUSAL(DeleteTopics);
PABAL_REFUSAL(DescribeConfigs);
PABAL_REFUSAL(DescribeGroups);
PABAL_REFUSAL(DescribeProducers);
PABAL_REFUSAL(DescribeShareGroupOffsets);
PABAL_REFUSAL(DescribeTopicPartitions);
PABAL_REFUSAL(DescribeTransactions);
PABAL_REFUSAL(DescribeUserScramCredentials);
PABAL_REFUSAL(ElectLeaders);
PABAL_REFUSAL(Fetch);
PABAL_REFUSAL(FindCoordinator);
PABAL_REFUSAL(IncrementalAlterConfigs);
PABAL_REFUSAL(InitProducerId);
PABAL_REFUSAL(InitializeShareGroupState);
PABAL_REFUSAL(JoinGroup);
PABAL_REFUSAL(ListOffsets);
PABAL_REFUSAL(Metadata);
PABAL_REFUSAL(OffsetCommit);
PABAL_REFUSAL(OffsetFetch);
PABAL_REFUSAL(OffsetForLeaderEpoch);
PABAL_REFUSAL(Produce);
PABAL_REFUSAL(ReadShareGroupState);
PABAL_REFUSAL(ReadShareGroupStateSummary);
PABAL_REFUSAL(ShareGroupDescribe);
PABAL_REFUSAL(StreamsGroupDescribe);
PABAL_REFUSAL(TxnOffsetCommit);
PABAL_REFUSAL(WriteShareGroupState);
PABAL_REFUSAL(WriteTxnMarkers);
#undef PABAL_REFUSAL

template <class Response, class Request>
Response refuse(const Request& request, int version, const Error& error) {
    if constexpr (requires { refusal_for(request, version, error); }) {
        return refusal_for(request, version, error);
    } else {
        Response response;
        set_error(&response, error);
        return response;
    }
}

}  // namespace pabal::broker
