// init, invite, join, up.
#include <chrono>
#include <filesystem>

#include "base/hub_errors.h"
#include "base/printable.h"
#include "base/problems.h"
#include "cli/admin_call.h"
#include "cli/as_owner.h"
#include "cli/background.h"
#include "cli/commands/backup.h"
#include "cli/input.h"
#include "cli/render/render.h"
#include "cli/render/render_nodes.h"
#include "cli/service.h"
#include "cli/tag_args.h"
#include "config/values.h"
#include "crypto/keys.h"
#include "daemon/routing/stopped_host.h"
#include "daemon/run_daemon.h"
#include "local_api/server/server.h"
#include "setup/keys.h"

namespace ginnel::cli {
namespace {

Result<std::optional<Endpoint>, Error> listen_flag(const Arguments& arguments,
                                                   const std::string& command) {
  if (!arguments.has("--listen")) return std::optional<Endpoint>();
  const std::string text = arguments.get("--listen");
  const auto endpoint = config::parse_listen(text);
  if (endpoint) return endpoint;
  return Fail(usage(command, "--listen " + text + ": must be ADDR:PORT or a port"));
}

// Returns an empty string if the flag is absent.
Result<std::string, Error> public_flag(const Arguments& arguments, const std::string& command) {
  std::vector<config::HubAddress> addresses;
  for (const std::string& text : arguments.all("--public")) {
    const auto parsed = config::parse_public_address(text);
    if (!parsed) {
      return Fail(usage(
          command, "--public " + text + ": must be a publicly reachable ADDR:PORT or NAME:PORT"));
    }
    addresses.push_back(*parsed);
  }
  if (addresses.size() <= config::kPublicAddressesMax)
    return config::format_hub_addresses(addresses);
  return Fail(usage(command, "--public can be given at most " +
                                 std::to_string(config::kPublicAddressesMax) + " times"));
}

Result<std::string, Error> name_flag(const Arguments& arguments, std::string_view flag,
                                     const std::string& command) {
  const std::string name = arguments.get(flag);
  if (name.empty() && !arguments.has(flag)) return name;
  if (config::is_node_name(name)) return name;
  return Fail(usage(command, std::string(flag) + " \"" + name +
                                 "\": must be 1 to 63 characters from a-z, 0-9 and -"));
}

// Checked early, so that a token is not spent on a node whose daemon cannot start.
Result<void, Error> check_socket_path(const Context& context, const Arguments& arguments) {
  return local_api::check_socket_path(state_paths(context, arguments).socket);
}

void print_next_step(Context& context, const Arguments& arguments, std::string_view command) {
  context.err << "Next: ginnel " << (arguments.dir.empty() ? "" : "--dir " + arguments.dir + " ")
              << command << "\n"
              << std::flush;
}

// Scripts capture the Id from stdout; the description for people goes to stderr.
int print_summary(Context& context, const Arguments& arguments, const setup::NodeSummary& summary,
                  std::string_view action, std::string_view next_command) {
  const doc::Object document{{"changed", summary.changed},
                             {"id", summary.id.text()},
                             {"name", summary.name},
                             {"network", summary.network},
                             {"addresses", summary.addresses}};
  print_result(context, arguments, document, summary.id.text() + "\n");
  if (!arguments.json) {
    context.out.flush();
    context.err << action << " " << printable(summary.name) << " (" << summary.addresses.front()
                << ") in network " << printable(summary.network) << ".\n";
    print_next_step(context, arguments, next_command);
  }
  if (summary.setup_hint)
    context.err << "ginnel: " << arguments.command << ": "
                << with_command_hint(summary.setup_hint->text, summary.setup_hint->remedy) << "\n";
  return 0;
}

Outcome init_first_hub(Context& context, const Arguments& arguments, Bytes file) {
  const auto created = setup::init_first_hub(state_paths(context, arguments), as_string_view(file));
  crypto::wipe(file);
  if (!created) return Fail(created.error());
  print_note(context, arguments,
             "delete every copy of " + arguments.get("--from") +
                 ": it contains this hub's private keys, and must not be used again");
  return print_summary(context, arguments, *created, "Initialized node", "up");
}

Outcome restore(Context& context, const Arguments& arguments) {
  auto bytes = read_node_file(arguments.get("--from"));
  if (!bytes) return Fail(bytes.error());
  if (setup::is_first_hub_file(as_string_view(*bytes)))
    return init_first_hub(context, arguments, *bytes);
  const auto created = setup::restore_node(state_paths(context, arguments), as_string_view(*bytes));
  if (created)
    note_exported_store(context, arguments, as_string_view(*bytes), arguments.get("--from"));
  crypto::wipe(*bytes);
  if (!created) return Fail(created.error());
  if (created->id.is_hub()) note_suspended_tokens(context, arguments);
  return print_summary(context, arguments, *created, "Restored node", "up");
}

Outcome run_init(Context& context, const Arguments& arguments) {
  if (auto fits = check_socket_path(context, arguments); !fits) return Fail(fits.error());
  if (arguments.has("--from")) return restore(context, arguments);
  const auto name = name_flag(arguments, "--name", "init");
  const auto network = name_flag(arguments, "--network", "init");
  const auto listen = listen_flag(arguments, "init");
  const auto public_address = public_flag(arguments, "init");
  const auto hub_name = name_flag(arguments, "--hub-name", "init");
  for (const auto* text : {&name, &network, &hub_name, &public_address})
    if (!*text) return Fail(text->error());
  if (!listen) return Fail(listen.error());
  setup::InitOptions options{state_paths(context, arguments),
                             arguments.has("--hub"),
                             *network,
                             *name,
                             *listen,
                             *public_address,
                             std::nullopt,
                             arguments.get("--first-hub"),
                             hub_name->empty() ? "hub" : *hub_name};
  if (arguments.has("--first-hub") && (options.first_hub_file.empty() || public_address->empty()))
    return Fail(usage("init", "--first-hub requires a file, and the hub's address in --public"));
  if (arguments.has("--hub-name") && !arguments.has("--first-hub"))
    return Fail(usage("init", "--hub-name requires --first-hub"));
  if (arguments.has("--cidr")) {
    options.cidr = Prefix::parse(arguments.get("--cidr"));
    const auto& cidr = options.cidr;
    if (!cidr || !cidr->address.is_v4() || cidr->length < 96 + 8 || cidr->length > 96 + 30)
      return Fail(usage("init", "--cidr must be an IPv4 range from /8 to /30"));
  }
  const auto created = setup::init_node(options);
  if (!created) return Fail(created.error());
  if (arguments.has("--first-hub"))
    print_note(context, arguments,
               "move " + arguments.get("--first-hub") +
                   " to the hub, and run `ginnel init --from FILE` and `ginnel up` there");
  if (!name->empty() && *name != created->name) {
    context.err << "ginnel: init: this node already exists and keeps the name " << created->name
                << "\n";
  }
  return print_summary(context, arguments, *created, "Initialized node", "up");
}

Outcome cancel_invite(Context& context, const Arguments& arguments) {
  for (const auto& [flag, values] : arguments.flags) {
    if (flag != "--cancel" && flag != "--revoke-nodes" && flag != "--yes")
      return Fail(usage("invite", "--cancel cannot be combined with " + flag));
  }
  const doc::CancelInviteRequest request{.id = arguments.get("--cancel"),
                                         .revoke_nodes = arguments.has("--revoke-nodes")};
  const auto render = [](const doc::CancelledInvite& invite) {
    return "cancelled " + invite.id + "\n" + names_line(invite.revoked, "revoked its nodes");
  };
  AdminClient admin(context, arguments);
  if (request.revoke_nodes) {
    if (auto plan = review_revocation(context, arguments, admin, {.token = request.id}); !plan)
      return Fail(plan.error());
  }
  return show_response<doc::CancelledInvite>(context, arguments,
                                             admin.post("/v1/invite/cancel", request), render);
}

Outcome run_invite(Context& context, const Arguments& arguments) {
  if (arguments.has("--yes") && !arguments.has("--revoke-nodes"))
    return Fail(usage("invite", "--yes requires --revoke-nodes"));
  if (arguments.has("--list"))
    return show<doc::Invites>(context, arguments, {"GET", "/v1/invites"}, render_invites);
  if (arguments.has("--cancel")) return cancel_invite(context, arguments);
  if (arguments.has("--revoke-nodes"))
    return Fail(usage("invite", "--revoke-nodes requires --cancel"));
  const auto ttl = duration_flag(arguments, "--ttl");
  const auto uses = integer_flag(arguments, "--uses", {1, 100'000});
  if (!ttl) return Fail(ttl.error());
  if (!uses) return Fail(uses.error());
  const auto tags = parse_tag_args(arguments.all("--tag"), "invite");
  if (!tags) return Fail(tags.error());
  if (ttl->value_or(1s) < 1s) return Fail(usage("invite", "--ttl must be at least 1s"));
  const auto tenure = tenure_flags(arguments);
  if (!tenure) return Fail(tenure.error());
  doc::InviteRequest request{.hub = arguments.has("--hub"),
                             .uses = static_cast<std::uint32_t>(uses->value_or(1)),
                             .tags = *tags,
                             .name = arguments.get("--name"),
                             .address = arguments.get("--address"),
                             .ephemeral = arguments.has("--ephemeral"),
                             .replace = arguments.get("--replace"),
                             .tenure = *tenure};
  if (*ttl) request.ttl = **ttl;
  make_output_private(context);
  const auto created = print_response<doc::NewToken>(
      context, arguments, AdminClient(context, arguments).post("/v1/invite", request),
      [](const auto& shown) { return shown.token + "\n"; });
  if (!created) return Fail(created.error());
  for (const std::string& warning : created->warnings) print_note(context, arguments, warning);
  return 0;
}

constexpr std::size_t kTokenFileMax = 64 * 1024;

// The error for an empty token file, which is what a failed `ginnel invite > FILE` leaves behind.
Error empty_token_error(const std::string& file) {
  const std::string source = file.empty()  ? "GINNEL_TOKEN"
                             : file == "-" ? "standard input"
                                           : "the token file " + file;
  return {Errc::kTokenMalformed, "join: " + source + " is empty",
          "`ginnel invite` probably failed; run it again and check its output"};
}

std::string token_variable(const Context& context) { return context.variable("GINNEL_TOKEN"); }

Result<std::string, Error> read_token(const Context& context, const Arguments& arguments) {
  const std::string file = arguments.get("--token-file");
  Result<std::string, Error> text = token_variable(context);
  if (file.empty() && text->empty()) {
    return Fail(usage(arguments.command,
                      "missing token: use --token-file FILE (- for stdin) or set GINNEL_TOKEN"));
  }
  if (!file.empty()) text = read_input(context, file, kTokenFileMax);
  if (!text && file != "-") {
    return Fail(Error{text.error().code, "join: token file " + text.error().text,
                      "create one: ginnel invite > " + file});
  }
  if (text && text->find_first_not_of(" \r\n\t") == std::string::npos)
    return Fail(empty_token_error(file));
  return text;
}

// Unlike connect(), never falls back to the system daemon, which is a different node.
Result<local_api::Client, Error> connect_to_own_node(const store::StatePaths& paths) {
  auto client = local_api::Client::connect(paths.socket);
  if (!client || daemon_kind(*client) == DaemonKind::kNode) return client;
  return Fail(Error{Errc::kAlreadyRunning, "a gossip agent is using this directory", ""});
}

// `join` on a running member succeeds unless its hubs permanently reject it. A daemon that has just
// started needs this long to find out.
constexpr Nanoseconds kMembershipCheckTimeout = 3s;
Result<void, Error> check_membership(const setup::JoinOptions& options) {
  auto daemon = connect_to_own_node(options.paths);
  if (!daemon) return Fail(daemon.error());
  const Nanoseconds timeout = std::min(options.timeout, kMembershipCheckTimeout);
  const auto online = daemon->call(wait_query({.condition = "online", .timeout = timeout}));
  if (online) return {};
  const Errc code = online.error().code;
  if (code == Errc::kRevoked || code == Errc::kCertificate || code == Errc::kDuplicateIdentity) {
    Error error{code, "join: " + online.error().text, make_hub_error(code, "")};
    if (options.hub) adapt_remedy_for_hub(error);
    return Fail(std::move(error));
  }
  options.on_progress("this node is a member, but " + online.error().text +
                      "; if the hub has moved, run `ginnel hub moved HOST`");
  return {};
}

// Other tools accept `join TOKEN` or `join FILE`, so give a specific hint.
Error positional_token_error(const std::string& arg) {
  std::error_code ignored;
  if (std::filesystem::exists(arg, ignored)) {
    return {Errc::kUsage, "join: the token file must be passed with --token-file",
            "ginnel join --token-file " + arg};
  }
  return {Errc::kUsage,
          "join: tokens cannot be passed as arguments, which are visible to all local users",
          "save it to a file: ginnel join --token-file FILE"};
}

// Parses the flags that `join` and `up` share.
Result<setup::JoinOptions, Error> join_options(Context& context, const Arguments& arguments) {
  const std::string& command = arguments.command;
  if (auto fits = check_socket_path(context, arguments); !fits) return Fail(fits.error());
  const auto name = name_flag(arguments, "--name", command);
  const auto listen = listen_flag(arguments, command);
  const auto public_address = public_flag(arguments, command);
  const auto timeout = duration_flag(arguments, "--timeout");
  if (!name) return Fail(name.error());
  if (!timeout) return Fail(timeout.error());
  if (arguments.has("--public") && !arguments.has("--hub"))
    return Fail(usage(command, "--public requires --hub"));
  if (!listen) return Fail(listen.error());
  if (!public_address) return Fail(public_address.error());
  const auto via = setup::parse_via(arguments.all("--via"), "--via");
  if (!via) return Fail(usage(command, via.error().text));
  const auto paths = state_paths(context, arguments);
  const auto on_note = [&context, &arguments](const std::string& text) {
    print_note(context, arguments, text);
  };
  return setup::JoinOptions{.paths = paths,
                            .token = read_token(context, arguments),
                            .name = *name,
                            .no_tun = arguments.has("--no-tun"),
                            .timeout = timeout->value_or(15s),
                            .hub = arguments.has("--hub"),
                            .listen = *listen,
                            .public_address = *public_address,
                            .new_identity = arguments.has("--new-identity"),
                            .running = connect_to_own_node(paths).has_value(),
                            .on_progress = on_note,
                            .via = *via};
}

void warn_if_named_differently(Context& context, const Arguments& arguments,
                               const std::string& name) {
  if (!arguments.has("--name") || arguments.get("--name") == name) return;
  context.err << "ginnel: " << arguments.command << ": this node is named " << name << ", not "
              << arguments.get("--name")
              << ": the name was set by the token or an earlier enrollment\n";
}

Outcome run_join(Context& context, const Arguments& arguments) {
  if (!arguments.positional.empty()) return Fail(positional_token_error(arguments.positional[0]));
  const auto options = join_options(context, arguments);
  if (!options) return Fail(options.error());
  if (options->new_identity && options->running) {
    return Fail(Error{Errc::kAlreadyRunning,
                      "join --new-identity: the node is still running with its old identity",
                      "ginnel down, then retry"});
  }
  const auto joined = daemon::join_protected(*options, context.get_environment);
  if (!joined) return Fail(joined.error());
  if (options->running) {
    if (auto accepted = check_membership(*options); !accepted) return Fail(accepted.error());
  }
  warn_if_named_differently(context, arguments, joined->name);
  return print_summary(context, arguments, *joined, "Joined as",
                       options->running ? "status" : "up");
}

// Includes the health warnings, because the user may never run `status`.
void print_running(Context& context, const Arguments& arguments, bool started) {
  if (arguments.json) return;
  auto status = fetch<doc::Status>(context, arguments, {"GET", "/v1/status?limit=1"},
                                   doc::Strings::kPrintable);
  if (!status) return;
  // Omit hub connection errors, because the hubs have not had time to respond yet.
  std::erase_if(status->health, [](const doc::Problem& problem) {
    return problem.code == Errc::kHubUnreachable || problem.code == Errc::kHandshake;
  });
  const doc::Self& self = status->self;
  context.err << "Node " << self.name;
  if (!self.addresses.empty()) context.err << " (" << self.addresses.front() << ")";
  context.err << (started ? " is" : " is already") << " running in network " << status->network
              << ".\n"
              << render_health(status->health, {});
  const bool is_lone_hub =
      status->peers.empty() && std::ranges::count(status->hubs, self.id, &doc::Hub::id) > 0;
  const bool can_invite = setup::held_keys(state_paths(context, arguments)).admin;
  print_next_step(context, arguments, is_lone_hub && can_invite ? "invite" : "status");
}

// Waits briefly, so that `ping bob` works immediately after `up`.
void wait_until_usable(const Context& context, const Arguments& arguments) {
  // A new node denies all traffic until it has the access rules.
  constexpr std::chrono::seconds kRulesTimeout{10};
  constexpr Nanoseconds kNamesTimeout = 2s;
  auto client = local_api::Client::connect(control_socket_path(context, arguments));
  if (!client) return;
  client->set_timeout(kRulesTimeout + 1s);
  (void)client->call(wait_query({.condition = "rules", .timeout = kRulesTimeout}));
  client->set_timeout(std::chrono::seconds(3));
  (void)client->call(wait_query({.condition = "names", .timeout = kNamesTimeout}));
}

// GINNEL_TOKEN may be meant for another program, so only a node without an identity uses it.
bool wants_join(const Context& context, const Arguments& arguments) {
  const bool has_join_flag = arguments.flags.size() > arguments.flags.count("--foreground");
  return has_join_flag || (!token_variable(context).empty() &&
                           !setup::has_identity(state_paths(context, arguments)));
}

// Returns true if the enrollment or the configuration changed. An ephemeral node has nowhere to
// store an enrollment, so that is left to the daemon, through `start`.
Result<bool, Error> join_if_needed(Context& context, const Arguments& arguments,
                                   daemon::DaemonOptions& start) {
  if (!wants_join(context, arguments)) return false;
  auto options = join_options(context, arguments);
  if (!options) return Fail(options.error());
  if (!setup::has_identity(options->paths)) {
    // A node that runs without a stored identity is ephemeral too.
    if (options->token ? setup::is_ephemeral_token(*options->token) : options->running) {
      start.ephemeral = *std::move(options);
      return false;
    }
  }
  options->only_if_needed = true;
  const auto joined = daemon::join_protected(*options, context.get_environment);
  if (!joined) return Fail(joined.error());
  warn_if_named_differently(context, arguments, joined->name);
  if (joined->setup_hint)
    context.err << "ginnel: up: "
                << with_command_hint(joined->setup_hint->text, joined->setup_hint->remedy) << "\n";
  return joined->changed;
}

// Returns false if the node was already running.
Result<bool, Error> start_daemon(const Context& context, const daemon::DaemonOptions& options) {
  const auto unit = options.ephemeral ? std::nullopt : managing_unit(context, options.paths);
  // Another daemon holds the lock without serving the socket while it starts or stops.
  constexpr auto kTransitionTimeout = 10s;
  return retry_while(Errc::kAlreadyRunning, kTransitionTimeout, [&]() -> Result<bool, Error> {
    if (auto daemon = connect_to_own_node(options.paths)) {
      // One that is stopping still has its socket.
      const auto kind = daemon->call({"GET", "/v1/kind"});
      if (kind || kind.error().code != Errc::kNotRunning) return false;
      return Fail(Error{Errc::kAlreadyRunning, "the daemon is still stopping", "ginnel up"});
    }
    const auto started = unit ? control_unit("start", *unit) : run_in_background(options);
    if (!started) return Fail(started.error());
    return true;
  });
}

Outcome protect_host(Context& context, const Arguments& arguments) {
  const auto paths = state_paths(context, arguments);
  const auto blocked = daemon::protect_host(paths, context.get_environment);
  if (!blocked) return Fail(blocked.error());
  if (*blocked && !arguments.json)
    context.err << "the node's traffic is kept off the LAN until it starts"
                << daemon::blocked_note(paths.state) << "\n";
  print_changed(context, arguments, *blocked);
  return 0;
}

Outcome run_up(Context& context, const Arguments& arguments) {
  if (arguments.has("--block-only")) return protect_host(context, arguments);
  daemon::DaemonOptions options{state_paths(context, arguments),
                                [&] { print_changed(context, arguments, true); }};
  const auto joined = join_if_needed(context, arguments, options);
  if (!joined) return Fail(joined.error());
  if (arguments.has("--foreground")) {
    const auto done = daemon::run_daemon(options);
    if (!done) return Fail(done.error());
    return 0;
  }
  const auto started = start_daemon(context, options);
  if (!started) return Fail(started.error());
  wait_until_usable(context, arguments);
  print_running(context, arguments, *started);
  print_changed(context, arguments, *joined || *started);
  return 0;
}

}  // namespace

std::vector<Command> setup_commands() {
  const Flag name = {
      .name = "--name", .value = "N", .description = "node name", .default_value = "hostname"};
  const Flag listen = {.name = "--listen",
                       .value = "[ADDR:]PORT",
                       .description = "address to listen on",
                       .default_value = "on a hub, the port of --public"};
  const Flag public_address = {.name = "--public",
                               .value = "HOST:PORT",
                               .description = "public IP address or DNS name of this hub",
                               .repeatable = true};
  const Flag no_tun = {.name = "--no-tun",
                       .description = "run without TUN; sets tun.enable = \"no\""};
  const FlagGroup token = {
      .title = "Token",
      .flags = {{.name = "--token-file",
                 .value = "FILE",
                 .description = "file containing the token, or - for stdin",
                 .env_var = "GINNEL_TOKEN"},
                {.name = "--via",
                 .value = "HOST:PORT",
                 .description = "also try this hub, which the token need not list",
                 .repeatable = true},
                {.name = "--timeout",
                 .value = "S",
                 .description = "give up joining after S seconds",
                 .default_value = "15"}}};
  const FlagGroup hub = {
      .title = "Hub",
      .flags = {{.name = "--hub", .description = "join as a hub"}, listen, public_address}};
  return {
      {.name = "init",
       .summary = "Create a network and its first hub",
       .examples = {"ginnel init --hub --name hub-a --public 203.0.113.9:7700",
                    "ginnel init --first-hub hub.node --public 203.0.113.9:7700",
                    "ginnel init --from alice.node"},
       .groups =
           {{.title = "Identity",
             .flags = {name,
                       listen,
                       {.name = "--from",
                        .value = "FILE",
                        .description = "take the node from --first-hub or `ginnel hub backup`"}}},
            {.title = "Network",
             .flags =
                 {{.name = "--hub",
                   .description = "create a network with this node as its first hub"},
                  {.name = "--first-hub",
                   .value = "FILE",
                   .description =
                       "keep the network's keys on this peer, and write the first hub to FILE"},
                  {.name = "--hub-name",
                   .value = "NAME",
                   .description = "name of that hub",
                   .default_value = "hub"},
                  {.name = "--network",
                   .value = "NAME",
                   .description = "network name",
                   .default_value = "generated"},
                  {.name = "--cidr",
                   .value = "CIDR",
                   .description = "overlay IPv4 range",
                   .default_value = "a free 10.X.0.0/16"},
                  public_address}}},
       .exits = {kExitFailed, kExitPermission, kExitConfig},
       .run = as_owner<run_init>,
       .conflicts = {{"--hub", "--first-hub"}},
       .standalone = {"--from"}},
      {.name = "invite",
       .summary = "Create a join token (admin)",
       .examples = {"ginnel invite > token", "ginnel invite --uses 20 --ttl 1d",
                    "ginnel invite --list"},
       .groups =
           {{.title = "Token",
             .flags = {{.name = "--hub", .description = "invite a hub; requires --name"},
                       {.name = "--ttl",
                        .value = "TIME",
                        .description = "token lifetime",
                        .default_value = "1h"},
                       {.name = "--uses",
                        .value = "N",
                        .description = "number of nodes that can use it",
                        .default_value = "1"},
                       {.name = "--name", .value = "NAME", .description = "name for the new node"},
                       {.name = "--address",
                        .value = "IP",
                        .description = "overlay IPv4 address for the new node"},
                       {.name = "--ephemeral",
                        .description =
                            "the nodes store nothing, and vanish a minute after going offline"},
                       {.name = "--replace",
                        .value = "NODE",
                        .description = "the new node takes over NODE's name, addresses and tags; "
                                       "export its WireGuard clients again"},
                       {.name = "--tag",
                        .value = "K=V",
                        .description = "ACL tag for the new nodes",
                        .repeatable = true},
                       kOwnerFlag,
                       kUntilFlag}},
            {.title = "Existing tokens",
             .flags = {{.name = "--list",
                        .description = "list the open tokens, and the last 200 others"},
                       {.name = "--cancel",
                        .value = "ID",
                        .description = "cancel a token; enrolled nodes are not affected"},
                       {.name = "--revoke-nodes",
                        .description = "with --cancel, also revoke every node that it enrolled"},
                       {.name = "--yes", .description = "even if other nodes depend on them"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitUnreachable},
       .run = run_invite,
       .lost_output_hint = "the token was not delivered and is void; run `ginnel invite` again",
       .standalone = {"--list"}},
      {.name = "join",
       .summary = "Join a network with a token",
       .examples = {"ginnel join --token-file token --name alice",
                    "ssh hub ginnel invite | ginnel join --token-file -"},
       .groups = {token,
                  {.title = "Identity",
                   .flags = {name,
                             {.name = "--new-identity",
                              .description =
                                  "join with a new Id, after cloning a disk or being revoked"},
                             no_tun}},
                  hub},
       .exits = {kExitFailed, kExitPermission, kExitUnreachable, kExitConfig},
       .args_limit = 1,
       .run = as_owner<run_join>},
      {.name = "up",
       .summary = "Start the node, joining first if necessary",
       .examples = {"ginnel up", "ginnel up --token-file token", "ginnel up --foreground"},
       .groups = {{.title = "Run",
                   .flags = {{.name = "--foreground",
                              .description = "run in the foreground and log to stderr"},
                             {.name = "--block-only",
                              .description =
                                  "only keep the tunnel's traffic off the LAN, as during boot"}}},
                  token,
                  {.title = "Identity", .flags = {name, no_tun}},
                  hub},
       .exits = {kExitFailed, kExitPermission, kExitUnreachable, kExitConfig},
       .run = as_owner<run_up>,
       .notes = "Succeeds if the node is already running, except with --foreground. The token is "
                "redeemed only if the node has no identity or its certificate has expired. "
                "If a systemd unit is installed for this node, root starts the unit, which "
                "does not inherit environment variables such as HTTPS_PROXY."},
  };
}

}  // namespace ginnel::cli
