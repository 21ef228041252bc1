#include "os/name_lookups.h"

#include "os/cores.h"
#include "os/threads.h"

namespace pabal::os {

void NameLookups::ask(const std::shared_ptr<Question>& question, const Resolver& resolver) {
    const std::string name = io::text(question->address);
    {
        const std::lock_guard lock(mutex_);
        const auto [entry, is_new] = in_flight_.try_emplace(name);
        entry->second.insert(question);
        if (!is_new) return;
    }
    const auto thread = start_thread(
        "pabal-dns", [self = shared_from_this(), address = question->address, resolver] {
            unpin_thread();
            self->finish(io::text(address), resolver(address, Purpose::connect));
        });
    if (thread.ok()) {
        pthread_detach(*thread);
    } else {
        finish(name, thread.error());
    }
}

void NameLookups::withdraw(const std::shared_ptr<Question>& question) {
    question->answered = nullptr;
    const std::lock_guard lock(mutex_);
    const auto found = in_flight_.find(io::text(question->address));
    if (found != in_flight_.end()) found->second.erase(question);
}

std::vector<SocketAddress> NameLookups::last_answer(const io::Address& address) {
    const std::lock_guard lock(mutex_);
    return last_answers_[io::text(address)];
}

// Posts under the lock, so that no shard is used after `withdraw` has returned.
void NameLookups::finish(const std::string& name, const Answer& answer) {
    const std::lock_guard lock(mutex_);
    // No failure erases the last answer. With `hosts: files dns myhostname`, glibc reports an
    // outage of DNS as an unknown name.
    if (answer.ok()) last_answers_[name] = *answer;
    for (const auto& question : in_flight_.at(name)) {
        question->shard->post([question, answer] {
            question->answer = answer;
            if (question->answered != nullptr) question->answered->notify_all();
        });
    }
    in_flight_.erase(name);
}

}  // namespace pabal::os
