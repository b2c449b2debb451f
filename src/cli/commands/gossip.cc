// gossip: runs a standalone cluster member.

#include <algorithm>
#include <iterator>

#include "base/host_port.h"
#include "cli/as_owner.h"
#include "cli/daemon.h"
#include "cli/tag_args.h"
#include "config/load.h"
#include "daemon/gossip_agent/member.h"
#include "io/host.h"
#include "proto/swim/limits.h"

namespace ginnel::cli {
namespace {

Result<Endpoint, Error> parse_endpoint_flag(const std::string& text, std::string_view flag,
                                            std::uint16_t default_port) {
  const auto at = HostPort::parse(text);
  const auto address = at ? at->address() : std::nullopt;
  if (address) return Endpoint{*address, at->port.value_or(default_port)};
  return Fail(
      usage("gossip", std::string(flag) + " " + text +
                          ": must be ADDR or ADDR:PORT, such as 10.0.0.5 or [fd09::5]:7946"));
}

Result<std::vector<std::string>, Error> parse_seeds(const Arguments& arguments) {
  std::vector<std::string> out;
  for (const std::string& list : arguments.all("--join")) {
    for (std::string& address : split_commas(list)) out.push_back(std::move(address));
  }
  for (const std::string& address : out) {
    if (HostPort::parse(address)) continue;
    return Fail(
        usage("gossip", "--join " + address + ": must be ADDR, ADDR:PORT, NAME or NAME:PORT"));
  }
  if (out.size() <= gossip::SeedJoiner::kAddressesMax) return out;
  return Fail(usage("gossip", "--join: at most 256 addresses"));
}

// Parses the name, label, and tags or metadata.
Result<void, Error> read_member_flags(const Arguments& arguments, gossip::Options& options) {
  options.name = arguments.get("--name", io::host_name());
  if (options.name.empty() || options.name.size() > swim::kNameBytesMax) {
    return Fail(usage("gossip", "--name must be 1 to 256 bytes"));
  }
  options.label = arguments.get("--label");
  if (options.label.size() > swim::kLabelBytesMax) {
    return Fail(usage("gossip", "--label must be at most 255 bytes"));
  }
  const std::vector<std::string> args = arguments.all("--tag");
  auto tags = parse_tag_args(args, "gossip");
  if (!tags) return Fail(tags.error());
  options.tags = *std::move(tags);
  if (arguments.has("--meta")) options.meta = arguments.get("--meta");
  const std::size_t size =
      options.meta ? options.meta->size() : swim::serf::encode_tags(options.tags).size();
  // With --app ginnel, tags that exceed the limit overflow into the shared store.
  const bool shared = arguments.get("--app") == "ginnel" && !options.meta;
  if (size <= swim::kMetaBytesMax || shared) return {};
  return Fail(usage("gossip", std::string(options.meta ? "--meta is" : "the tags total") + " " +
                                  std::to_string(size) + " bytes; the limit is 512"));
}

Result<void, Error> read_mode_flags(const Arguments& arguments, gossip::Options& options) {
  const std::string preset = arguments.get("--preset", "lan");
  if (preset == "wan")
    options.preset = gossip::Preset::kWan;
  else if (preset == "local")
    options.preset = gossip::Preset::kLocal;
  else if (preset != "lan") {
    return Fail(usage("gossip", "--preset " + preset + ": must be lan, wan or local"));
  }
  const std::string app = arguments.get("--app", "auto");
  if (app == "serf")
    options.app = swim::AppProtocol::kSerf;
  else if (app == "none")
    options.app = swim::AppProtocol::kNone;
  else if (app == "ginnel")
    options.app = swim::AppProtocol::kGinnel;
  else if (app != "auto") {
    return Fail(usage("gossip", "--app " + app + ": must be auto, serf, none or ginnel"));
  }
  return {};
}

Result<void, Error> read_addresses(const Arguments& arguments, gossip::Options& options) {
  const auto bind =
      parse_endpoint_flag(arguments.get("--bind", "0.0.0.0"), "--bind", swim::kDefaultPort);
  if (!bind) return Fail(bind.error());
  options.bind = *bind;
  const std::string transport = arguments.get("--transport", "udp");
  if (transport != "udp" && transport != "tcp") {
    return Fail(usage("gossip", "--transport " + transport + ": must be udp or tcp"));
  }
  options.transport =
      transport == "tcp" ? gossip::TransportKind::kTcp : gossip::TransportKind::kUdp;
  if (arguments.has("--advertise")) {
    const auto advertise =
        parse_endpoint_flag(arguments.get("--advertise"), "--advertise", 0);  // 0: bind port
    if (!advertise) return Fail(advertise.error());
    options.advertise = *advertise;
  }
  if (arguments.has("--http")) {
    const auto http = Endpoint::parse(arguments.get("--http"));
    if (!http) return Fail(usage("gossip", "--http must be ADDR:PORT"));
    options.http = *http;
  }
  auto join = parse_seeds(arguments);
  if (!join) return Fail(join.error());
  options.join = *std::move(join);
  options.join_once = arguments.has("--join-once");
  if (options.join_once && options.join.empty())
    return Fail(usage("gossip", "--join-once requires --join"));
  return {};
}

Outcome run_gossip(Context& context, const Arguments& arguments) {
  gossip::Options options;
  options.socket = state_paths(context, arguments).socket;
  options.saves_state = !chosen_directory(context, arguments).empty();
  options.key_file = arguments.get("--key-file");
  options.is_insecure = arguments.has("--insecure");
  options.json = arguments.json;
  options.compress = !arguments.has("--no-compression");
  config::LoadedConfig defaults;
  if (const auto error = config::apply_environment(defaults, context.get_environment)) {
    return Fail(Error{Errc::kConfigValue, *error, "unset GINNEL_LOG"});
  }
  options.log = defaults.config.log;
  for (const auto read : {read_addresses, read_member_flags, read_mode_flags}) {
    if (auto done = read(arguments, options); !done) return Fail(done.error());
  }
  return gossip::run_gossip(std::move(options));
}

}  // namespace

std::vector<Command> gossip_commands() {
  return {
      {.name = "gossip",
       .summary = "Run a standalone member of a memberlist or serf cluster",
       .examples = {"ginnel gossip --bind 10.0.0.5 --join 10.0.0.2 --key-file keys",
                    "ginnel gossip --bind 127.0.0.1:7947 --dir m2 --name m2 --tag role=web",
                    "ginnel gossip --bind 10.0.0.5 --join seed --insecure --json"},
       .groups = {{.title = "Addresses",
                   .flags = {{.name = "--bind",
                              .value = "ADDR[:PORT]",
                              .description = "UDP and TCP listen address",
                              .default_value = "0.0.0.0:7946"},
                             {.name = "--transport",
                              .value = "T",
                              .description = "udp, or tcp for TCP only (on all members)",
                              .default_value = "udp"},
                             {.name = "--advertise",
                              .value = "ADDR[:PORT]",
                              .description = "address advertised to other members",
                              .default_value = "same as --bind"},
                             {.name = "--join",
                              .value = "ADDR,…",
                              .description = "seed members, retried whenever isolated",
                              .repeatable = true},
                             {.name = "--join-once",
                              .description = "exit with 6 if no seed responds at startup"},
                             {.name = "--http",
                              .value = "ADDR:PORT",
                              .description = "serve /members, /meta, /metrics, /events"}}},
                  {.title = "Member",
                   .flags = {{.name = "--name",
                              .value = "N",
                              .description = "unique member name",
                              .default_value = "hostname"},
                             {.name = "--tag",
                              .value = "K=V",
                              .description = "serf-compatible member tag",
                              .repeatable = true},
                             {.name = "--meta",
                              .value = "TEXT",
                              .description = "raw metadata instead of tags"},
                             {.name = "--app",
                              .value = "APP",
                              .description = "auto, serf, none or ginnel",
                              .default_value = "auto"},
                             {.name = "--preset",
                              .value = "P",
                              .description = "timing: lan, wan or local",
                              .default_value = "lan"}}},
                  {.title = "Packets",
                   .flags = {{.name = "--key-file",
                              .value = "FILE",
                              .description = "base64 keyring; the first key is the primary"},
                             {.name = "--insecure",
                              .description = "listen beyond loopback without a key"},
                             {.name = "--label",
                              .value = "L",
                              .description = "only communicate with members that use this label"},
                             {.name = "--no-compression", .description = "disable compression"}}}},
       .exits = {kExitFailed, kExitPermission, kExitUnreachable, kExitInterrupted},
       .run = as_owner<run_gossip>,
       .conflicts = {{"--tag", "--meta"}}}};
}

}  // namespace ginnel::cli
