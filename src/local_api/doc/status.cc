#include "local_api/doc/status.h"

#include <algorithm>

#include "base/problems.h"

namespace ginnel::doc {
namespace {

constexpr std::pair<const char*, std::uint64_t Losses::*> kLossCounters[] = {
    {"messages_not_sent", &Losses::messages_not_sent},
    {"messages_unknown", &Losses::messages_unknown},
    {"kcp_packets", &Losses::kcp_packets},
    {"ip_packets", &Losses::ip_packets},
    {"frames", &Losses::frames}};

}  // namespace

bool is_direct(PathKind kind) {
  return kind == PathKind::kLan || kind == PathKind::kDirect || kind == PathKind::kPunched;
}

void describe(Coder& coder, Attempt& it) {
  std::string fix = it.fix.empty() ? command_hint(it.remedy, it.remedy_arguments) : it.fix;
  coder.field("local", or_null(it.local));
  coder.field("remote", it.remote);
  coder.field("kind", it.kind);
  coder.field("result", it.result);
  coder.field("reason", or_null(it.reason));
  coder.field("fix", or_null(fix));
  coder.field("at", it.at);
  if (coder.is_decoding()) it.fix = std::move(fix);
}

void describe(Coder& coder, PeerState& state) {
  describe_enum(coder, state, peer_state_name, PeerState::kDown);
}

void describe(Coder& coder, PathKind& kind) {
  describe_enum(coder, kind, path_kind_name, PathKind::kDirectTcp);
}

void describe(Coder& coder, Pacing& pacing) {
  describe_enum(coder, pacing, pacing_name, Pacing::kHubRate);
}

void describe(Coder& coder, PathInfo& path) {
  std::string no_reason;
  coder.field("kind", path.kind);
  coder.field("via", or_null(path.via));
  coder.field("endpoint", or_null(path.endpoint));
  coder.field("reason", or_null(is_direct(path.kind) ? no_reason : path.reason));
  coder.field("mtu", or_null(path.mtu));
}

void describe(Coder& coder, RepairInfo& repair) {
  std::string mode = repair.is_on ? "on" : "off";
  double bits_per_second = repair.rate * 8;
  coder.field("mode", mode);
  coder.field("wanted", repair.is_recommended);
  coder.field("overhead", repair.overhead);
  coder.field("loss", repair.loss);
  coder.field("repaired", repair.repaired);
  coder.field("rate", bits_per_second);
  coder.field("paced", or_null(repair.pacing));
  if (!coder.is_decoding()) return;
  repair.is_on = mode == "on";
  repair.rate = bits_per_second / 8;
}

void describe(Coder& coder, Losses& losses) {
  for (const auto& [key, counter] : kLossCounters) coder.field(key, losses.*counter);
}

std::map<std::string, std::uint64_t> nonzero_counts(const Losses& losses) {
  std::map<std::string, std::uint64_t> out;
  for (const auto& [key, counter] : kLossCounters) {
    if (losses.*counter > 0) out[key] = losses.*counter;
  }
  return out;
}

bool HubRoles::has_online_hub() const {
  return std::ranges::count(hubs, PeerState::kOnline, &Hub::state) > 0;
}

}  // namespace ginnel::doc
