#include "api/daemon_client/json_codec.h"

#include "base/rfc3339.h"
#include "runtime/local_api/json_util.h"

namespace ginnel::api {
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
  const auto time = parse_rfc3339(string_at(object, key));
  return time ? std::optional(SystemClock::time_point(Nanoseconds(time->ns))) : std::nullopt;
}

PeerState state_at(const json& object) {
  const std::string text = string_at(object, "state");
  for (const PeerState state : {PeerState::kOnline, PeerState::kConnecting}) {
    if (text == peer_state_name(state)) return state;
  }
  return PeerState::kDown;
}

PathKind parse_path_kind(const std::string& text) {
  for (const PathKind kind : {PathKind::kLan, PathKind::kDirect, PathKind::kPunched,
                              PathKind::kDirectTcp, PathKind::kRelayUdp, PathKind::kRelayTcp}) {
    if (text == path_kind_name(kind)) return kind;
  }
  return PathKind::kNone;
}

PathInfo parse_path_info(const json& entry) {
  const json& path = child(entry, "path");
  return {.kind = parse_path_kind(string_at(path, "kind")),
          .via = string_at(path, "via"),
          .endpoint = string_at(path, "endpoint"),
          .reason = string_at(path, "reason"),
          .rtt = duration_at(entry, "rtt"),
          .loss = number_at(entry, "loss"),
          .mtu = static_cast<std::size_t>(count_at(path, "mtu"))};
}

Losses parse_losses(const json& entry) {
  const json& losses = child(entry, "losses");
  return {.messages_not_sent = count_at(losses, "messages_not_sent"),
          .messages_unknown = count_at(losses, "messages_unknown"),
          .kcp_packets = count_at(losses, "lane_packets"),
          .ip_packets = count_at(losses, "ip_packets"),
          .frames = count_at(losses, "frames")};
}

Pacing parse_pacing(std::string_view name) {
  using enum Pacing;
  for (const Pacing pacing : {kProbing, kSaturated, kHubRate}) {
    if (pacing_name(pacing) == name) return pacing;
  }
  return kNone;
}

RepairInfo parse_repair_info(const json& repair) {
  return {.is_on = string_at(repair, "mode") == "on",
          .rate = number_at(repair, "rate").value_or(0) / 8,
          .loss = number_at(repair, "loss").value_or(0),
          .overhead = number_at(repair, "overhead").value_or(0),
          .repaired = count_at(repair, "repaired"),
          .is_recommended = child(repair, "wanted") == true,
          .pacing = parse_pacing(string_at(repair, "paced"))};
}

}  // namespace

std::optional<std::string> serialize_body(const json& body) {
  try {
    return body.dump();
  } catch (const json::type_error&) {
    return std::nullopt;
  }
}

Id id_at(const json& object, const char* key) {
  return Id::parse(string_at(object, key)).value_or(Id());
}

PeerInfo parse_peer_info(const json& entry) {
  PeerInfo out{.id = id_at(entry, "id"),
               .name = string_at(entry, "name"),
               .addresses = strings_at(entry, "addresses"),
               .state = state_at(entry),
               .path = parse_path_info(entry),
               .repair = parse_repair_info(child(entry, "repair")),
               .rx_bytes = count_at(entry, "rx_bytes"),
               .tx_bytes = count_at(entry, "tx_bytes"),
               .last_seen = time_at(entry, "last_seen"),
               .losses = parse_losses(entry)};
  for (const std::string& id : strings_at(entry, "former_ids"))
    out.former_ids.push_back(Id::parse(id).value_or(Id()));
  return out;
}

MemberInfo parse_member_info(const json& entry) {
  MemberInfo out{
      .id = {}, .name = string_at(entry, "name"), .address = string_at(entry, "address")};
  const std::string state = string_at(entry, "state");
  for (const MemberState item : {MemberState::kSuspect, MemberState::kFailed, MemberState::kLeft}) {
    if (state == member_state_name(item)) out.state = item;
  }
  for (const auto& [tag, value] : child(entry, "tags").items()) {
    if (!tag.empty() && value.is_string()) out.tags.emplace(tag, value.get<std::string>());
  }
  out.suspected_by = strings_at(entry, "suspected_by");
  return out;
}

std::optional<MasterInfo> parse_master_info(const json& entry) {
  if (string_at(entry, "state") != "online") return std::nullopt;
  return MasterInfo{id_at(entry, "id"), string_at(entry, "name"),
                    entry.value("fence", std::uint64_t{0}), entry.value("here", false)};
}

HubInfo parse_hub_info(const json& entry) {
  return {.id = id_at(entry, "id"),
          .name = string_at(entry, "name"),
          .state = state_at(entry),
          .endpoint = string_at(entry, "endpoint"),
          .rtt = duration_at(entry, "rtt")};
}

Attempt parse_attempt(const json& entry) {
  return {.local = string_at(entry, "local"),
          .remote = string_at(entry, "remote"),
          .kind = string_at(entry, "kind"),
          .result = string_at(entry, "result"),
          .reason = string_at(entry, "reason"),
          .fix = string_at(entry, "fix"),
          .at = time_at(entry, "at").value_or(SystemClock::time_point())};
}

}  // namespace ginnel::api
