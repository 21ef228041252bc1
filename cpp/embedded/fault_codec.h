// The bytes of faults, logged requests, facts and traffic in a FaultFile. The file ends with its
// cluster, so the format has no versions.
#pragma once

#include <cstddef>
#include <vector>

#include "base/bytes.h"
#include "broker/faults/fault.h"
#include "broker/faults/logged_request.h"
#include "broker/faults/traffic.h"

namespace pabal::embedded {

Bytes encode_faults(const std::vector<broker::Fault>& faults);
std::vector<broker::Fault> decode_faults(ByteView bytes);

std::size_t encoded_size(const broker::LoggedRequest& request);
// `into` has room for `encoded_size(request)` bytes.
void encode_request(const broker::LoggedRequest& request, void* into);
broker::LoggedRequest decode_request(ByteView bytes);

std::size_t encoded_size(const broker::ClientFact& fact);
void encode_fact(const broker::ClientFact& fact, void* into);
broker::ClientFact decode_fact(ByteView bytes);

std::size_t encoded_size(const broker::Traffic& step);
void encode_traffic(const broker::Traffic& step, void* into);
broker::Traffic decode_traffic(ByteView bytes);

}  // namespace pabal::embedded
