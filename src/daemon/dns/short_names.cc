#include "daemon/dns/short_names.h"

#include <unistd.h>

#include <array>
#include <condition_variable>
#include <mutex>
#include <thread>

#include "io/clock.h"
#include "io/signals_blocked.h"

namespace ginnel::daemon {
namespace {

bool is_own_host_name(std::string_view name) {
  std::array<char, 256> own{};
  if (::gethostname(own.data(), own.size() - 1) != 0) return false;
  const std::string_view host(own.data());
  return host.substr(0, host.find('.')) == name;
}

bool may_be_short_name(const std::string& name) {
  return !wire::is_absolute_name(name) && !is_reserved_name(name) && !is_own_host_name(name);
}

bool is_free(NameStatus status) {
  return status == NameStatus::kUnused || status == NameStatus::kUnknown;
}

}  // namespace

struct ShortNames::Shared {
  Lookup lookup;  // immutable
  io::EventLoop* loop = nullptr;
  std::mutex mutex;
  std::condition_variable wake;
  // The mutex guards the members below.
  ShortNames* owner = nullptr;  // null once it is destroyed
  NameTable::Names queue;
};

ShortNames::ShortNames(io::EventLoop& loop, std::function<void()> changed, Lookup lookup,
                       Remembered remembered)
    : changed_(std::move(changed)),
      remembered_(std::move(remembered)),
      shared_(std::make_shared<Shared>()) {
  shared_->lookup = std::move(lookup);
  shared_->loop = &loop;
  shared_->owner = this;
  const io::SignalsBlocked blocked;
  std::thread([shared = shared_] { run(shared); }).detach();
}

ShortNames::~ShortNames() {
  const std::lock_guard lock(shared_->mutex);
  shared_->owner = nullptr;
  shared_->wake.notify_all();
}

std::optional<bool> ShortNames::check(const std::string& name, const std::vector<Address>& own) {
  if (!may_be_short_name(name)) return false;
  const Instant now = io::now();
  std::erase_if(checked_, [&](const auto& entry) { return entry.second.expires_at <= now; });
  if (const auto found = checked_.find(name); found != checked_.end())
    return is_free(found->second.status);
  start_check(name, own);
  return std::nullopt;
}

// Only names that were revealed before are checked, so kSelfChosenMax does not apply.
void ShortNames::recheck(const NameTable& table, const std::string& search_domains) {
  for (const auto& [name, own] : table.names()) {
    if (remembered_.names.contains(name) || checked_.contains(name)) start_check(name, own);
  }
  remembered_ = {search_domains, {}};
  checked_.clear();
}

ShortNames::NameSet ShortNames::select(const NameTable& table, const std::string& search_domains) {
  // A pending check may have used the former domains.
  if (search_domains != remembered_.search_domains && !is_pending()) recheck(table, search_domains);
  const auto is_absent = [&](const std::string& name) { return !table.names().contains(name); };
  if (remembered_.names.size() > kRememberedMax) std::erase_if(remembered_.names, is_absent);
  if (checked_.size() > kRememberedMax)
    std::erase_if(checked_, [&](const auto& entry) { return is_absent(entry.first); });
  const bool may_check = table.self_chosen().size() <= kSelfChosenMax;
  unchecked_ = 0;
  NameSet out;
  for (const auto& [name, own] : table.names()) {
    if (!may_be_short_name(name)) continue;
    if (!table.self_chosen().contains(name) || select_self_chosen(name, own, may_check))
      out.insert(name);
  }
  return out;
}

bool ShortNames::select_self_chosen(const std::string& name, const std::vector<Address>& own,
                                    bool may_check) {
  if (remembered_.names.contains(name)) return true;
  const auto found = checked_.find(name);
  if (found == checked_.end()) {
    if (may_check) start_check(name, own);
    unchecked_ += !may_check;
    return false;
  }
  switch (found->second.status) {
    case NameStatus::kUnused: remembered_.names.insert(name); return true;
    case NameStatus::kUnknown:
      if (found->second.expires_at <= io::now()) start_check(name, own);
      return true;
    case NameStatus::kInUse:
    case NameStatus::kOtherNetwork: break;  // until the next run, since a captive portal does this
  }
  return false;
}

bool ShortNames::is_pending(std::string_view name) const {
  return name.empty() ? !pending_.empty() : pending_.contains(std::string(name));
}

ShortNames::NameSet ShortNames::claimed_by_other_networks() const {
  NameSet out;
  for (const auto& [name, result] : checked_) {
    if (result.status == NameStatus::kOtherNetwork) out.insert(name);
  }
  return out;
}

void ShortNames::start_check(const std::string& name, const std::vector<Address>& own) {
  if (!pending_.insert(name).second) return;
  const std::lock_guard lock(shared_->mutex);
  shared_->queue[name] = own;
  shared_->wake.notify_all();
}

void ShortNames::handle_results(const std::map<std::string, NameStatus>& results) {
  for (const auto& [name, status] : results) {
    const Nanoseconds lifetime = status == NameStatus::kUnknown ? kRetryInterval : kRecheckInterval;
    checked_.insert_or_assign(name, Checked{status, io::now() + lifetime});
    pending_.erase(name);
  }
  changed_();
}

void ShortNames::run(const std::shared_ptr<Shared>& shared) {
  std::unique_lock lock(shared->mutex);
  while (true) {
    shared->wake.wait(lock, [&] { return !shared->owner || !shared->queue.empty(); });
    if (!shared->owner) return;
    const auto next = shared->queue.extract(shared->queue.begin());
    lock.unlock();
    const NameStatus status = shared->lookup(next.key(), next.mapped());
    lock.lock();
    if (!shared->owner) return;
    std::map<std::string, NameStatus> results{{next.key(), status}};
    if (status == NameStatus::kUnknown) {
      // DNS is down and each lookup takes seconds, so skip the other names.
      for (const auto& [name, own] : std::exchange(shared->queue, {})) results[name] = status;
    }
    // Only the loop's thread changes `owner`.
    shared->loop->post_unbounded([shared, results = std::move(results)] {
      if (shared->owner) shared->owner->handle_results(results);
    });
  }
}

}  // namespace ginnel::daemon
