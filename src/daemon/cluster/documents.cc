#include "daemon/cluster/documents.h"

#include "base/printable.h"
#include "base/rfc3339.h"
#include "crypto/base64.h"
#include "io/clock.h"

namespace ginnel::gossip {
namespace {

using swim::AppProtocol;

swim::serf::Tags tags_of(const swim::MemberInfo& member, const swim::Agent& agent) {
  if (agent.app() == AppProtocol::kSerf) return swim::serf::decode_tags_or_role(member.meta);
  return agent.member_tags(member).value_or(swim::serf::Tags());
}

class SwimEventVisitor {
 public:
  SwimEventVisitor(const swim::Agent& agent, const ClockReading& at) : agent_(agent), at_(at) {}

  doc::ClusterEvent operator()(const swim::Joined& e) const {
    return member_event("join", e.member);
  }
  doc::ClusterEvent operator()(const swim::Updated& e) const {
    return member_event("update", e.member);
  }
  doc::ClusterEvent operator()(const swim::SuspicionCleared& e) const {
    return member_event("alive", e.member);
  }
  doc::ClusterEvent operator()(const swim::Left& e) const {
    return member_event("leave", e.member);
  }
  doc::ClusterEvent operator()(const swim::Reaped& e) const {
    return member_event("reap", e.member);
  }
  doc::ClusterEvent operator()(const swim::Suspected& e) const {
    return member_event("suspect", e.member, e.by);
  }
  doc::ClusterEvent operator()(const swim::Failed& e) const {
    return member_event("fail", e.member, e.by);
  }
  doc::ClusterEvent operator()(const swim::Refuted& e) const {
    return {.event = "refute", .incarnation = e.incarnation.value(), .by = e.by};
  }
  doc::ClusterEvent operator()(const swim::Conflict& e) const {
    return {.event = "conflict",
            .member = member_document(e.existing, agent_, at_),
            .other = e.other.text()};
  }
  doc::ClusterEvent operator()(const swim::UserMessage& e) const {
    return {.event = "user", .data = crypto::to_base64(e.bytes)};
  }
  template <class Other>
  doc::ClusterEvent operator()(const Other&) const {
    return {};
  }

 private:
  doc::ClusterEvent member_event(const char* name, const swim::MemberInfo& member,
                                 const std::optional<std::string>& by = {}) const {
    return {.event = name, .member = member_document(member, agent_, at_), .by = by};
  }

  const swim::Agent& agent_;
  const ClockReading& at_;
};

class SerfEventVisitor {
 public:
  explicit SerfEventVisitor(const ClockReading& at) : at_(at) {}

  doc::ClusterEvent operator()(const swim::serf::EventReceived& e) const {
    return {
        .event = "event", .name = e.name, .data = crypto::to_base64(e.payload), .ltime = e.ltime};
  }
  doc::ClusterEvent operator()(const swim::serf::QueryReceived& e) const {
    return {.event = "query",
            .name = e.name,
            .data = crypto::to_base64(e.payload),
            .ltime = e.ltime,
            .from = e.from,
            .ticket = std::to_string(e.ticket),
            .remaining = e.deadline - at_.now,
            .max_bytes = e.response_bytes_max};
  }
  doc::ClusterEvent operator()(const swim::serf::KeyChanged& e) const {
    return {.event = "key", .op = std::string(op_name(e.op)), .fingerprint = e.fingerprint};
  }
  template <class Other>
  doc::ClusterEvent operator()(const Other&) const {
    return {};
  }

 private:
  const ClockReading& at_;
};

// Returns the payload if it is printable, otherwise its size.
std::string payload_preview(const std::string& base64) {
  const auto bytes = crypto::from_base64(base64);
  if (!bytes || bytes->empty()) return "";
  const auto printable = [](std::byte b) { return b >= std::byte{0x20} && b != std::byte{0x7f}; };
  if (std::ranges::all_of(*bytes, printable)) return " " + std::string(as_string_view(*bytes));
  return " (" + std::to_string(bytes->size()) + " bytes)";
}

std::string event_detail(const doc::ClusterEvent& event) {
  const std::string& kind = event.event;
  const std::string name = event.name.value_or("");
  const std::string by = event.by.value_or("");
  const std::string preview = payload_preview(event.data.value_or(""));
  if (kind == "ready")
    return name + " on " + event.bind + " as " + event.advertise + ", app " + event.app;
  if (kind == "joined")
    return "via " + event.via + ", members " + std::to_string(event.members.value_or(0));
  if (kind == "join_failed") return event.address + ": " + event.text + " [" + event.code + "]";
  if (kind == "refute") {
    return (by.empty() ? "" : "suspected by " + by + "; ") + "incarnation " +
           std::to_string(event.incarnation.value_or(0));
  }
  if (kind == "conflict") return " retained; name also claimed by " + event.other;
  if (kind == "user") return preview;
  if (kind == "key") return event.op + " " + event.fingerprint;
  if (kind == "query") return name + " from " + event.from.value_or("") + preview;
  if (kind == "event") return name + preview;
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

std::optional<doc::ClusterEvent> event_document(const swim::AgentEvent& event,
                                                const swim::Agent& agent, const ClockReading& at) {
  doc::ClusterEvent out;
  if (const auto* swim_event = std::get_if<swim::Event>(&event)) {
    out = std::visit(SwimEventVisitor(agent, at), *swim_event);
  } else if (const auto* serf_event = std::get_if<swim::serf::SerfEvent>(&event)) {
    out = std::visit(SerfEventVisitor(at), *serf_event);
  }
  if (out.event.empty()) return std::nullopt;
  return out;
}

std::string format_event_line(const doc::ClusterEvent& event) {
  return event.time.substr(11, 12) + " " + printable(describe_event(event));
}

std::string describe_event(const doc::ClusterEvent& event) {
  const std::string detail = event_detail(event);
  if (event.member)
    return event.event + " " + event.member->name + " " + event.member->address + detail;
  return detail.empty() ? event.event : event.event + " " + detail;
}

}  // namespace ginnel::gossip
