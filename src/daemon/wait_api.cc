#include "daemon/wait_api.h"

#include <algorithm>

#include "base/peer_text.h"
#include "daemon/daemon.h"
#include "daemon/documents.h"
#include "daemon/patience.h"
#include "daemon/peers.h"
#include "io/clock.h"
#include "runtime/control/document.h"

namespace ginnel::runtime {
namespace {

// The node has no event for some of these conditions, so they are checked at this interval.
constexpr Nanoseconds kCheckEvery = 50ms;
// The host's resolver may need long to say that a short name is free. Then the condition holds
// without the names.
constexpr Nanoseconds kNamesTime = 2s;
constexpr Nanoseconds kPingEvery = 1s;  // after one, the node looks for a direct path for 30 s

// A stock WireGuard peer has no Id, and its path is always direct.
bool is_online_stock_peer(const node::StatusSnapshot& status, const std::string& name) {
  return std::ranges::any_of(status.peers, [&](const PeerInfo& peer) {
    return peer.id.is_nil() && peer.name == name && peer.state == PeerState::kOnline;
  });
}

}  // namespace

WaitApi::WaitApi(Daemon& daemon)
    : daemon_(daemon), alarm_(daemon.loop().add_alarm([this] { check_all(); })) {}

WaitApi::~WaitApi() { daemon_.loop().remove(alarm_); }

bool WaitApi::answer(const control_api::Request& request, const nlohmann::json& body,
                     const control_api::Responder& responder) {
  if (request.method != "POST" || request.target != "/v1/wait") return false;
  const std::string what = text_at(body, "for", "online");
  if (what.starts_with("members=")) return false;
  const Instant now = io::now();
  Condition condition{
      responder,        what, text_at(body, "peer"), texts_at(body, "at"), std::nullopt,
      now + kSilenceMax};
  if (number_at(body, "timeout")) condition.deadline = now + seconds_at(body, "timeout", 0s);
  conditions_.push_back(std::move(condition));
  check_all();
  return true;
}

void WaitApi::check_all() {
  const Instant now = io::now();
  const node::StatusSnapshot status = daemon_.node().look().status(now);
  std::erase_if(conditions_, [&](Condition& condition) { return check(condition, status, now); });
  if (!conditions_.empty()) daemon_.loop().set(alarm_, now + kCheckEvery);
}

bool WaitApi::check(Condition& condition, const node::StatusSnapshot& status, Instant now) const {
  if (const node::HubStatus* hub = hub_at(condition, status)) {
    condition.responder.ok(dump({{"v", 1}, {"hub", hub_json(*hub)}}));
    return true;
  }
  if (holds(condition, status) && are_names_ready(condition, now)) {
    condition.responder.ok(R"({"v":1})");
    return true;
  }
  if (PeerText::parse(condition.peer, status.network).is_elsewhere()) {
    condition.responder.fail(not_in_network(condition.peer, status.network));
    return true;
  }
  if (condition.deadline && *condition.deadline <= now) {
    condition.responder.fail(not_in_time(condition));
    return true;
  }
  // The node looks for a better path only while there is traffic, so this sends a ping.
  if (condition.what == "direct" && condition.ping_at <= now) {
    constexpr std::uint64_t kNobodysPing = 0;
    condition.ping_at = now + kPingEvery;
    (void)daemon_.node().pings().send(now, condition.peer, kNobodysPing, 1, 0);
  }
  if (condition.tell_at && *condition.tell_at <= now) {
    condition.tell_at.reset();
    condition.responder.note(why_not_yet(condition) + "; waiting");
  }
  return condition.responder.cancelled();
}

// Who waits for bob may call him by name next.
bool WaitApi::are_names_ready(Condition& condition, Instant now) const {
  if (condition.peer.empty() && condition.what != "names") return true;
  if (!condition.held_since) condition.held_since = now;
  const auto id = daemon_.node().resolve(condition.peer);
  const std::string name = id ? info_of(daemon_.node(), *id).name : condition.peer;
  return daemon_.names_in_place(name) || now - *condition.held_since >= kNamesTime;
}

const node::HubStatus* WaitApi::hub_at(const Condition& condition,
                                       const node::StatusSnapshot& status) {
  const auto it = std::ranges::find_if(status.hubs, [&](const node::HubStatus& hub) {
    return hub.state == PeerState::kOnline &&
           std::ranges::count(condition.places, hub.endpoint) > 0;
  });
  return condition.what != "hub" || it == status.hubs.end() ? nullptr : &*it;
}

bool WaitApi::holds(const Condition& condition, const node::StatusSnapshot& status) const {
  if (condition.what == "hub") return false;  // hub_at
  if (condition.what == "names") {
    const node::Attachment& hubs = daemon_.node().attachment();
    return hubs.has_table() || (daemon_.node().is_hub() && !hubs.is_lost());
  }
  if (condition.peer.empty()) {
    return std::ranges::any_of(
        status.hubs, [](const node::HubStatus& hub) { return hub.state == PeerState::kOnline; });
  }
  const auto id = daemon_.node().resolve(condition.peer);
  if (!id) return is_online_stock_peer(status, condition.peer);
  const PeerInfo info = info_of(daemon_.node(), *id);
  if (condition.what == "direct") return is_direct(info.path.kind);
  return info.state == PeerState::kOnline;
}

std::string WaitApi::why_not_yet(const Condition& condition) const {
  if (condition.peer.empty()) return "no hub has answered yet";
  const auto why = why_it_lasts(daemon_.node(), io::now(), condition.peer);
  return why.value_or(condition.peer + " is not " + condition.what + " yet");
}

Error WaitApi::not_in_time(const Condition& condition) const {
  if (condition.peer.empty()) {
    for (const node::HubStatus& hub : daemon_.node().look().status(io::now()).hubs) {
      if (hub.trouble) return *hub.trouble;
    }
    return {Errc::kTimeout, "no hub answered in time", "ginnel status"};
  }
  const auto id = daemon_.node().resolve(condition.peer);
  const bool stock =
      daemon_.node().stays_unknown(condition.peer) && !daemon_.node().is_ambiguous(condition.peer);
  if (!id && !stock) return id.error();
  return {Errc::kTimeout, condition.peer + " was not " + condition.what + " in time",
          "ginnel why " + condition.peer};
}

}  // namespace ginnel::runtime
