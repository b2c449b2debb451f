#include "daemon/cluster/cluster_api.h"

#include <charconv>

#include "crypto/base64.h"
#include "daemon/cluster/documents.h"
#include "daemon/cluster/member_names.h"
#include "io/clock.h"
#include "local_api/http/error_document.h"
#include "proto/swim/queries.h"

namespace ginnel::gossip {
namespace {

constexpr Nanoseconds kDefaultWait = std::chrono::hours(24 * 365);

}  // namespace

bool ClusterApi::require_serf(std::string_view command, const Responder& responder) const {
  if (swim::uses_serf(host_.agent().app())) return true;
  responder.fail({Errc::kWrongApp, std::string(command) + ": only supported in a serf cluster",
                  "start each member with --app serf, or send raw bytes with `ginnel msg`"});
  return false;
}

void ClusterApi::members(const local_api::Page& page, const Responder& responder) {
  responder.ok(doc::encode(describe(host_.agent().members(), page)));
}

doc::Members ClusterApi::describe(std::span<const swim::MemberInfo> members,
                                  const local_api::Page& page) const {
  const swim::Agent& agent = host_.agent();
  const ClockReading clocks = read_clocks();
  doc::Members out{.self = agent.swim().config().name, .app = std::string(app_name(agent.app()))};
  for (const swim::MemberInfo& member : members)
    out.members.push_back(member_document(member, agent, clocks));
  const auto text_of = [](const doc::Member& row) {
    std::string text = row.name + " " + row.address + " " + row.state;
    for (const auto& [key, value] : row.tags) text += " " + key + "=" + value;
    return text;
  };
  for (const doc::Member& row : page.select(out.members, text_of))
    doc::Omitted::add(out.omitted, row.state);
  return out;
}

// ---- tags ----

void ClusterApi::tags(const doc::MemberTagsRequest& request, const Responder& responder) {
  const auto done = host_.change_tags(request.set, request.del);
  if (!done) return responder.fail(done.error());
  responder.ok(kOk);
}

// ---- events and queries ----

void ClusterApi::event(const doc::UserEventRequest& request, const Responder& responder) {
  if (!require_serf("event", responder)) return;
  const std::string data = request.data.bytes.value_or("");
  const std::string& name = request.name;
  if (name.empty()) return responder.fail(local_api::malformed_request_error());
  const auto sent = host_.agent().event(io::now(), name, bytes_of(data), request.coalesce);
  if (!sent) {
    return responder.fail({Errc::kTooLarge, "event " + name + ": name and payload exceed 512 bytes",
                           "reduce the payload"});
  }
  responder.ok(kOk);
}

void ClusterApi::query(const doc::QueryRequest& request, const Responder& responder) {
  if (!require_serf("query", responder)) return;
  const std::string data = request.data.bytes.value_or("");
  const std::string& name = request.name;
  if (name.empty()) return responder.fail(local_api::malformed_request_error());
  swim::serf::QueryOptions options{.timeout = std::max(request.timeout, 0ns),
                                   .ack = request.ack,
                                   .names = {},
                                   .tags = {request.tags.begin(), request.tags.end()}};
  for (const std::string& node_name : request.nodes) {
    for (std::string& member : match_member_names(host_.agent(), node_name))
      options.names.push_back(std::move(member));
  }
  const auto id = swim::start_query(host_.agent(), io::now(), name, bytes_of(data), options);
  if (!id) return responder.fail(id.error());
  queries_.emplace(*id, PendingQuery{responder});
}

void ClusterApi::respond(const doc::RespondRequest& request, const Responder& responder) {
  const std::string data = request.payload.bytes.value_or("");
  const std::uint64_t ticket = std::strtoull(request.ticket.c_str(), nullptr, 10);
  if (host_.agent().respond(io::now(), ticket, bytes_of(data))) return responder.ok(kOk);
  responder.fail({Errc::kRefused,
                  "the query has ended or is already answered, or the response is too large", ""});
}

void ClusterApi::handle_serf(const swim::serf::SerfEvent& event) {
  if (const auto* ack = std::get_if<swim::serf::QueryAck>(&event)) {
    const auto it = queries_.find(ack->query);
    if (it == queries_.end()) return;
    ++it->second.acks;
    it->second.responder.write_line(
        doc::encode(doc::QueryProgress{.event = "ack", .from = ack->from}));
  } else if (const auto* response = std::get_if<swim::serf::QueryResponseReceived>(&event)) {
    const auto it = queries_.find(response->query);
    if (it == queries_.end()) return;
    ++it->second.responses;
    it->second.responder.write_line(
        doc::encode(doc::QueryProgress{.event = "response",
                                       .from = response->from,
                                       .data = crypto::to_base64(response->payload)}));
  } else if (const auto* done = std::get_if<swim::serf::QueryDone>(&event)) {
    const auto it = queries_.find(done->query);
    if (it == queries_.end()) return;
    it->second.responder.write_line(doc::encode(doc::QueryProgress{
        .event = "done", .acks = it->second.acks, .responses = it->second.responses}));
    it->second.responder.finish();
    queries_.erase(it);
  }
}

// ---- waiting ----

void ClusterApi::wait(const doc::WaitRequest& request, const Responder& responder) {
  const std::string& kind = request.condition;
  if (!request.peer.empty()) {
    return responder.fail(
        {Errc::kUsage, "wait: --peer does not apply to gossip members", "ginnel wait --help"});
  }
  Condition condition{responder, 0, {}};
  if (kind.starts_with("members=")) {
    const char* const end = kind.data() + kind.size();
    const auto parsed = std::from_chars(kind.data() + kind.find('=') + 1, end, condition.members);
    if (parsed.ec != std::errc() || parsed.ptr != end)
      return responder.fail({Errc::kUsage, kind + ": expected members=N", "ginnel wait --help"});
  } else if (kind != "online") {
    return responder.fail({Errc::kUsage,
                           "wait --for " + kind + ": a gossip agent only supports members=N",
                           "ginnel wait --help"});
  }
  const std::uint64_t id = next_id_++;
  io::EventLoop& loop = host_.loop();
  condition.alarm = loop.add_alarm([this, id] {
    const auto it = conditions_.find(id);
    if (it == conditions_.end()) return;
    const std::size_t alive = host_.agent().swim().alive_count();
    it->second.responder.fail({Errc::kTimeout,
                               "wait: " + std::to_string(alive) + " members are alive, expected " +
                                   std::to_string(it->second.members),
                               "ginnel members"});
    host_.loop().remove(it->second.alarm);
    conditions_.erase(it);
  });
  loop.set(condition.alarm, io::now() + (request.timeout >= 0ns ? *request.timeout : kDefaultWait));
  conditions_.emplace(id, std::move(condition));
  responder.on_cancelled([this, &loop] { loop.post_unbounded([this] { check_conditions(); }); });
  check_conditions();
}

void ClusterApi::check_conditions() {
  if (conditions_.empty()) return;
  const std::size_t alive = host_.agent().swim().alive_count();
  std::erase_if(conditions_, [&](const auto& entry) {
    const Condition& condition = entry.second;
    const bool cancelled = condition.responder.cancelled();
    if (!cancelled && alive < condition.members) return false;
    if (!cancelled) condition.responder.ok(kOk);
    host_.loop().remove(condition.alarm);
    return true;
  });
}

void ClusterApi::handle(const swim::AgentEvent& event) {
  metadata_.handle(event);
  if (const auto* serf_event = std::get_if<swim::serf::SerfEvent>(&event)) {
    return handle_serf(*serf_event);
  }
  if (std::holds_alternative<swim::Event>(event)) check_conditions();
}

}  // namespace ginnel::gossip
