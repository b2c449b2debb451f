#include "daemon/dns/short_names.h"

#include <mutex>

#include "io/clock.h"
#include "io/host.h"
#include "io/signals_blocked.h"

namespace ginnel::daemon {
namespace {

bool is_own_host_name(std::string_view name) {
  const std::string host = io::host_name();
  return host.substr(0, host.find('.')) == name;
}

bool may_be_short_name(const std::string& name) {
  return !wire::is_absolute_name(name) && !is_reserved_name(name) && !is_own_host_name(name);
}

bool is_free(NameStatus status) {
  return status == NameStatus::kUnused || status == NameStatus::kUnknown;
}

}  // namespace

// A lookup cannot be canceled, so its thread may outlive the object and the loop.
struct ShortNames::Shared {
  std::mutex mutex;
  ShortNames* owner = nullptr;  // null once it is destroyed; only the loop's thread changes it
};

ShortNames::ShortNames(io::EventLoop& loop, std::function<void()> changed, Lookup lookup,
                       Remembered remembered)
    : loop_(loop),
      lookup_(std::move(lookup)),
      changed_(std::move(changed)),
      remembered_(std::move(remembered)),
      shared_(std::make_shared<Shared>()) {
  shared_->owner = this;
}

ShortNames::~ShortNames() {
  const std::lock_guard lock(shared_->mutex);
  shared_->owner = nullptr;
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
  if (pending_.emplace(name, own).second && pending_.size() == 1) look_up_next();
}

void ShortNames::look_up_next() {
  const auto report = [shared = shared_, name = pending_.begin()->first](NameStatus status) {
    const std::lock_guard lock(shared->mutex);
    if (!shared->owner) return;
    shared->owner->loop_.post_unbounded([=] {
      if (shared->owner) shared->owner->handle_result(name, status);
    });
  };
  const auto look_up = std::bind_front(lookup_, pending_.begin()->first, pending_.begin()->second);
  try {
    io::thread_without_signals([=] { report(look_up()); }).detach();
  } catch (const std::system_error&) {
    report(NameStatus::kUnknown);
  }
}

void ShortNames::handle_result(const std::string& name, NameStatus status) {
  if (status == NameStatus::kUnknown) {
    // DNS is down and each lookup takes seconds, so skip the other names.
    for (const auto& [other, own] : std::exchange(pending_, {}))
      checked_.insert_or_assign(other, Checked{status, io::now() + kRetryInterval});
  } else {
    checked_.insert_or_assign(name, Checked{status, io::now() + kRecheckInterval});
    pending_.erase(name);
  }
  if (!pending_.empty()) look_up_next();
  changed_();
}

}  // namespace ginnel::daemon
