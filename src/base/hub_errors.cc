#include "base/hub_errors.h"

#include <array>
#include <cmath>
#include <cstdio>

#include "base/problem_ids.h"
#include "base/rfc3339.h"

namespace ginnel {
namespace {

constexpr std::string_view kHubPlaceholder = "the hub";
constexpr std::string_view kSkewPlaceholder = "out of sync with";

constexpr std::array kHubErrors = {
    HubErrorInfo{Errc::kHubUnreachable, "the hub is not responding: it is down or UDP is blocked",
                 "check that the hub is running and that firewalls allow UDP to and from it"},
    HubErrorInfo{Errc::kHubName, "cannot resolve the hub: unknown host name or DNS failure",
                 "correct network.hubs in ginnel.toml, or fix DNS on this host"},
    HubErrorInfo{
        Errc::kClock,
        "the local clock is out of sync with the hub: certificates appear expired or not yet valid",
        "synchronize the incorrect clock (timedatectl set-ntp true)"},
    HubErrorInfo{Errc::kHandshake, "the hub is reachable but does not respond to handshakes", "",
                 hints::kRetryOrRejoin},
    HubErrorInfo{Errc::kCertificate,
                 "the hub rejected this node's certificate as expired or superseded", "",
                 hints::kReadmitOrRejoin},
    HubErrorInfo{Errc::kRevoked, "the hub rejected this node because it has been revoked", "",
                 hints::kEnrollAsNewNode},
    HubErrorInfo{Errc::kDuplicateIdentity,
                 "another machine is already registered with the hub under this node's identity",
                 "", hints::kReenrollClone},
    HubErrorInfo{Errc::kDenied, "the hub does not have this node on its allowlist", "",
                 hints::kAllowOnHub},
    HubErrorInfo{
        Errc::kNameClash,
        "the hub rejected this node because its name or overlay address is in use by another node",
        "rename this node, or revoke the other one if it is no longer used"},
    HubErrorInfo{
        Errc::kWrongNetwork, "the hub belongs to another network",
        "correct network.hubs in ginnel.toml, or join that network with one of its tokens"},
    HubErrorInfo{Errc::kVersion, "the hub and this node have no protocol version in common",
                 "upgrade the one with the older release; it need not join again"},
};

std::string replace_first(std::string_view text, std::string_view pattern,
                          std::string_view replacement) {
  std::string out(text);
  if (const auto at = out.find(pattern); at != std::string::npos)
    out.replace(at, pattern.size(), replacement);
  return out;
}

std::string format_skew(Nanoseconds span) {
  const double seconds = std::chrono::duration<double>(span).count();
  const bool days = seconds >= 2 * 86400.0;
  const double number = seconds < 120 ? seconds : days ? seconds / 86400 : seconds / 60;
  char out[40];
  std::snprintf(out, sizeof out, "%.0f %s", number, seconds < 120 ? "s" : days ? "days" : "min");
  return out;
}

}  // namespace

std::span<const HubErrorInfo> hub_errors() { return kHubErrors; }

const HubErrorInfo* find_hub_error(Errc code) {
  for (const HubErrorInfo& info : kHubErrors) {
    if (info.code == code) return &info;
  }
  return nullptr;
}

Error make_hub_error(Errc code, std::string_view hub) {
  const HubErrorInfo* info = find_hub_error(code);
  if (!info) return {code, std::string(code_name(code)), ""};
  std::string message(info->message);
  if (!hub.empty()) message = replace_first(message, kHubPlaceholder, "hub " + std::string(hub));
  Error out{code, std::move(message), std::string(info->hint)};
  out.remedy = info->remedy;
  return out;
}

Error make_no_witness_error() {
  return {Errc::kNoQuorum,
          "two hubs without a witness cannot fail over: the second cannot distinguish a failure of "
          "the first from a partition, so no Master is elected",
          hints::kAddWitness};
}

Error make_clock_error(const ClockSkew& skew) {
  Error out = make_hub_error(Errc::kClock, skew.hub);
  const bool behind = skew.hub_ahead > Nanoseconds{0};
  const std::string offset = format_skew(std::chrono::abs(skew.hub_ahead));
  if (skew.hub_is_wrong) {
    out.text = "the clock of hub " + std::string(skew.hub) + " is " + offset +
               (behind ? " ahead of" : " behind") +
               " the local clock: the hub cannot validate certificates";
    out.hint = "synchronize the hub's clock (timedatectl set-ntp true)";
  } else {
    out.text =
        replace_first(out.text, kSkewPlaceholder, offset + (behind ? " behind" : " ahead of"));
  }
  out.text += "; it is " + rfc3339(skew.local_time) + " here, and " +
              rfc3339(skew.local_time + skew.hub_ahead) + " at the hub";
  return out;
}

}  // namespace ginnel
