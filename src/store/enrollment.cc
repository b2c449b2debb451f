#include "store/enrollment.h"

#include <nlohmann/json.hpp>

#include "crypto/dh.h"
#include "crypto/sign.h"
#include "proto/wire/identity.h"
#include "store/key_file.h"

namespace ginnel::store {
namespace {

using Json = nlohmann::ordered_json;

constexpr std::string_view kIdentityKey = "identity.key";
constexpr std::string_view kSessionKey = "session.key";
// These two files exist only during a join that replaces an identity.
constexpr std::string_view kJoinIdentityKey = "join-identity.key";
constexpr std::string_view kJoinSessionKey = "join-session.key";
// Exists only during key rotation. The certificate determines which key is valid.
constexpr std::string_view kNextSessionKey = "session-next.key";
constexpr std::string_view kEnrollmentFile = "enrollment.json";
constexpr int kEnrollmentVersion = 3;

Error corrupt_file_error(const StateStore& store, std::string_view name) {
  return {Errc::kKeyUnreadable, (store.directory() / name).string() + ": missing or corrupt",
          "restore the state directory from a backup, or join again in a new one"};
}

Json to_json(const Enrollment& e) {
  Json hubs = Json::array();
  for (const wire::HubEntry& hub : e.hubs) {
    hubs.push_back(
        {{"session", hub.session.base64()}, {"name", hub.name}, {"endpoints", hub.endpoints}});
  }
  return {{"v", kEnrollmentVersion},
          {"role", std::string(1, static_cast<char>(e.role))},
          {"name", e.name},
          {"network_name", e.network_name},
          {"network", e.network.hex()},
          {"cidr", e.cidr.text()},
          {"chain", crypto::to_base64(e.chain)},
          {"hubs", hubs},
          {"by_secret", e.uses_shared_secret}};
}

// Throws Json::exception on a missing or mistyped field.
std::optional<Enrollment> from_json(const Json& json) {
  const auto network = crypto::NetworkPublic::from_hex(json.at("network").get<std::string>());
  const auto cidr = Prefix::parse(json.at("cidr").get<std::string>());
  const auto chain = crypto::from_base64(json.at("chain").get<std::string>());
  if (!network || !cidr || !chain || !records::parse_certificate(*chain)) return std::nullopt;
  Enrollment out{json.at("role") == "S" ? Role::kHub : Role::kPeer,
                 json.at("name"),
                 json.at("network_name"),
                 *network,
                 *cidr,
                 *chain,
                 {},
                 json.value("by_secret", false)};
  for (const Json& entry : json.at("hubs")) {
    const auto session = crypto::SessionPublic::from_base64(entry.at("session").get<std::string>());
    if (!session) return std::nullopt;
    out.hubs.push_back({*session, entry.at("name"), entry.at("endpoints")});
  }
  return out;
}

std::optional<Enrollment> parse_enrollment(std::string_view text) {
  try {
    return from_json(Json::parse(text));
  } catch (const Json::exception&) {
    return std::nullopt;
  }
}

// Conservatively returns true if the file is unreadable.
bool is_enrolled(const StateStore& store) {
  const auto enrollment = store.read_file(kEnrollmentFile);
  return !enrollment || *enrollment;
}

std::optional<JoinKeys> load_pair(const StateStore& store, std::string_view identity_name,
                                  std::string_view session_name) {
  auto identity = load_key<crypto::IdentitySecret>(store, identity_name);
  auto session = load_key<crypto::SessionSecret>(store, session_name);
  if (!identity || !*identity || !session || !*session) return std::nullopt;
  return JoinKeys{std::move(**identity), std::move(**session)};
}

Result<void, Error> save_pair(const StateStore& store, std::string_view identity_name,
                              std::string_view session_name, const Identity& identity) {
  if (auto saved = save_key(store, identity_name, identity.identity); !saved) return saved;
  return save_key(store, session_name, identity.session);
}

}  // namespace

Id Identity::id() const {
  return wire::derive_id(enrollment.network, enrollment.role, crypto::derive_public_key(identity));
}

std::vector<std::string> Identity::addresses() const {
  const records::Certificate certificate = enrollment.certificate();
  return {certificate.grant().ipv4.text(), certificate.ipv6().text()};
}

Result<void, Error> check_state_version(const std::filesystem::path& directory) {
  const ByteVector text = io::read_file(directory / kEnrollmentFile).value_or(ByteVector());
  const Json json = Json::parse(as_string_view(text), nullptr, false);
  if (!json.contains("v") || json["v"] == kEnrollmentVersion) return {};
  return Fail(Error{Errc::kVersion,
                    directory.string() + " has format version " + json["v"].dump() + ", not " +
                        std::to_string(kEnrollmentVersion) + ", and was left unchanged",
                    "run the version of ginnel that wrote it, or move it away and start again"});
}

Result<std::optional<Identity>, Error> load_identity(const StateStore& store) {
  if (auto checked = check_state_version(store.directory()); !checked) return Fail(checked.error());
  const auto text = store.read_file(kEnrollmentFile);
  if (!text) return Fail(text.error());
  if (!*text) return std::optional<Identity>();
  auto identity = load_key<crypto::IdentitySecret>(store, kIdentityKey);
  auto session = load_key<crypto::SessionSecret>(store, kSessionKey);
  if (!identity) return Fail(identity.error());
  if (!session) return Fail(session.error());
  auto enrollment = parse_enrollment(as_string_view(**text));
  if (!enrollment) return Fail(corrupt_file_error(store, kEnrollmentFile));
  if (!*identity) return Fail(corrupt_file_error(store, kIdentityKey));
  if (!*session) return Fail(corrupt_file_error(store, kSessionKey));
  auto next = load_key<crypto::SessionSecret>(store, kNextSessionKey);
  if (!next) return Fail(next.error());
  if (*next && enrollment->certificate().session == crypto::derive_public_key(**next))
    session = std::move(next);
  return std::optional(
      Identity{std::move(**identity), std::move(**session), std::move(*enrollment)});
}

std::optional<JoinKeys> load_join_keys(const StateStore& store) {
  if (auto keys = load_pair(store, kJoinIdentityKey, kJoinSessionKey)) return keys;
  return is_enrolled(store) ? std::nullopt : load_pair(store, kIdentityKey, kSessionKey);
}

Result<void, Error> save_join_keys(const StateStore& store, const Identity& identity) {
  if (is_enrolled(store)) return save_pair(store, kJoinIdentityKey, kJoinSessionKey, identity);
  return save_pair(store, kIdentityKey, kSessionKey, identity);
}

void erase_join_keys(const StateStore& store) {
  for (const auto name : {kJoinIdentityKey, kJoinSessionKey}) (void)store.erase(name);
  if (is_enrolled(store)) return;
  for (const auto name : {kIdentityKey, kSessionKey}) (void)store.erase(name);
}

Result<void, Error> erase_replaced_identity(const StateStore& store) {
  if (auto erased = store.erase(kEnrollmentFile); !erased) return erased;
  return store.erase_except({kJoinIdentityKey, kJoinSessionKey});
}

Result<void, Error> save_identity(const StateStore& store, const Identity& identity) {
  if (auto saved = save_pair(store, kIdentityKey, kSessionKey, identity); !saved) return saved;
  for (const auto name : {kJoinIdentityKey, kJoinSessionKey})
    if (auto erased = store.erase(name); !erased) return erased;
  return save_enrollment(store, identity.enrollment);
}

Result<void, Error> save_rotation(const StateStore& store, const Identity& identity) {
  if (auto saved = save_key(store, kNextSessionKey, identity.session); !saved) return saved;
  if (auto saved = save_enrollment(store, identity.enrollment); !saved) return saved;
  if (auto saved = save_key(store, kSessionKey, identity.session); !saved) return saved;
  return store.erase(kNextSessionKey);
}

Result<void, Error> save_enrollment(const StateStore& store, const Enrollment& enrollment) {
  return store.write_file(kEnrollmentFile, bytes_of(to_json(enrollment).dump(2) + "\n"));
}

}  // namespace ginnel::store
