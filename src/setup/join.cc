// `ginnel join`: redeems a token for a certificate. Also implements forgetting a network.
#include <algorithm>

#include "base/hub_errors.h"
#include "base/problem_ids.h"
#include "config/config_file.h"
#include "config/edit.h"
#include "config/values.h"
#include "crypto/sign.h"
#include "io/clock.h"
#include "io/file.h"
#include "io/host.h"
#include "runtime/engine/hub_sources.h"
#include "runtime/engine/startup_state.h"
#include "setup/firewall_default.h"
#include "setup/join_attempt.h"
#include "setup/keys.h"
#include "setup/redeem.h"
#include "store/ephemeral_lock.h"

namespace ginnel::setup {
namespace {

using store::Identity;
using store::StatePaths;

Error token_error(wire::TokenError error) {
  switch (error) {
    case wire::TokenError::kMalformed: break;
    case wire::TokenError::kVersion:
      return {Errc::kVersion, "join: the token was created by an incompatible version",
              "run the same version of ginnel here and where the token is created"};
    case wire::TokenError::kChecksum:
      return {Errc::kTokenMalformed,
              "join: the token is truncated, mistyped or followed by other text",
              hints::kRecreateToken};
  }
  return {Errc::kTokenMalformed, "join: malformed token", hints::kRecreateToken};
}

Result<wire::Token, Error> read_token(const JoinOptions& options) {
  if (!options.token) return Fail(options.token.error());
  auto token = wire::parse_token(*options.token);
  if (!token) return Fail(token_error(token.error()));
  return std::move(*token);
}

Result<void, Error> check_role(const wire::Token& token, const JoinOptions& options) {
  if ((token.role == Role::kHub) == options.hub) return {};
  if (options.hub)
    return Fail(Error{Errc::kTokenInvalid, "join: the token is for a peer", hints::kGetHubToken});
  return Fail(Error{Errc::kTokenInvalid, "join: the token is for a hub", hints::kJoinAsHub});
}

Result<void, Error> check_config(const NodeDirectory& existing, const JoinOptions& options) {
  const std::string file = options.paths.config_file.string();
  if (existing.secret_network) {
    return Fail(Error{
        Errc::kSharedSecret,
        "join: " + file + " sets network.secret_file, and shared-secret networks do not use tokens",
        hints::kJoinWithSecret});
  }
  const bool only_reconfigures = existing.identity && !options.new_identity && !options.token;
  if (existing.config.hub && !options.hub && !only_reconfigures) {
    return Fail(Error{Errc::kUsage, "join: " + file + " has a [hub] section",
                      hints::kJoinAsHubOrRemoveSection});
  }
  return {};
}

// Returns the keys of an unfinished join, if any, so that it can be retried.
std::optional<store::JoinKeys> load_pending_keys(const StatePaths& paths) {
  std::error_code ignored;
  if (!std::filesystem::exists(paths.state, ignored)) return std::nullopt;
  const auto store = store::StateStore::open(paths.state);
  return store ? store::load_join_keys(*store) : std::nullopt;
}

// If a hub enrolled us but its response was lost, a retry with the same keys succeeds.
bool may_be_enrolled(const Error& error) {
  return error.code == Errc::kHubUnreachable || error.code == Errc::kTimeout ||
         error.code == Errc::kDenied || error.code == Errc::kClock ||
         error.code == Errc::kCancelled;
}

// A token that is bound to a name works even on a host whose own name is unusable.
Result<std::string, Error> name_for(const wire::Token& token, const JoinOptions& options,
                                    const config::Config& config) {
  for (const records::RecordPtr& record : records::parse_records(token.records)) {
    const auto* terms = record->get_if<records::Invitation>();
    if (terms && !terms->name.empty()) return terms->name;
  }
  return choose_node_name(options.name, config);
}

Result<Identity, Error> new_identity(const wire::Token& token,
                                     std::optional<store::JoinKeys> pending) {
  auto rng = kernel_rng();
  if (!rng) return Fail(rng.error());
  Identity out;
  out.identity = pending ? std::move(pending->identity) : crypto::IdentitySecret::generate(*rng);
  out.session = pending ? std::move(pending->session) : crypto::SessionSecret::generate(*rng);
  out.enrollment.role = token.role;
  out.enrollment.network = token.network;
  return out;
}

// Errors: kConfigSyntax.
Result<std::string, Error> updated_config(const NodeDirectory& existing,
                                          const store::Enrollment& enrollment,
                                          const JoinOptions& options) {
  auto entries = common_entries(existing, enrollment.name, options.listen, options.public_address);
  if (const auto hubs = runtime::hubs_after_join(existing.config.network.hubs, enrollment.hubs))
    entries.push_back({"network.hubs", list_literal(*hubs)});
  if (options.no_tun) entries.push_back(string_entry("tun.enable", "no"));
  auto text = with_entries(existing.text, entries, options.paths);
  if (!text) return text;
  return with_hub_section(*text, options.hub);
}

// Redeems the token and stores the result in `identity`.
Result<void, Error> redeem(const wire::Token& token, const JoinOptions& options,
                           const config::Config& config, Identity& identity) {
  auto& enrollment = identity.enrollment;
  RedeemRequest request{
      token,           identity.identity,  identity.session, enrollment.name, enrollment.chain,
      options.timeout, options.on_progress};
  if (config.link.tcp) request.tcp.emplace(config.network.proxy, io::environment);
  request.uplinks = config.uplinks;
  request.via = options.via;
  std::ranges::copy(config.network.hubs, std::back_inserter(request.via));
  request.stop = options.stop;
  auto redeemed = redeem_token(request);
  if (!redeemed) return Fail(redeemed.error());
  enrollment.chain = std::move(redeemed->chain);
  enrollment.name = enrollment.current_name();  // the token may dictate it
  enrollment.network_name = redeemed->network_name;
  enrollment.cidr = redeemed->cidr;
  enrollment.hubs = std::move(redeemed->hubs);
  return {};
}

std::vector<wire::HubEntry> hubs_from_token(const wire::Token& token) {
  std::vector<wire::HubEntry> out;
  for (const wire::TokenHub& hub : token.hubs) out.push_back({hub.session, "", hub.endpoints});
  return out;
}

// Adds a retry hint to a write error that follows a successful enrollment. A retry can succeed
// because the keys are already persisted.
Error with_retry_hint(Error error) {
  error.set_hint(
      "fix the problem and repeat this join; the hub has already enrolled this node's keys");
  return error;
}

Result<NodeSummary, Error> enroll(const NodeDirectory& existing, const wire::Token& token,
                                  const JoinOptions& options) {
  if (token.is_ephemeral) {
    return Fail(Error{Errc::kUsage, "join: an ephemeral node exists only while it is running",
                      hints::kJoinEphemeral});
  }
  if (auto unused = store::check_no_ephemeral_daemon(options.paths); !unused)
    return Fail(unused.error());
  if (auto checked = check_no_root_key(options.paths); existing.identity && !checked)
    return Fail(checked.error());
  auto identity = new_identity(token, load_pending_keys(options.paths));
  if (!identity) return Fail(identity.error());
  auto name = name_for(token, options, existing.config);
  if (!name) return Fail(name.error());
  identity->enrollment.name = *std::move(name);
  identity->enrollment.hubs = hubs_from_token(token);
  const auto expected = updated_config(existing, identity->enrollment, options);
  if (!expected) return Fail(expected.error());
  const auto attempt = JoinAttempt::begin(options.paths, *identity, existing, *expected);
  if (!attempt) return Fail(attempt.error());
  if (const auto redeemed = redeem(token, options, existing.config, *identity); !redeemed) {
    const Error& error = redeemed.error();
    if (error.code == Errc::kRevoked)
      attempt->roll_back_and_erase_keys();
    else if (!may_be_enrolled(error))
      attempt->roll_back();
    return Fail(error);
  }
  auto text = updated_config(existing, identity->enrollment, options);
  if (!text) return Fail(with_retry_hint(text.error()));
  if (existing.identity) {
    const auto store = store::StateStore::open(options.paths.state);
    // The host keeps its routes, ports and firewall, so a new identity must not open more of them.
    const bool opens_firewall = store && opens_firewall_by_default(*store);
    auto erased = store ? store::erase_replaced_identity(*store) : Fail(store.error());
    if (erased) erased = store_firewall_default(*store, opens_firewall);
    if (!erased) return Fail(with_retry_hint(erased.error()));
  }
  auto written = write_node_directory(options.paths, *identity, *text);
  if (!written) return Fail(with_retry_hint(written.error()));
  const bool is_second_hub = options.hub && identity->enrollment.hubs.size() == 1;
  if (is_second_hub && options.on_progress)
    options.on_progress(make_no_witness_error().text + ": " +
                        command_hint(make_no_witness_error()));
  return written;
}

std::string reason_suffix(const Error& error) {
  std::string_view text = error.text;
  constexpr std::string_view kPrefix = "join: ";
  return ": " + std::string(text.substr(text.starts_with(kPrefix) ? kPrefix.size() : 0));
}

// Leaves the enrollment as it is, but applies the options that only affect ginnel.toml.
Result<NodeSummary, Error> keep_enrollment(const NodeDirectory& existing,
                                           const JoinOptions& options, const std::string& reason) {
  const config::Config& config = existing.config;
  if (options.hub && !existing.identity->id().is_hub()) return Fail(not_a_hub_error("join"));
  const auto listen = options.listen == config.node.listen ? std::nullopt : options.listen;
  auto entries = common_entries(existing, config.node.name, listen, options.public_address);
  if (options.no_tun && config.tun.enable != config::TunEnable::kNo)
    entries.push_back(string_entry("tun.enable", "no"));
  const auto text = with_entries(existing.text, entries, options.paths);
  if (!text) return Fail(text.error());
  NodeSummary summary = summarize_identity(*existing.identity);
  summary.changed = *text != existing.text;
  if (summary.changed) {
    if (auto written = config::write_config_text(options.paths.config_file, *text); !written)
      return Fail(written.error());
    if (options.running)
      summary.setup_hint = Error{Errc::kConfigValue, "restart the node to apply the new settings"};
  }
  const std::string outcome =
      summary.changed ? "only its settings were changed" : "no changes made";
  if (options.on_progress)
    options.on_progress("this node is already enrolled; " + outcome + reason);
  return summary;
}

bool has_expired_certificate(const store::Enrollment& enrollment) {
  return enrollment.certificate().not_after() <= io::wall();
}

// Startup scripts repeat the join with a long-expired token, so token errors are not fatal. A valid
// token refreshes the hub addresses.
Result<NodeSummary, Error> rejoin(NodeDirectory& existing, const wire::Token& token,
                                  const JoinOptions& options) {
  Identity& identity = *existing.identity;
  if (identity.enrollment.network != token.network || identity.enrollment.role != token.role) {
    return Fail(
        Error{Errc::kWrongNetwork,
              "join: " + options.paths.state.string() + " holds the identity of another network",
              hints::kLeaveOrChangeDirectory});
  }
  if (options.running || (options.only_if_needed && !has_expired_certificate(identity.enrollment)))
    return keep_enrollment(existing, options, "");
  const store::Enrollment before = identity.enrollment;
  if (const auto redeemed = redeem(token, options, existing.config, identity); !redeemed) {
    const Errc code = redeemed.error().code;
    if (code == Errc::kRevoked || code == Errc::kNameTaken) return Fail(redeemed.error());
    // Expiry is not fatal, because an admin can readmit the node.
    const std::string note =
        has_expired_certificate(before) ? ", but its certificate has expired" : "";
    return keep_enrollment(existing, options, note + reason_suffix(redeemed.error()));
  }
  auto text = updated_config(existing, identity.enrollment, options);
  if (!text) return Fail(text.error());
  if (*text == existing.text && identity.enrollment.chain == before.chain &&
      identity.enrollment.hubs == before.hubs)
    return keep_enrollment(existing, options, "");
  auto written = write_node_directory(options.paths, identity, *text);
  if (*text != existing.text) return written;
  if (!written) {
    identity.enrollment = before;
    return keep_enrollment(existing, options, reason_suffix(written.error()));
  }
  if (options.on_progress)
    options.on_progress("this node is already enrolled; its certificate was renewed");
  return written;
}

}  // namespace

Result<std::vector<config::HubAddress>, Error> parse_via(const std::vector<std::string>& addresses,
                                                         const std::string& option) {
  std::vector<config::HubAddress> out;
  for (const std::string& text : addresses) {
    const auto hub = config::parse_hub_address(text);
    if (!hub) return Fail(Error{Errc::kUsage, option + " \"" + text + "\": must be HOST:PORT"});
    out.push_back(*hub);
  }
  return out;
}

Result<NodeSummary, Error> join_node(const JoinOptions& options) {
  auto existing = read_node_directory(options.paths);
  if (!existing) return Fail(existing.error());
  if (auto checked = check_config(*existing, options); !checked) return Fail(checked.error());
  const bool is_enrolled = existing->identity && !options.new_identity;
  const auto token = read_token(options);
  if (!token && is_enrolled) {
    // An enrolled node needs no token, so only a token that was given but is unusable is reported.
    const bool is_omitted = token.error().code == Errc::kUsage;
    return keep_enrollment(*existing, options, is_omitted ? "" : reason_suffix(token.error()));
  }
  if (!token) return Fail(token.error());
  if (auto checked = check_role(*token, options); !checked) return Fail(checked.error());
  auto joined =
      is_enrolled ? rejoin(*existing, *token, options) : enroll(*existing, *token, options);
  if (joined || !options.hub) return joined;
  Error error = joined.error();
  adapt_remedy_for_hub(error);
  return Fail(std::move(error));
}

bool is_ephemeral_token(std::string_view text) {
  const auto token = wire::parse_token(text);
  return token && token->is_ephemeral;
}

Result<runtime::StartupState, Error> join_ephemeral(const JoinOptions& options,
                                                    const config::GetEnvironment& get_environment) {
  const auto existing = read_node_directory({.config_file = options.paths.config_file});
  if (!existing) return Fail(existing.error());
  if (auto checked = check_config(*existing, options); !checked) return Fail(checked.error());
  const auto token = read_token(options);
  if (!token) return Fail(token.error());
  if (auto checked = check_role(*token, options); !checked) return Fail(checked.error());
  if (!token->is_ephemeral)
    return Fail(Error{Errc::kUsage, "join: the token is not for an ephemeral node",
                      hints::kJoinPermanently});
  auto identity = new_identity(*token, std::nullopt);
  if (!identity) return Fail(identity.error());
  auto name = name_for(*token, options, existing->config);
  if (!name) return Fail(name.error());
  identity->enrollment.name = *std::move(name);
  if (auto redeemed = redeem(*token, options, existing->config, *identity); !redeemed)
    return Fail(redeemed.error());
  const auto text = updated_config(*existing, identity->enrollment, options);
  if (!text) return Fail(text.error());
  auto file = config::parse_config_file(options.paths.config_file, *text, get_environment);
  if (!file) return Fail(file.error());
  if (auto checked = config::check_secret_files(*file); !checked) return Fail(checked.error());
  return runtime::StartupState{.lock = {},
                               .store = store::StateStore::discarding(options.paths.state),
                               .identity = *std::move(identity),
                               .config = *std::move(file),
                               .secret_network = {},
                               .get_environment = get_environment};
}

Result<void, Error> forget_network(const StatePaths& paths) {
  const auto file =
      config::load_valid_config(paths.config_file, [](const char*) { return nullptr; });
  // Ignore a missing or invalid file; erasing the keys is what matters.
  if (!file || file->loaded.config.network.hubs.empty()) return {};
  const auto& hubs = file->loaded.config.network.hubs;
  const bool written_by_join = std::ranges::all_of(hubs, [](const auto& hub) { return !!hub.key; });
  if (!written_by_join) return {};
  auto text = config::read_config_text(paths.config_file);
  if (!text) return Fail(text.error());
  const auto edited = config::set_key(*text, "network.hubs", "[]");
  return edited ? config::write_config_text(paths.config_file, *edited) : Result<void, Error>();
}

std::optional<std::string> reserved_name(const StatePaths& paths) {
  const auto store = store::StateStore::open(paths.state);
  const auto identity = store ? store::load_identity(*store) : Fail(store.error());
  if (!identity || !*identity) return std::nullopt;
  const Identity& own = **identity;
  if (own.enrollment.certificate().provenance().is_direct) return std::nullopt;
  return own.enrollment.current_name();
}

Result<runtime::StartupState, Error> join_ephemeral_with_socket(
    const JoinOptions& options, const config::GetEnvironment& get_environment) {
  const std::filesystem::path& socket = options.paths.socket;
  if (auto created = io::make_directory(socket.parent_path(), 0755); !created)
    return Fail(created.error());
  auto lock = runtime::acquire_node_lock(store::ephemeral_lock_path(options.paths));
  if (!lock) return Fail(lock.error());
  auto state = join_ephemeral(options, get_environment);
  if (state) state->lock = *std::move(lock);
  return state;
}

}  // namespace ginnel::setup
