#include "runtime/network_key.h"

#include "base/rfc3339.h"
#include "crypto/sign.h"
#include "io/clock.h"
#include "runtime/keys.h"
#include "runtime/startup_state.h"
#include "runtime/store/enrollment.h"
#include "runtime/store/key_file.h"

namespace ginnel::runtime {
namespace {

constexpr std::string_view kKeyFile = "network.key";
constexpr std::string_view kExportMarker = "network-key-copied";

struct LoadedState {
  store::StateStore store;
  store::Identity own;
};

// Errors: kNotJoined, kSharedSecret, and those of load_identity.
Result<LoadedState, Error> load_state(const store::StatePaths& paths) {
  if (!has_identity(paths)) return Fail(not_joined_error(paths));
  auto store = store::StateStore::open(paths.state);
  if (!store) return Fail(store.error());
  auto own = store::load_identity(*store);
  if (!own) return Fail(own.error());
  if (!*own) return Fail(not_joined_error(paths));
  if ((*own)->enrollment.uses_shared_secret) {
    return Fail(Error{Errc::kSharedSecret, "this network's key is derived from its shared secret",
                      "back up the file named in network.secret_file instead"});
  }
  return LoadedState{*std::move(store), std::move(**own)};
}

// Returns the first line that is neither empty nor a comment.
std::string_view key_line(std::string_view text) {
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    if (!line.empty() && line.front() != '#') return line;
    text.remove_prefix(std::min(text.size(), line.size() + 1));
  }
  return {};
}

}  // namespace

Result<std::string, Error> export_network_key(const store::StatePaths& paths) {
  const auto state = load_state(paths);
  if (!state) return Fail(state.error());
  const store::Enrollment& enrollment = state->own.enrollment;
  if (!state->own.network_key) {
    return Fail(Error{Errc::kDenied, "key export: this node does not hold the network key",
                      "run this on a hub that does; `ginnel doctor` on any hub lists them"});
  }
  return "# The network key of " + enrollment.network_name + ", exported from " + enrollment.name +
         " on " + rfc3339(io::wall()) +
         ".\n"
         "# Anyone with this file can enroll or revoke any node. Store it offline in a secure\n"
         "# location. Without this key the network stops working within 90 days. If no hub\n"
         "# holds it any longer, import it on a remaining hub:\n"
         "#   ginnel key import --network THIS_FILE\n" +
         crypto::to_base64(state->own.network_key->bytes()) + "\n";
}

Result<void, Error> mark_network_key_exported(const store::StatePaths& paths) {
  const auto store = store::StateStore::open(paths.state);
  if (!store) return Fail(store.error());
  return store->put(kExportMarker, bytes_of(rfc3339(io::wall()) + "\n"));
}

bool is_network_key_exported(const store::StateStore& store) {
  const auto copied = store.get(kExportMarker);
  return copied && *copied;
}

Result<bool, Error> import_network_key(const store::StatePaths& paths, std::string_view text) {
  const auto state = load_state(paths);
  if (!state) return Fail(state.error());
  if (state->own.enrollment.role != Role::kHub) {
    return Fail(Error{Errc::kNotAHub, "key import: only a hub can hold the network key",
                      "run this on a hub; `ginnel hubs` lists them"});
  }
  auto bytes = crypto::from_base64(key_line(text));
  auto key = bytes ? crypto::NetworkSecret::from(*bytes) : std::nullopt;
  if (bytes) crypto::wipe(*bytes);
  if (!key) {
    return Fail(Error{Errc::kKeyUnreadable, "key import: the file does not contain a network key",
                      "use a file created by ginnel key export --network FILE"});
  }
  if (crypto::derive_public_key(*key) != state->own.enrollment.network) {
    return Fail(Error{Errc::kWrongNetwork, "key import: the key belongs to another network",
                      "the first line of the file names its network"});
  }
  if (state->own.network_key) return false;
  const auto saved = store::save_key(state->store, kKeyFile, *key);
  return saved ? Result<bool, Error>(true) : Fail(saved.error());
}

}  // namespace ginnel::runtime
