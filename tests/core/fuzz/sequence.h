// What the fuzz targets over sequences of requests share. Each four bytes of an input are the seed
// of one step, so that a step can be inserted or removed without changing the others. The first
// four choose the settings. With PABAL_FUZZ_TRACE set, the steps are printed.
#pragma once

#include <cstdio>
#include <cstdlib>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/assert.h"
#include "base/big_endian.h"
#include "metadata/cluster_image.h"
#include "metadata/record.h"
#include "sim/misbehaving/client.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace pabal::fuzz {

inline void trace(std::string_view line) {
    static const bool is_on = std::getenv("PABAL_FUZZ_TRACE") != nullptr;
    if (is_on) std::fprintf(stderr, "%.*s\n", static_cast<int>(line.size()), line.data());
}

// A misbehaving client, and the steps that a target takes with it.
class Sequence {
public:
    Sequence(const sim::Vocabulary* vocabulary, std::uint32_t seed)
        : random(seed), client(vocabulary, seed) {}

    // Adds a kind of step. Each sequence makes some kinds very rare and others frequent.
    void add(int weight, std::function<void()> step) {
        kinds_.insert(kinds_.end(), weight << (3 * random.below(3)), steps_.size());
        steps_.push_back(std::move(step));
    }
    void step(std::uint32_t seed) {
        random = Prng(seed);
        steps_[kinds_[random.below(kinds_.size())]]();
    }

    // Returns the client's next request of this type, which is then `last`.
    template <class Request>
    Request next() {
        last = client.request(Request::api_key, &random);
        trace(last.text);
        wire::Reader reader(last.body);
        Request request;
        ASSERT(decode(reader, request, last.version).ok() && reader.finish().ok(),
               "the client's requests are well-formed");
        return request;
    }
    template <class Response>
    void answer(const sim::OddRequest& request, const Response& response) {
        ASSERT(request.api->key == Response::api_key, "a response is of its request's API");
        wire::Writer writer;
        encode(writer, response, request.version);
        const Result<ErrorCode> error = client.learn(request, writer.take_bytes());
        ASSERT(error.ok(), "responses are well-formed");
        trace("  " + std::string(request.api->name) + ": " + std::string(error_name(*error)));
    }
    template <class Response>
    void answer(const Response& response) {
        answer(last, response);
    }

    int any_id() { return static_cast<int>(random.below(sim::Subject::count)); }
    // Returns up to a minute, and mostly much less.
    Duration any_pause() {
        const std::int64_t milliseconds = 1 << random.below(17);
        trace(std::to_string(milliseconds) + " ms pass");
        return Duration::milliseconds(milliseconds);
    }
    void learn_topic_ids(const metadata::ClusterImage& image) {
        for (sim::Subject subject; subject.topic < sim::Subject::count; ++subject.topic) {
            const auto topic = image.topic(subject.topic_name());
            if (!topic) continue;
            const auto& id = topic->id.value().bytes;
            client.facts().set("topic_id", subject, {id.begin(), id.end()});
        }
    }

    Prng random;
    sim::MisbehavingClient client;
    sim::OddRequest last;

private:
    std::vector<std::function<void()>> steps_;
    std::vector<std::size_t> kinds_;
};

// The client's topics, for machines that follow the metadata.
class ChangingTopics {
public:
    // Creates the topic, or adds two partitions.
    void grow(const std::string& name) {
        trace(name + " grows");
        if (!image->topic(name)) apply(wire::TopicRecord{name, TopicId(Uuid::random(ids_))});
        for (int i = 0; i < 2; ++i) {
            wire::PartitionRecord partition;
            partition.topic_id = image->topic(name)->id;
            partition.partition_id =
                PartitionIndex(static_cast<std::int32_t>(image->topic(name)->partitions.size()));
            partition.replicas = partition.isr = {BrokerId(0)};
            apply(partition);
        }
    }
    // Grows or deletes a topic. Returns the deleted one, or null.
    std::shared_ptr<const metadata::TopicImage> change(Sequence* sequence) {
        const std::string name = sim::Subject{.topic = sequence->any_id()}.topic_name();
        auto deleted = sequence->random.chance(1, 3) ? image->topic(name) : nullptr;
        if (deleted) {
            trace(name + " is deleted");
            apply(wire::RemoveTopicRecord{deleted->id});
        } else {
            grow(name);
        }
        sequence->learn_topic_ids(*image);
        return deleted;
    }

    std::shared_ptr<const metadata::ClusterImage> image =
        std::make_shared<metadata::ClusterImage>();

private:
    void apply(const metadata::Record& record) {
        auto next = std::make_shared<metadata::ClusterImage>(*image);
        ASSERT(next->replay(record, nullptr).ok(), "the test's own records are valid");
        image = std::move(next);
    }

    Prng ids_{1};
};

// A `Target` adds its steps to the sequence, checks its machine in `settle` after each of them, and
// makes its last checks in `finish`.
template <class Target>
int run_sequence(const std::uint8_t* data, std::size_t size,
                 std::span<const sim::WordRule> rules = {}) {
    static const sim::Vocabulary vocabulary(rules);
    constexpr std::size_t seed_bytes = sizeof(std::uint32_t);
    if (size < seed_bytes) return 0;
    Sequence sequence(&vocabulary, load_big_endian<std::uint32_t>(data));
    Target target(&sequence);
    for (std::size_t at = seed_bytes; at + seed_bytes <= size; at += seed_bytes) {
        sequence.step(load_big_endian<std::uint32_t>(data + at));
        target.settle();
    }
    target.finish();
    return 0;
}

}  // namespace pabal::fuzz
