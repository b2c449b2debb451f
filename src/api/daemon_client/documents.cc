#include "api/daemon_client/documents.h"

#include "base/rfc3339.h"
#include "runtime/control/document.h"

namespace ginnel::runtime {
namespace {

using nlohmann::json;
using SystemClock = std::chrono::system_clock;

std::uint64_t count_at(const json& object, const char* key) {
  const json& value = child(object, key);
  return value.is_number_unsigned() ? value.get<std::uint64_t>() : 0;
}

std::optional<std::chrono::nanoseconds> duration_at(const json& object, const char* key) {
  if (!number_at(object, key)) return std::nullopt;
  return seconds_at(object, key, 0ns);
}

std::optional<SystemClock::time_point> time_at(const json& object, const char* key) {
  const auto time = parse_rfc3339(text_at(object, key));
  return time ? std::optional(SystemClock::time_point(Nanoseconds(time->ns))) : std::nullopt;
}

PeerState state_at(const json& object) {
  const std::string text = text_at(object, "state");
  for (const PeerState state : {PeerState::kOnline, PeerState::kConnecting}) {
    if (text == peer_state_name(state)) return state;
  }
  return PeerState::kDown;
}

PathKind path_kind_of(const std::string& text) {
  for (const PathKind kind : {PathKind::kLan, PathKind::kDirect, PathKind::kPunched,
                              PathKind::kDirectTcp, PathKind::kRelayUdp, PathKind::kRelayTcp}) {
    if (text == path_kind_name(kind)) return kind;
  }
  return PathKind::kNone;
}

PathInfo path_of(const json& row) {
  const json& path = child(row, "path");
  return {.kind = path_kind_of(text_at(path, "kind")),
          .via = text_at(path, "via"),
          .endpoint = text_at(path, "endpoint"),
          .reason = text_at(path, "reason"),
          .rtt = duration_at(row, "rtt"),
          .loss = number_at(row, "loss"),
          .mtu = static_cast<std::size_t>(count_at(path, "mtu"))};
}

Losses losses_of(const json& row) {
  const json& losses = child(row, "losses");
  return {.messages_not_sent = count_at(losses, "messages_not_sent"),
          .messages_unknown = count_at(losses, "messages_unknown"),
          .lane_packets = count_at(losses, "lane_packets"),
          .ip_packets = count_at(losses, "ip_packets"),
          .frames = count_at(losses, "frames")};
}

Pacing pacing_of(std::string_view word) {
  using enum Pacing;
  for (const Pacing pacing : {kTrial, kFull, kPauses, kAnswers, kHubRate}) {
    if (pacing_name(pacing) == word) return pacing;
  }
  return kNone;
}

RepairInfo repair_of(const json& repair) {
  return {.is_on = text_at(repair, "mode") == "on",
          .rate = number_at(repair, "rate").value_or(0) / 8,
          .loss = number_at(repair, "loss").value_or(0),
          .overhead = number_at(repair, "overhead").value_or(0),
          .repaired = count_at(repair, "repaired"),
          .is_wanted = child(repair, "wanted") == true,
          .pacing = pacing_of(text_at(repair, "paced"))};
}

}  // namespace

std::optional<std::string> document_of(const json& body) {
  try {
    return body.dump();
  } catch (const json::type_error&) {
    return std::nullopt;
  }
}

Error not_text() { return {Errc::kUsage, "the name of the peer or channel is no UTF-8", ""}; }

double seconds_of(Nanoseconds time) { return std::chrono::duration<double>(time).count(); }

Id id_at(const json& object, const char* key) {
  return Id::parse(text_at(object, key)).value_or(Id());
}

PeerInfo peer_of(const json& row) {
  PeerInfo out{.id = id_at(row, "id"),
               .name = text_at(row, "name"),
               .addresses = texts_at(row, "addresses"),
               .state = state_at(row),
               .path = path_of(row),
               .repair = repair_of(child(row, "repair")),
               .rx_bytes = count_at(row, "rx_bytes"),
               .tx_bytes = count_at(row, "tx_bytes"),
               .last_seen = time_at(row, "last_seen"),
               .losses = losses_of(row)};
  return out;
}

MemberInfo member_of(const json& row) {
  MemberInfo out{.id = {}, .name = text_at(row, "name"), .address = text_at(row, "address")};
  const std::string state = text_at(row, "state");
  for (const MemberState one : {MemberState::kSuspect, MemberState::kFailed, MemberState::kLeft}) {
    if (state == member_state_name(one)) out.state = one;
  }
  for (const auto& [tag, value] : child(row, "tags").items()) {
    if (!tag.empty() && value.is_string()) out.tags.emplace(tag, value.get<std::string>());
  }
  out.suspected_by = texts_at(row, "suspected_by");
  return out;
}

std::optional<MasterInfo> master_of(const json& row) {
  if (text_at(row, "state") != "online") return std::nullopt;
  return MasterInfo{id_at(row, "id"), text_at(row, "name"), row.value("fence", std::uint64_t{0}),
                    row.value("here", false)};
}

HubInfo hub_of(const json& row) {
  return {.id = id_at(row, "id"),
          .name = text_at(row, "name"),
          .state = state_at(row),
          .endpoint = text_at(row, "endpoint"),
          .rtt = duration_at(row, "rtt")};
}

Attempt attempt_of(const json& row) {
  return {.local = text_at(row, "local"),
          .remote = text_at(row, "remote"),
          .kind = text_at(row, "kind"),
          .result = text_at(row, "result"),
          .reason = text_at(row, "reason"),
          .fix = text_at(row, "fix"),
          .at = time_at(row, "at").value_or(SystemClock::time_point())};
}

Message message_of(const json& line, std::string channel) {
  const json& from = child(line, "from");
  return Message::owning(id_at(from, "id"), text_at(from, "name"), std::move(channel),
                         data_of(line).value_or(ByteVector()));
}

}  // namespace ginnel::runtime
