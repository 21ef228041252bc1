#include "broker/faults/fault_hook.h"

#include <algorithm>
#include <ranges>

#include "broker/connections.h"
#include "broker/faults/fact_finder.h"
#include "broker/faults/logged_request.h"
#include "broker/faults/short_fetch.h"
#include "broker/faults/traffic_meter.h"
#include "broker/fenced_producer.h"
#include "broker/fetch_sessions.h"
#include "broker/imitation.h"
#include "metadata/cluster_image.h"
#include "runtime/coordinators/group_coordinator.h"
#include "runtime/coordinators/transaction_coordinator.h"
#include "runtime/partitions/partitions.h"
#include "wire/fetch.h"
#include "wire/metadata.h"
#include "wire/produce.h"

namespace pabal::broker {
namespace {

// How often a request that a fault holds checks whether its connection has closed.
constexpr Duration closing_check = Duration::milliseconds(10);

// The client with which a test itself prepares and inspects the cluster.
constexpr std::string_view cluster_client_id = "pabal-cluster";

bool ends_request(const Fault& fault) {
    return fault.effect == FaultEffect::fail || fault.effect == FaultEffect::lose_response;
}

// The process matters for a client that reads, writes or owns something, not for one that only
// finds its brokers or manages topics.
bool needs_process(const LoggedRequest& request) {
    if (wire::ApiKey{request.api} == wire::ApiKey::find_coordinator) return false;
    return !request.partitions.empty() || !request.groups.empty() ||
           !request.transactional_id.empty();
}

}  // namespace

const std::vector<Fault>& FaultHook::faults() {
    if (auto newer = shared_->faults_after(&version_)) {
        faults_ = std::move(*newer);
        changed_.notify_all();
    }
    return faults_;
}

io::Task<void> FaultHook::run(Dispatch::Call* call) {
    const RequestContext& request = call->request;
    Peer& peer = *request.peer;
    if (peer.application != request.client_id) {
        if (is_node_client(request.client_id)) {
            const bool is_selected = std::ranges::any_of(faults(), [&](const Fault& fault) {
                return fault.selects_nodes && fault.api == request.api_key;
            });
            return is_selected ? run_with_faults(call) : context_->dispatch->handle(call);
        }
        // A forwarded request has passed the hook of the client's broker.
        if (peer.is_forwarded) return context_->dispatch->handle(call);
        if (request.client_id == cluster_client_id || request.client_id == owner_client_id) {
            if (!faults().empty() || shared_->identifies_processes())
                FactFinder(context_, shared_, call).note_inspection(version_);
            return context_->dispatch->handle(call);
        }
        peer.application = request.client_id;
    }
    const bool is_produce = wire::ApiKey{request.api_key} == wire::ApiKey::produce;
    if (!is_produce || !faults().empty() || lacks_process(peer)) return run_with_faults(call);
    call->note.emplace(*call->exchange);
    return context_->dispatch->handle(call);
}

void FaultHook::log_produce(Dispatch::Call* call, Duration taken) {
    call->note->describe(*context_, call->request, *call->exchange, &last_produce_);
    last_produce_.duration = taken;
    if (last_produce_.process.id != 0)
        FactFinder(context_, shared_, call).note_response(last_produce_);
    shared_->log(last_produce_);
}

io::Task<void> FaultHook::run_with_faults(Dispatch::Call* call) {
    const RequestContext* request = &call->request;
    const Subjects& subjects = shared_->subjects_of(request->api_key);
    LoggedRequest logged = describe_request(*context_, *request, subjects, *call->exchange);
    // A fault may kill the client at its next request, which would be too late.
    if (lacks_process(*request->peer) && (needs_process(logged) || !faults().empty())) {
        co_await look_up_process(request->peer);
        logged.process = request->peer->trace.process;
    }
    FactFinder facts(context_, shared_, call);
    if (request->peer->application) facts.note_request();
    Plan plan;
    if (!faults().empty()) {
        bool arrived = co_await cross_line(request, request->received);
        // The holds come first, so that a fault that is set during one hits this request.
        if (arrived) add_faults(call, true, &plan);
        for (const std::int32_t fault : plan.holds)
            if (arrived) arrived = co_await wait_for_end(request, fault, Instant::never());
        if (arrived && !plan.holds.empty())
            arrived = co_await cross_line(request, request->received);
        if (arrived) add_faults(call, false, &plan);
        logged.was_dropped = !arrived;
    }

    const auto meter = TrafficMeter::of(*context_);
    std::string member;
    if (meter && !logged.was_dropped) member = meter->note_request(*request, *call->exchange);
    if (plan.ending && plan.ending->effect == FaultEffect::fail) fail(*plan.ending, call, &plan);

    Dispatch::Answer& answer = call->answer;
    if (logged.was_dropped) {
        answer.close_because = "its connection closed while a fault held the request";
    } else if (!plan.errors.empty() || plan.shortening) {
        co_await answer_changed(call, &plan);
    } else {
        co_await context_->dispatch->handle(call);
    }
    if (wire::ApiKey{request->api_key} == wire::ApiKey::fetch)
        begin_at_records(call, logged, &plan);
    if (plan.shortening) logged.effect = FaultEffect::shorten_fetch;
    if (!plan.holds.empty()) logged.effect = FaultEffect::hold;
    if (!plan.delays.empty()) logged.effect = FaultEffect::delay_response;
    if (!plan.errors.empty()) logged.effect = FaultEffect::fail;
    if (plan.ending) logged.effect = plan.ending->effect;
    add_outcome(*context_, subjects, *call->exchange, &logged);
    if (logged.error == ErrorCode::none) logged.error = request->first_error;
    if (request->peer->application) facts.note_response(logged);
    if (meter) meter->note_response(*request, *call->exchange, logged, member);
    if (request->peer->application || logged.effect != FaultEffect::none) shared_->log(logged);

    for (const auto& [fault, delay] : plan.delays) {
        const Instant limit = context_->clock.now() + delay;
        co_await wait_for_end(request, fault, limit);
    }
    if (!faults().empty()) co_await send_back(request, &answer);
    if (logged.effect == FaultEffect::lose_response)
        answer = {Rope(), "a fault loses the response: " + plan.ending->text};
}

bool FaultHook::lacks_process(const Peer& peer) const {
    return peer.application && !peer.trace.is_looked_up && shared_->identifies_processes();
}

io::Task<void> FaultHook::look_up_process(Peer* peer) {
    const std::uint16_t port = io::parse_address(peer->address).value_or(io::Address()).port;
    ClientProcess process;
    const std::function<void()> work = [&] { process = shared_->process_at(port); };
    co_await context_->partitions.ports().compute(work);
    peer->trace.process = process;
    peer->trace.is_looked_up = true;
}

// --- choosing faults

void FaultHook::add_faults(Dispatch::Call* call, bool holds, Plan* plan) {
    auto* fetch = call->exchange->messages<wire::FetchRequest, wire::FetchResponse>();
    for (const Fault& fault : faults()) {
        if (fault.api != call->request.api_key || !selects_client(fault, *call->request.peer))
            continue;
        if ((fault.effect == FaultEffect::hold) != holds) continue;
        if (fault.from_records && shared_->counted(fault.id) == 0) continue;
        if (ends_request(fault) && plan->ending) continue;
        if (fault.effect == FaultEffect::shorten_fetch && plan->shortening) continue;
        if (fetch) {
            context_->fetch_sessions.name_partitions(call->request.peer->principal.text,
                                                     &std::exchange(fetch, nullptr)->request);
        }
        if (selects_any(fault, call)) count(fault, plan);
    }
}

void FaultHook::count(const Fault& fault, Plan* plan) {
    const std::int64_t hit_count = shared_->count(fault.id) - fault.skip;
    if (hit_count < 0 || (fault.times >= 0 && hit_count >= fault.times)) return;
    if (ends_request(fault)) plan->ending = fault;
    if (fault.effect == FaultEffect::shorten_fetch) plan->shortening = fault;
    if (fault.effect == FaultEffect::hold) plan->holds.push_back(fault.id);
    if (fault.effect == FaultEffect::delay_response)
        plan->delays.emplace_back(fault.id, fault.delay);
}

void FaultHook::begin_at_records(Dispatch::Call* call, const LoggedRequest& logged, Plan* plan) {
    for (const Fault& fault : faults()) {
        if (!fault.from_records || shared_->counted(fault.id) > 0) continue;
        if (!selects_client(fault, *call->request.peer) || call->request.peer->is_closed())
            continue;
        // A session leaves out the offsets that have not changed. There, whole batches are new.
        FetchOffsets offsets;
        shared_->subjects_of(logged.api).visit_response(*call->exchange, [&](const Subject& part) {
            if (part.has_records() && selects(fault, part))
                offsets[{std::string(topic_of(*context_, part)), part.partition}] = Offset(0);
        });
        if (offsets.empty()) continue;
        count(fault, plan);
        if (!plan->shortening || plan->shortening->id != fault.id) continue;
        for (const auto& named : logged.partitions) {
            const std::string& topic = logged.topics[static_cast<std::size_t>(named.topic)];
            const auto from = offsets.find({topic, named.index});
            if (from != offsets.end()) from->second = Offset(named.offset);
        }
        shorten(call, offsets, fault.records);
        call->answer = {};
        Dispatch::encode_answer(call);
    }
}

bool FaultHook::selects_client(const Fault& fault, const Peer& peer) const {
    if (fault.broker >= 0 && fault.broker != context_->broker_id.value()) return false;
    if (!peer.application) return fault.selects_nodes && fault.client_id.empty();
    if (fault.process_group >= 0 && fault.process_group != peer.trace.process.group) return false;
    return matches(fault.client_id, *peer.application);
}

bool FaultHook::selects(const Fault& fault, const Subject& subject) const {
    const auto names = [](std::string_view pattern, std::string_view name) {
        return pattern.empty() || (!name.empty() && matches(pattern, name));
    };
    return names(fault.topic, topic_of(*context_, subject)) && names(fault.group, subject.group) &&
           names(fault.transactional_id, subject.transactional_id) &&
           (fault.partition < 0 || fault.partition == subject.partition);
}

bool FaultHook::selects_any(const Fault& fault, Dispatch::Call* call) const {
    bool found = false;
    const auto* metadata =
        call->exchange->messages<wire::MetadataRequest, wire::MetadataResponse>();
    if (metadata && !metadata->request.topics) {
        for (const auto& topic : context_->image()->topics())
            found = found || matches(fault.topic, topic->name);
    } else if (metadata && metadata->request.topics->empty() && !fault.fails_whole_request &&
               fault.effect == FaultEffect::fail) {
        return false;  // The response has no topic that could have the error.
    }
    shared_->subjects_of(fault.api).visit_request(
        *call->exchange, [&](const Subject& subject) { found = found || selects(fault, subject); });
    return found;
}

// --- applying faults

void FaultHook::fail(const Fault& fault, Dispatch::Call* call, Plan* plan) {
    const Subjects::Select select = [&](const Subject& one) { return selects(fault, one); };
    RequestContext& request = call->request;
    const Subjects& subjects = shared_->subjects_of(request.api_key);
    const ErrorCode code = fenced_error(request, fault.error);
    request.failed(code);
    if (auto* produce = call->exchange->messages<wire::ProduceRequest, wire::ProduceResponse>()) {
        request.close_connection = produce->request.acks == 0;
        subjects.visit_request(*call->exchange, [&](const Subject& one) {
            if (!one.records || fault.is_carried_out) return;
            if (!fault.fails_whole_request && !select(one)) return;
            request.peer->early_refusals.add(
                {one.topic, one.topic_id, PartitionIndex(one.partition)}, *one.records, code);
        });
    }
    const Error error{code, std::string(error_message(code))};
    plan->errors.push_back(subjects.fail(*call->exchange, request.version, fault, select, error));
    plan->is_handled = !fault.fails_whole_request || fault.is_carried_out;
}

io::Task<void> FaultHook::answer_changed(Dispatch::Call* call, const Plan* plan) {
    Dispatch* dispatch = context_->dispatch;
    FetchOffsets shortened;
    if (plan->shortening) {
        shared_->subjects_of(call->request.api_key)
            .visit_request(*call->exchange, [&](const Subject& one) {
                if (selects(*plan->shortening, one))
                    shortened[{std::string(topic_of(*context_, one)), one.partition}] =
                        Offset(one.offset);
            });
    }
    if (plan->is_handled) {
        co_await dispatch->handle(call);
        call->answer = {};
    } else {
        dispatch->account(*call, 0);
    }
    if (plan->shortening) shorten(call, shortened, plan->shortening->records);
    // An error of the whole request replaces the response, so it comes before those of parts.
    for (const auto& add_error : plan->errors | std::views::reverse) add_error();
    if (wire::ApiKey{call->request.api_key} == wire::ApiKey::api_versions &&
        call->request.first_error == ErrorCode::unsupported_version) {
        co_await dispatch->unknown_api_versions(call);
    } else {
        Dispatch::encode_answer(call);
    }
}

void FaultHook::shorten(Dispatch::Call* call, const FetchOffsets& offsets,
                        std::int32_t records) const {
    auto* fetch = call->exchange->messages<wire::FetchRequest, wire::FetchResponse>();
    for (auto& topic : fetch->response.responses) {
        Subject subject;
        subject.topic = topic.topic;
        subject.topic_id = topic.topic_id;
        const std::string name(topic_of(*context_, subject));
        for (auto& partition : topic.partitions) {
            const auto from = offsets.find({name, partition.partition_index.value()});
            if (from == offsets.end() || !partition.records) continue;
            if (const auto batches = partition.records->flatten())
                partition.records = first_records(*batches, from->second, records);
        }
    }
}

io::Task<void> FaultHook::carry_out(const Fault* fault, Connections* connections) {
    const io::ShardId here = context_->siblings.here();
    ErrorCode error = ErrorCode::not_coordinator;
    if (fault->effect == FaultEffect::disconnect || fault->effect == FaultEffect::count_clients) {
        connections->for_each([&](Connection& connection) {
            const Peer& peer = connection.peer();
            if (peer.is_closed() || !selects_client(*fault, peer)) return;
            shared_->count(fault->id);
            if (fault->effect == FaultEffect::disconnect) connection.reset();
        });
    } else if (fault->effect == FaultEffect::rebalance) {
        if (shard_of_group(*context_, fault->group) == here)
            error = co_await context_->groups.rebalance(fault->group);
    } else if (shard_of_transaction(*context_, fault->transactional_id) == here) {
        error = co_await context_->transactions->time_out(fault->transactional_id);
    }
    if (error == ErrorCode::none) shared_->count(fault->id);
}

io::Task<void> FaultHook::send_back(const RequestContext* request, Dispatch::Answer* answer) {
    const Instant sent = context_->clock.now();
    const bool arrived = co_await cross_line(request, sent);
    if (!arrived) answer->reply = Rope();
}

io::Task<bool> FaultHook::cross_line(const RequestContext* request, Instant sent) {
    while (true) {
        Instant arrival = sent;
        bool is_cut = false;
        for (const Fault& fault : faults()) {
            if (!selects_client(fault, *request->peer)) continue;
            is_cut |= fault.effect == FaultEffect::cut_clients;
            if (fault.effect == FaultEffect::delay_clients)
                arrival = std::max(arrival, sent + fault.delay);
        }
        const Instant now = context_->clock.now();
        // What a client sent before it closed a slow connection still arrives.
        if (request->peer->is_closed() || (!is_cut && now >= arrival)) co_return !is_cut;
        const Instant next = std::min(now + closing_check, is_cut ? Instant::never() : arrival);
        co_await changed_.wait(&context_->clock, next);
    }
}

io::Task<bool> FaultHook::wait_for_end(const RequestContext* request, std::int32_t fault,
                                       Instant limit) {
    while (!request->peer->is_closed()) {
        const Instant now = context_->clock.now();
        if (now >= limit || std::ranges::count(faults(), fault, &Fault::id) == 0) co_return true;
        const Instant next = std::min(now + closing_check, limit);
        co_await changed_.wait(&context_->clock, next);
    }
    co_return false;
}

}  // namespace pabal::broker
