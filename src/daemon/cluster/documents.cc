#include "daemon/cluster/documents.h"

#include <nlohmann/json.hpp>

#include "base/rfc3339.h"
#include "crypto/base64.h"
#include "io/clock.h"

namespace ginnel::gossip {
namespace {

using nlohmann::json;
using swim::AppProtocol;

swim::serf::Tags tags_of(const swim::MemberInfo& member, const swim::Agent& agent) {
  if (agent.app() == AppProtocol::kSerf) return swim::serf::decode_tags_or_role(member.meta);
  return agent.member_tags(member).value_or(swim::serf::Tags());
}

class SwimEventVisitor {
 public:
  SwimEventVisitor(const swim::Agent& agent, const ClockReading& at) : agent_(agent), at_(at) {}

  json operator()(const swim::Joined& e) const { return member_event("join", e.member); }
  json operator()(const swim::Updated& e) const { return member_event("update", e.member); }
  json operator()(const swim::SuspicionCleared& e) const { return member_event("alive", e.member); }
  json operator()(const swim::Left& e) const { return member_event("leave", e.member); }
  json operator()(const swim::Reaped& e) const { return member_event("reap", e.member); }
  json operator()(const swim::Suspected& e) const {
    return member_event("suspect", e.member, e.by);
  }
  json operator()(const swim::Failed& e) const { return member_event("fail", e.member, e.by); }
  json operator()(const swim::Refuted& e) const {
    return event_json("refute", {{"incarnation", e.incarnation.value()}, {"by", e.by}}, at_);
  }
  json operator()(const swim::Conflict& e) const {
    return event_json("conflict",
                      {{"member", member_json(e.existing, agent_, at_)}, {"other", e.other.text()}},
                      at_);
  }
  json operator()(const swim::UserMessage& e) const {
    return event_json("user", {{"data", crypto::to_base64(e.bytes)}}, at_);
  }
  template <class Other>
  json operator()(const Other&) const {
    return {};
  }

 private:
  json member_event(std::string_view name, const swim::MemberInfo& member) const {
    return event_json(name, {{"member", member_json(member, agent_, at_)}}, at_);
  }
  json member_event(std::string_view name, const swim::MemberInfo& member,
                    const std::string& by) const {
    return event_json(name, {{"member", member_json(member, agent_, at_)}, {"by", by}}, at_);
  }

  const swim::Agent& agent_;
  const ClockReading& at_;
};

class SerfEventVisitor {
 public:
  explicit SerfEventVisitor(const ClockReading& at) : at_(at) {}

  json operator()(const swim::serf::EventReceived& e) const {
    return event_json(
        "event", {{"name", e.name}, {"data", crypto::to_base64(e.payload)}, {"ltime", e.ltime}},
        at_);
  }
  json operator()(const swim::serf::QueryReceived& e) const {
    return event_json("query",
                      {{"name", e.name},
                       {"data", crypto::to_base64(e.payload)},
                       {"ltime", e.ltime},
                       {"from", e.from},
                       {"ticket", std::to_string(e.ticket)},
                       {"remaining", to_seconds(e.deadline - at_.now)},
                       {"max_bytes", e.response_bytes_max}},
                      at_);
  }
  json operator()(const swim::serf::KeyChanged& e) const {
    return event_json("key", {{"op", op_name(e.op)}, {"fingerprint", e.fingerprint}}, at_);
  }
  template <class Other>
  json operator()(const Other&) const {
    return {};
  }

 private:
  const ClockReading& at_;
};

std::string at(const json& object, const char* key) {
  const auto found = object.find(key);
  if (found == object.end()) return "";
  return found->is_string() ? found->get<std::string>() : found->dump();
}

// Returns the payload if it is printable, otherwise its size.
std::string payload_preview(const std::string& base64) {
  const auto bytes = crypto::from_base64(base64);
  if (!bytes || bytes->empty()) return "";
  const auto printable = [](std::byte b) { return b >= std::byte{0x20} && b != std::byte{0x7f}; };
  if (std::ranges::all_of(*bytes, printable)) return " " + std::string(as_string_view(*bytes));
  return " (" + std::to_string(bytes->size()) + " bytes)";
}

std::string event_detail(const json& event, const std::string& name) {
  if (name == "ready") {
    return at(event, "name") + " on " + at(event, "bind") + " as " + at(event, "advertise") +
           ", app " + at(event, "app");
  }
  if (name == "joined") return "via " + at(event, "via") + ", members " + at(event, "members");
  if (name == "join_failed") {
    return at(event, "address") + ": " + at(event, "text") + " [" + at(event, "code") + "]";
  }
  if (name == "refute") {
    const std::string by = at(event, "by");
    return (by.empty() ? "" : "suspected by " + by + "; ") + "incarnation " +
           at(event, "incarnation");
  }
  if (name == "conflict") return " retained; name also claimed by " + at(event, "other");
  if (name == "user") return payload_preview(at(event, "data"));
  if (name == "key") return at(event, "op") + " " + at(event, "fingerprint");
  if (name == "query")
    return at(event, "name") + " from " + at(event, "from") + payload_preview(at(event, "data"));
  if (name == "event") return at(event, "name") + payload_preview(at(event, "data"));
  const std::string by = at(event, "by");
  return by.empty() ? "" : ", reported by " + by;
}

}  // namespace

ClockReading read_clocks() { return {io::now(), io::wall()}; }

std::string_view state_name(swim::State state) {
  switch (state) {
    case swim::State::kAlive: return "alive";
    case swim::State::kSuspect: return "suspect";
    case swim::State::kDead: return "failed";
    case swim::State::kLeft: return "left";
  }
  return "";
}

std::string_view op_name(swim::serf::KeyOp op) {
  switch (op) {
    case swim::serf::KeyOp::kInstall: return "install";
    case swim::serf::KeyOp::kUse: return "use";
    case swim::serf::KeyOp::kRemove: return "rm";
    case swim::serf::KeyOp::kList: return "ls";
  }
  return "";
}

doc::Member member_document(const swim::MemberInfo& member, const swim::Agent& agent,
                            const ClockReading& at) {
  const swim::Vsn& v = member.vsn;
  return {.name = member.name,
          .address = member.endpoint.text(),
          .state = std::string(state_name(member.state)),
          .incarnation = member.incarnation.value(),
          .tags = tags_of(member, agent),
          .meta = crypto::to_base64(member.meta),
          .vsn = {v.p_min, v.p_max, v.p_cur, v.d_min, v.d_max, v.d_cur},
          .since = at.wall + (member.since - at.now),
          .suspected_by = member.suspected_by};
}

json event_json(std::string_view name, const json& extra, const ClockReading& at) {
  json out = {{"v", 1}, {"time", rfc3339(at.wall)}, {"event", name}};
  if (extra.is_object()) out.update(extra);
  return out;
}

json event_json(const swim::AgentEvent& event, const swim::Agent& agent, const ClockReading& at) {
  if (const auto* swim_event = std::get_if<swim::Event>(&event)) {
    return std::visit(SwimEventVisitor(agent, at), *swim_event);
  }
  if (const auto* serf_event = std::get_if<swim::serf::SerfEvent>(&event)) {
    return std::visit(SerfEventVisitor(at), *serf_event);
  }
  return {};
}

std::string format_event_line(const json& event) {
  return at(event, "time").substr(11, 12) + " " + describe_event(event);
}

std::string describe_event(const json& event) {
  const std::string name = at(event, "event");
  const std::string& out = name;
  if (const auto member = event.find("member"); member != event.end()) {
    return out + " " + at(*member, "name") + " " + at(*member, "address") +
           event_detail(event, name);
  }
  const std::string detail = event_detail(event, name);
  return detail.empty() ? out : out + " " + detail;
}

}  // namespace ginnel::gossip
