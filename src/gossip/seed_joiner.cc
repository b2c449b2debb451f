#include "gossip/seed_joiner.h"

#include <algorithm>
#include <mutex>
#include <thread>

#include "io/clock.h"
#include "io/resolve.h"
#include "io/signals_blocked.h"

namespace ginnel::gossip {
namespace {

Errc to_errc(swim::JoinError error) {
  switch (error) {
    case swim::JoinError::kUnreachable: return Errc::kUnreachable;
    case swim::JoinError::kTimeout: return Errc::kTimeout;
    case swim::JoinError::kVersionMismatch: return Errc::kWrongApp;
    case swim::JoinError::kRejected:
    case swim::JoinError::kVetoed: return Errc::kDenied;
    case swim::JoinError::kBusy: return Errc::kWouldBlock;
  }
  return Errc::kInternal;
}

}  // namespace

struct SeedJoiner::Lookup {
  std::mutex mutex;
  SeedJoiner* owner = nullptr;  // guarded by mutex; null once destroyed
};

SeedJoiner::SeedJoiner(Host host, Intervals intervals, Handlers handlers)
    : host_(std::move(host)),
      intervals_(intervals),
      handlers_(std::move(handlers)),
      alarm_(host_.loop.add_alarm([this] { attempt(); })),
      lookup_(std::make_shared<Lookup>()) {
  lookup_->owner = this;
}

SeedJoiner::~SeedJoiner() {
  host_.loop.remove(alarm_);
  const std::lock_guard lock(lookup_->mutex);
  lookup_->owner = nullptr;
}

bool SeedJoiner::add(const std::string& address) {
  const auto parsed = HostPort::parse(address);
  if (!parsed || addresses_.size() >= kAddressesMax) return false;
  host_.agent.await_sync(io::now());
  if (addresses_.emplace(address, *parsed).second) host_.loop.set(alarm_, io::now());
  return true;
}

SeedJoiner::Resolved SeedJoiner::resolve(const Addresses& addresses) {
  Resolved out;
  for (const auto& [text, at] : addresses) {
    out.emplace_back(text, io::resolve(at.host, at.port.value_or(swim::kDefaultPort)));
  }
  return out;
}

void SeedJoiner::attempt() {
  if (addresses_.empty()) return;
  host_.loop.set(alarm_, io::now() + (joined_ ? intervals_.refresh : intervals_.retry));
  if (host_.agent.is_leaving()) return;  // it may join again later
  const auto is_literal = [](const auto& entry) { return entry.second.address().has_value(); };
  if (std::ranges::all_of(addresses_, is_literal)) return try_all(resolve(addresses_));
  if (std::exchange(resolving_, true)) return;
  const io::SignalsBlocked blocked;
  std::thread([lookup = lookup_, addresses = addresses_] {
    const Resolved resolved = resolve(addresses);
    const std::lock_guard lock(lookup->mutex);
    if (lookup->owner == nullptr) return;
    lookup->owner->host_.loop.post_unbounded([lookup, resolved] {
      // No lock is needed: this runs on the loop's thread, and only that thread destroys the owner.
      if (lookup->owner != nullptr) lookup->owner->try_all(resolved);
    });
  }).detach();
}

void SeedJoiner::try_all(const Resolved& resolved) {
  resolving_ = false;
  const swim::Swim& swim = host_.agent.swim();
  for (const auto& [address, endpoints] : resolved) {
    if (!addresses_.contains(address)) continue;  // cleared during the lookup
    if (endpoints.empty()) report_failure(address, Errc::kUnreachable, "cannot resolve host name");
    for (const Endpoint& endpoint : endpoints) {
      const bool is_self = endpoint == swim.config().advertise;
      const bool is_member = joined_ && swim.has_member_at(endpoint);
      if (is_self || is_member || host_.agent.is_leaving()) continue;
      if (!pending_.emplace(endpoint, address).second) continue;
      host_.agent.join(io::now(), endpoint);
    }
  }
  host_.pump();
  check_all_failed();
}

void SeedJoiner::handle(const swim::Event& event) {
  if (const auto* done = std::get_if<swim::JoinDone>(&event)) return handle_joined(done->via);
  if (const auto* taken = std::get_if<swim::NameTaken>(&event)) pending_.erase(taken->via);
  const bool member_lost =
      std::holds_alternative<swim::Failed>(event) || std::holds_alternative<swim::Left>(event);
  if (member_lost) return retry_if_alone();
  const auto* failed = std::get_if<swim::JoinFailed>(&event);
  if (failed == nullptr) return;
  const auto it = pending_.find(failed->via);
  if (it == pending_.end()) return;
  const std::string address = it->second;
  pending_.erase(it);
  report_failure(address, to_errc(failed->error), failed->reason);
  check_all_failed();
}

// Still being alone means that we joined ourselves through another local address. This is normal if
// all members share one seed list.
void SeedJoiner::handle_joined(const Endpoint& via) {
  pending_.erase(via);
  if (joined_ || host_.agent.swim().is_alone()) return;
  joined_ = ever_joined_ = true;
  last_reason_.clear();
  host_.loop.set(alarm_, io::now() + intervals_.refresh);
  if (handlers_.joined) handlers_.joined(via);
}

void SeedJoiner::retry_if_alone() {
  if (!joined_ || !host_.agent.swim().is_alone()) return;
  joined_ = false;
  host_.loop.set(alarm_, io::now() + intervals_.retry);
}

void SeedJoiner::report_failure(const std::string& address, Errc code, const std::string& text) {
  if (joined_) return;
  const std::string reason = std::string(code_name(code)) + text;
  const auto [it, first] = last_reason_.emplace(address, reason);
  if (!first && std::exchange(it->second, reason) == reason) return;
  if (handlers_.failed) handlers_.failed(address, code, text);
}

void SeedJoiner::check_all_failed() {
  if (ever_joined_ || reported_all_ || !pending_.empty() || resolving_) return;
  if (last_reason_.size() < addresses_.size()) return;
  reported_all_ = true;
  if (handlers_.all_failed) handlers_.all_failed();
}

}  // namespace ginnel::gossip
