#include "api/memberlist/memberlist_options.h"

#include "api/memberlist/tuning.h"
#include "base/host_port.h"
#include "gossip/advertise_address.h"
#include "io/host.h"
#include "proto/swim/limits.h"

namespace ginnel::gossip {
namespace {

Error option_error(std::string text) { return {Errc::kUsage, std::move(text), ""}; }

Result<swim::Config, Error> parse_preset(const std::string& name) {
  if (name == "lan") return swim::Config::lan();
  if (name == "wan") return swim::Config::wan();
  if (name == "local") return swim::Config::local();
  return Fail(option_error("preset " + name + ": must be lan, wan or local"));
}

Result<std::optional<swim::AppProtocol>, Error> parse_app(const std::string& name) {
  if (name.empty() || name == "ginnel") return std::optional(swim::AppProtocol::kGinnel);
  if (name == "serf") return std::optional(swim::AppProtocol::kSerf);
  if (name == "none") return std::optional(swim::AppProtocol::kNone);
  if (name == "auto") return std::optional<swim::AppProtocol>();
  return Fail(option_error("app " + name + ": must be ginnel, none, serf or auto"));
}

Result<void, Error> set_protocol(const DelegateProtocol& p, const MemberlistOptions& options,
                                 swim::Vsn& vsn) {
  const bool given = p.min != 0 || p.max != 0 || p.current != 0;
  if (given && options.app != "none") {
    return Fail(option_error("delegate_protocol: requires app \"none\""));
  }
  if (p.min > p.current || p.current > p.max) {
    return Fail(option_error("delegate_protocol: current must be between min and max"));
  }
  vsn.d_min = p.min;
  vsn.d_max = p.max;
  vsn.d_cur = p.current;
  return {};
}

Result<void, Error> set_allowed(const std::vector<std::string>& allowed, swim::Config& config) {
  for (const std::string& text : allowed) {
    const auto prefix = Prefix::parse(text);
    if (!prefix)
      return Fail(option_error("allowed " + text + ": must be a CIDR prefix, e.g. 10.0.0.0/8"));
    config.cidrs_allowed.push_back(*prefix);
  }
  return {};
}

}  // namespace

Result<swim::AgentConfig, Error> to_agent_config(const MemberlistOptions& options) {
  swim::AgentConfig out;
  auto preset = parse_preset(options.preset);
  if (!preset) return Fail(preset.error());
  const auto app = parse_app(options.app);
  if (!app) return Fail(app.error());
  out.app = *app;
  out.adopts_on_join = options.app.empty();
  swim::Config& config = out.swim = *std::move(preset);
  config.name = options.name.empty() ? io::host_name() : options.name;
  const bool valid = !config.name.empty() && config.name.size() <= swim::kNameBytesMax &&
                     options.label.size() <= swim::kLabelBytesMax &&
                     options.meta.size() <= swim::kMetaBytesMax;
  if (!valid)
    return Fail(
        option_error("name must be 1 to 256 bytes, label at most 255, metadata at most 512"));
  config.frame = {.label = options.label,
                  .verify_incoming = options.verify_incoming,
                  .verify_outgoing = options.verify_outgoing,
                  .compress = options.compress};
  out.meta = options.meta;
  config.require_node_names = options.require_node_names;
  config.approve_alive = static_cast<bool>(options.delegate.accept_alive);
  config.approve_merge = static_cast<bool>(options.delegate.accept_merge);
  if (auto result = set_protocol(options.delegate_protocol, options, config.vsn); !result) {
    return Fail(result.error());
  }
  if (auto result = set_allowed(options.allowed, config); !result) return Fail(result.error());
  if (auto result = apply(options.tuning, config); !result) return Fail(result.error());
  return out;
}

Result<crypto::AesKey, Error> parse_key(std::span<const std::byte> bytes) {
  auto key = crypto::AesKey::from(bytes);
  if (key) return *std::move(key);
  return Fail(option_error("key must be 16, 24 or 32 bytes"));
}

Result<std::vector<crypto::AesKey>, Error> parse_keys(const std::vector<Data>& keys) {
  std::vector<crypto::AesKey> out;
  for (const Data& bytes : keys) {
    auto key = parse_key(bytes);
    if (!key) return Fail(key.error());
    out.push_back(*std::move(key));
  }
  return out;
}

Result<TransportKind, Error> parse_transport_kind(const std::string& protocol) {
  if (protocol == "udp") return TransportKind::kUdp;
  if (protocol == "tcp") return TransportKind::kTcp;
  return Fail(option_error("protocol " + protocol + ": must be udp or tcp"));
}

Result<Endpoint, Error> parse_endpoint(const std::string& text, std::string_view option,
                                       std::uint16_t default_port) {
  const auto at = HostPort::parse(text);
  const auto address = at ? at->address() : std::nullopt;
  if (address) return Endpoint{*address, at->port.value_or(default_port)};
  return Fail(option_error(std::string(option) + " " + text + ": must be ADDR or ADDR:PORT"));
}

Result<Endpoint, Error> advertise_endpoint(const MemberlistOptions& options, const Endpoint& bind) {
  if (!options.advertise.empty()) return parse_endpoint(options.advertise, "advertise", 0);
  if (!bind.address.is_unspecified()) return Endpoint{bind.address, 0};
  const auto detected = detect_advertise_address(bind.address);
  if (detected) return Endpoint{*detected, 0};
  return Fail(detected.error());
}

}  // namespace ginnel::gossip
