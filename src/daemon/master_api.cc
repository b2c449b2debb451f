#include "daemon/master_api.h"

#include <algorithm>

#include "base/causes.h"
#include "daemon/daemon.h"
#include "daemon/peers.h"
#include "io/clock.h"
#include "proto/election/voters.h"
#include "runtime/control/document.h"
#include "runtime/control/error_document.h"

namespace ginnel::runtime {
namespace {

// The node has no event for each step of a change, so it is checked at this interval.
constexpr Nanoseconds kChangeCheckEvery = 50ms;

std::string_view role_of(const election::Member& member) {
  if (member.rests) return "out";
  if (member.is_witness()) return member.votes ? "witness" : "idle witness";
  return member.votes ? "voter" : "standby";
}

}  // namespace

MasterApi::MasterApi(Daemon& daemon)
    : daemon_(daemon), alarm_(daemon.loop().add_alarm([this] { check_changes(); })) {}

MasterApi::~MasterApi() { daemon_.loop().remove(alarm_); }

bool MasterApi::answer(const control_api::Request& request, const json& body,
                       const control_api::Responder& responder) {
  if (request.target == "/v1/master" && request.method == "GET") {
    responder.ok(dump(master_json()));
  } else if (request.target == "/v1/master/watch" && request.method == "POST") {
    watch(responder);
  } else if (request.target == "/v1/hub/witness" && request.method == "POST") {
    change(body, Role::kPeer, !body.value("remove", false), responder);
  } else if (request.target == "/v1/hub/add" && request.method == "POST") {
    change(body, Role::kHub, true, responder);
  } else if (request.target == "/v1/hub/rm" && request.method == "POST") {
    change(body, Role::kHub, false, responder);
  } else if (request.target == "/v1/hub/recover" && request.method == "POST") {
    const auto done = daemon_.node().mastership().recover(io::now());
    done ? responder.ok(R"({"v":1})") : responder.fail(done.error());
  } else {
    return false;
  }
  return true;
}

void MasterApi::change(const json& body, Role role, bool takes_part,
                       const control_api::Responder& responder) {
  const Instant now = io::now();
  const auto wish = daemon_.node().mastership().ask(now, text_at(body, "peer"), role, takes_part);
  if (!wish) return responder.fail(wish.error());
  changes_.push_back({responder, *wish, now + node::kWishLasts});
  daemon_.pump();
  check_changes();
}

void MasterApi::check_changes() {
  const Instant now = io::now();
  std::erase_if(changes_, [&](const Change& change) { return check(change, now); });
  if (!changes_.empty()) daemon_.loop().set(alarm_, now + kChangeCheckEvery);
}

bool MasterApi::check(const Change& change, Instant now) const {
  const node::Mastership& mastership = daemon_.node().mastership();
  const bool is_late = change.deadline <= now;
  if (!is_late && !mastership.is_done(now, change.wish)) return change.responder.cancelled();
  const auto master = mastership.master(now);
  json out = sender_json(daemon_.node(), change.wish.id);
  if (!master || !election::holds(change.wish, master->members)) {
    change.responder.fail(Error{
        Errc::kNoQuorum, "the Master did not change who votes: too few of the voters answer",
        "`ginnel hubs` shows who is down; start it, or if it is gone for good: ginnel hub recover "
        "--yes, and then revoke it"});
    return true;
  }
  const auto member = std::ranges::find(master->members, change.wish.id, &election::Member::id);
  out["v"] = 1;
  out["role"] = member == master->members.end() ? json() : json(role_of(*member));
  change.responder.ok(dump(out));
  return true;
}

// The first line says who is Master now.
void MasterApi::watch(const control_api::Responder& responder) {
  const std::uint64_t number = next_++;
  watchers_.emplace(number, responder);
  daemon_.at_end_of(responder, [this, number] { watchers_.erase(number); });
  responder.begin();
  (void)responder.write_line(dump(master_json()));
}

void MasterApi::handle(const node::Event& event) {
  if (watchers_.empty() || !std::holds_alternative<node::MasterChanged>(event)) return;
  const std::string line = dump(master_json());
  for (auto& [number, responder] : watchers_) (void)responder.write_line(line);
}

nlohmann::json MasterApi::master_json() const {
  const node::Node& node = daemon_.node();
  const auto master = node.mastership().master(io::now());
  if (!master) return {{"v", 1}, {"state", "unknown"}, {"members", json::array()}};
  json members = json::array();
  for (const election::Member& member : master->members) {
    members.push_back(sender_json(node, member.id));
    members.back()["role"] = role_of(member);
  }
  json out = sender_json(node, master->id);
  out["v"] = 1;
  out["state"] = master->is_present ? "online" : "down";
  out["here"] = node.mastership().is_here(io::now());
  out["fence"] = master->fence;
  if (const auto provisional = node.mastership().provisional(io::now())) {
    out["provisional"] = sender_json(node, *provisional);
    out["provisional"]["here"] = *provisional == node.self().id;
  }
  out["members"] = std::move(members);
  return out;
}

void MasterApi::complete(json& document) const {
  const auto master = daemon_.node().mastership().master(io::now());
  if (!master) return;
  const auto provisional = daemon_.node().mastership().provisional(io::now());
  const bool lacks_witness = election::stand_in(master->members).has_value();
  if (lacks_witness && daemon_.node().is_hub() && document.contains("health")) {
    const Error alone = two_hubs_alone();
    document["health"].push_back({{"code", "E_WITNESS"},
                                  {"severity", "warning"},
                                  {"text", alone.text},
                                  {"fix", alone.hint}});
  }
  if (document.contains("master") && master->is_present) {
    document["master"] = sender_json(daemon_.node(), master->id);
    document["master"]["fence"] = master->fence;
    document["master"]["lacks_witness"] = lacks_witness;
  }
  if (provisional) document["provisional"] = sender_json(daemon_.node(), *provisional);
  json witnesses = json::array();
  for (const election::Member& member : master->members) {
    if (!member.is_witness()) continue;
    json& witness = witnesses.emplace_back(sender_json(daemon_.node(), member.id));
    const bool is_self = member.id == daemon_.node().self().id;
    const PeerState state = is_self ? PeerState::kOnline : info_of(daemon_.node(), member.id).state;
    witness["state"] = peer_state_name(state);
    witness["role"] = role_of(member);
  }
  document["witnesses"] = std::move(witnesses);
  for (json& hub : document["hubs"]) {
    if (master->is_present && hub["id"] == master->id.text()) hub["role"] = "master";
    const auto is_it = [&](const auto& member) { return hub["id"] == member.id.text(); };
    const auto member = std::ranges::find_if(master->members, is_it);
    if (member == master->members.end()) continue;
    const bool leads = member->id == master->id && master->is_present;
    hub["role"] = leads ? "master" : member->id == provisional ? "provisional" : role_of(*member);
  }
}

}  // namespace ginnel::runtime
