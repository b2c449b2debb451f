#include "runtime/engine/startup_state.h"

#include <ginnel/remedy.h>

#include "base/problem_ids.h"
#include "crypto/sign.h"
#include "store/ephemeral_lock.h"

namespace ginnel::runtime {

Error not_joined_error(const store::StatePaths& paths) {
  return {Errc::kNotJoined, paths.state.string() + ": no identity found", Remedy::kJoinOrCreate};
}

namespace {

Error lock_error(Error error) {
  if (error.code == Errc::kAlreadyRunning) error.set_remedy(Remedy::kStopDaemonOrChangeDirectory);
  return error;
}

// The name, role and address range are fixed at enrollment; other nodes would reject different
// values.
Result<void, Error> check_matches_enrollment(const config::ConfigFile& file,
                                             const store::Enrollment& enrollment) {
  const config::Config& config = file.loaded.config;
  const auto mismatch = [&](const std::string& text, auto advice) {
    return Fail(Error{Errc::kConfigValue, file.path.string() + ": " + text, advice});
  };
  // A rename does not update the file, which may be read-only, so tolerate the mismatch.
  const bool was_renamed = enrollment.current_name() != enrollment.name;
  if (!was_renamed && !config.node.name.empty() && config.node.name != enrollment.name) {
    return mismatch("node.name is \"" + config.node.name + "\", but the certificate has \"" +
                        enrollment.name + "\"",
                    hints::kRevertName);
  }
  if (config.network.cidr && *config.network.cidr != enrollment.cidr) {
    return mismatch("network.cidr is " + config.network.cidr->text() + ", but the network uses " +
                        enrollment.cidr.text(),
                    "remove the setting; it only applies to init");
  }
  const bool hub = enrollment.role == Role::kHub;
  if (config.hub.has_value() == hub) return {};
  if (hub) return mismatch("[hub] is missing, but this node is a hub", "restore the [hub] section");
  return mismatch("[hub] is present, but this node is a peer", hints::kRemoveHubSection);
}

// Returns nullopt if the node enrolled with a token.
Result<std::optional<wire::SharedSecretKeys>, Error> load_secret_network(
    const config::ConfigFile& file, const store::Enrollment& enrollment) {
  if (enrollment.uses_shared_secret && file.loaded.config.network.secret_file.empty()) {
    return Fail(Error{Errc::kConfigValue,
                      file.path.string() +
                          ": network.secret_file is missing, but this network uses a shared secret",
                      "restore the setting"});
  }
  auto network = config::read_secret_network(file);
  if (!network || !*network) return network;
  if (enrollment.uses_shared_secret &&
      crypto::derive_public_key((*network)->key) == enrollment.network)
    return network;
  return Fail(Error{
      Errc::kWrongNetwork,
      file.path.string() + ": the secret in network.secret_file does not match this node's network",
      hints::kRestoreSecret});
}

}  // namespace

Result<io::LockFile, Error> acquire_node_lock(const std::filesystem::path& path) {
  auto lock = io::LockFile::acquire(path);
  if (!lock) return Fail(lock_error(lock.error()));
  return lock;
}

Result<StartupState, Error> load_startup_state(const store::StatePaths& paths,
                                               const config::GetEnvironment& get_environment) {
  std::error_code ignored;
  // Problems in the file are reported first, because correcting them may be enough.
  auto config = config::load_valid_config(paths.config_file, get_environment);
  const bool missing = !config && config.error().code == Errc::kFile &&
                       !std::filesystem::exists(paths.config_file, ignored);
  if (!config && !missing) return Fail(config.error());
  if (missing || !std::filesystem::exists(paths.state, ignored))
    return Fail(not_joined_error(paths));
  if (auto checked = config::check_secret_files(*config); !checked) return Fail(checked.error());
  auto store = store::StateStore::open(paths.state);
  if (!store) return Fail(store.error());
  auto identity = store::load_identity(*store);
  if (!identity) return Fail(identity.error());
  if (!*identity) return Fail(not_joined_error(paths));
  if (auto checked = check_matches_enrollment(*config, (*identity)->enrollment); !checked)
    return Fail(checked.error());
  auto secret_network = load_secret_network(*config, (*identity)->enrollment);
  if (!secret_network) return Fail(secret_network.error());
  if (auto unused = store::check_no_ephemeral_daemon(paths); !unused) return Fail(unused.error());
  auto lock = acquire_node_lock(paths.state / "lock");
  if (!lock) return Fail(lock.error());
  return StartupState{std::move(*lock),   std::move(*store),          std::move(**identity),
                      std::move(*config), *std::move(secret_network), get_environment};
}

}  // namespace ginnel::runtime
