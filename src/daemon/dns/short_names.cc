#include "daemon/dns/short_names.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>

#include "io/signals_blocked.h"

namespace ginnel::daemon {
namespace {

using Clock = std::chrono::steady_clock;

bool is_own_host_name(std::string_view name) {
  std::array<char, 256> own{};
  if (::gethostname(own.data(), own.size() - 1) != 0) return false;
  const std::string_view host(own.data());
  return host.substr(0, host.find('.')) == name;
}

}  // namespace

struct ShortNames::Shared {
  struct Entry {
    bool is_free() const { return status == NameStatus::kUnused || status == NameStatus::kUnknown; }

    std::vector<Address> own;
    NameStatus status = NameStatus::kInUse;  // until checked
    Clock::time_point due{};                 // next check
  };
  Lookup lookup;  // immutable
  std::mutex mutex;
  std::condition_variable wake;
  // The mutex guards the members below.
  io::EventLoop* loop = nullptr;  // null once the owner is destroyed
  std::function<void()> changed;
  std::map<std::string, Entry> entries;

  // The entry due next, or end().
  auto next() {
    return std::ranges::min_element(entries, {},
                                    [](const auto& entry) { return entry.second.due; });
  }
};

ShortNames::ShortNames(io::EventLoop& loop, std::function<void()> changed, Lookup lookup)
    : shared_(std::make_shared<Shared>()) {
  shared_->lookup = std::move(lookup);
  shared_->loop = &loop;
  shared_->changed = std::move(changed);
  const io::SignalsBlocked blocked;
  std::thread([shared = shared_] { run(shared); }).detach();
}

ShortNames::~ShortNames() {
  const std::lock_guard lock(shared_->mutex);
  shared_->loop = nullptr;
  shared_->wake.notify_all();
}

std::set<std::string> ShortNames::available(const NameTable::Names& names) {
  std::set<std::string> out;
  const std::lock_guard lock(shared_->mutex);
  std::erase_if(shared_->entries, [&](const auto& entry) { return !names.contains(entry.first); });
  for (const auto& [name, addresses] : names) {
    if (is_reserved_name(name) || is_own_host_name(name)) continue;
    Shared::Entry& entry = shared_->entries[name];
    entry.own = addresses;
    if (entry.is_free()) out.insert(name);
  }
  shared_->wake.notify_all();
  return out;
}

std::set<std::string> ShortNames::claimed_by_other_networks() const {
  std::set<std::string> out;
  const std::lock_guard lock(shared_->mutex);
  for (const auto& [name, entry] : shared_->entries) {
    if (entry.status == NameStatus::kOtherNetwork) out.insert(name);
  }
  return out;
}

bool ShortNames::is_checked(std::string_view name) const {
  const std::lock_guard lock(shared_->mutex);
  return std::ranges::none_of(shared_->entries, [&](const auto& entry) {
    return (name.empty() || entry.first == name) && entry.second.due == Clock::time_point{};
  });
}

void ShortNames::run(const std::shared_ptr<Shared>& shared) {
  std::unique_lock lock(shared->mutex);
  bool dirty = false;
  while (shared->loop) {
    const auto next = shared->next();
    const bool due = next != shared->entries.end() && next->second.due <= Clock::now();
    if (!due) {
      // Notify once per batch of lookups.
      if (std::exchange(dirty, false)) {
        shared->loop->post([weak = std::weak_ptr(shared)] {
          const auto alive = weak.lock();
          if (alive && alive->loop) alive->changed();
        });
      }
      if (next == shared->entries.end()) {
        shared->wake.wait(lock);
      } else {
        // A copy, because the entry may be erased during the wait.
        const auto deadline = next->second.due;
        shared->wake.wait_until(lock, deadline);
      }
      continue;
    }
    const std::string name = next->first;
    const std::vector<Address> own = next->second.own;
    lock.unlock();
    const NameStatus status = shared->lookup(name, own);
    lock.lock();
    const auto set = [&](Shared::Entry& entry) {
      // The first network to claim a short name keeps it.
      const bool keep_claim = entry.is_free() && status == NameStatus::kOtherNetwork;
      dirty = dirty || (!keep_claim && entry.status != status);
      if (!keep_claim) entry.status = status;
      entry.due =
          Clock::now() + (status == NameStatus::kUnknown ? kRetryInterval : kRecheckInterval);
    };
    if (const auto it = shared->entries.find(name); it != shared->entries.end()) set(it->second);
    if (status != NameStatus::kUnknown) continue;
    // DNS is down and each lookup takes seconds, so skip the other names.
    for (auto& entry : shared->entries) {
      if (entry.second.due <= Clock::now()) set(entry.second);
    }
  }
}

}  // namespace ginnel::daemon
