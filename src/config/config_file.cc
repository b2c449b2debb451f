#include "config/config_file.h"

#include "base/byte_order_mark.h"
#include "base/problem_ids.h"
#include "config/etcd_keys.h"
#include "crypto/base64.h"
#include "io/file.h"

namespace ginnel::config {

constexpr std::size_t kConfigBytesMax = std::size_t{1} << 20;

Result<std::string, Error> read_config_text(const std::filesystem::path& path) {
  const auto bytes = io::read_file(path, {.bytes_max = kConfigBytesMax});
  if (bytes) return std::string(as_string_view(*bytes));
  Error error = bytes.error();
  if (error.code == Errc::kPermission) error.set_hint("run as the file's owner, or with sudo");
  std::error_code ignored;
  if (!std::filesystem::exists(path, ignored) && error.code == Errc::kFile)
    error.set_remedy(hints::kCreateConfig);
  return Fail(error);
}

Result<void, Error> write_config_text(const std::filesystem::path& path, std::string_view text) {
  if (auto created = io::make_directory(path.parent_path(), 0700); !created) return created;
  return io::write_file(path, bytes_of(text), {.mode = 0600, .preserve_mode = true});
}

Result<ConfigFile, Error> read_config_file(const std::filesystem::path& path,
                                           const GetEnvironment& get_environment) {
  const auto text = read_config_text(path);
  if (!text) return Fail(text.error());
  return parse_config_file(path, *text, get_environment);
}

Result<ConfigFile, Error> parse_config_file(const std::filesystem::path& path,
                                            const std::string& text,
                                            const GetEnvironment& get_environment) {
  ConfigFile out{path, load(text)};
  if (const auto problem = apply_environment(out.loaded, get_environment))
    return Fail(Error{Errc::kConfigValue, *problem, "unset GINNEL_LOG"});
  return out;
}

Result<ConfigFile, Error> load_valid_config(const std::filesystem::path& path,
                                            const GetEnvironment& get_environment) {
  auto file = read_config_file(path, get_environment);
  if (!file || file->loaded.problems.empty()) return file;
  Error error = as_error(path.string(), file->loaded.problems);
  for (const Problem& problem : file->loaded.problems)
    error.text += "\n" + format_problem(path.string(), problem);
  return Fail(error);
}

std::filesystem::path resolve_config_path(const ConfigFile& file, std::string_view name) {
  return file.path.parent_path() / name;  // an absolute `name` is unchanged
}

static Error marked_key_error(const std::filesystem::path& path) {
  return {Errc::kKeyUnreadable, path.string() + ": " + std::string(kByteOrderMarkProblem), ""};
}

Result<crypto::PresharedKey, Error> read_preshared_key(const std::filesystem::path& path) {
  auto bytes = io::read_file(path, {.bytes_max = 4096, .secret = true});
  if (!bytes) return Fail(bytes.error());
  std::string_view line = as_string_view(*bytes);
  const bool is_marked = has_byte_order_mark(line);
  line = line.substr(0, line.find_first_of("\r\n"));
  auto key = crypto::from_base64(line);
  crypto::wipe(*bytes);
  auto out = key ? crypto::PresharedKey::from(*key) : std::nullopt;
  if (key) crypto::wipe(*key);
  if (out) return std::move(*out);
  if (is_marked) return Fail(marked_key_error(path));
  return Fail(Error{Errc::kKeyUnreadable, path.string() + ": not a valid preshared key",
                    "wg genpsk > " + path.string()});
}

namespace {

// Dictionary words are rejected as secrets. The host's word lists supplement the built-in one.
constexpr const char* kDictionaries = "/usr/share/dict";
constexpr std::size_t kDictionaryBytesMax = std::size_t{64} << 20;  // larger files are skipped

bool is_in_dictionary(std::string_view secret) {
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(kDictionaries, ignored)) {
    const auto words = io::read_file(entry.path(), {.bytes_max = kDictionaryBytesMax});
    if (!words) continue;
    const std::string_view text = as_string_view(*words);
    for (std::size_t at = text.find(secret); at != text.npos; at = text.find(secret, at + 1)) {
      const std::size_t end = at + secret.size();
      const bool at_line_start = at == 0 || text[at - 1] == '\n';
      if (at_line_start && (end == text.size() || text[end] == '\n')) return true;
    }
  }
  return false;
}

Error weak_secret(const std::filesystem::path& path, std::string_view reason) {
  return {Errc::kSecretWeak, path.string() + ": the secret " + std::string(reason),
          hints::kGenerateSecret};
}

Result<void, Error> check_strength(const std::filesystem::path& path, std::string_view secret) {
  switch (wire::check_secret_strength(secret)) {
    case wire::SecretWeakness::kEmpty: return Fail(weak_secret(path, "is empty"));
    case wire::SecretWeakness::kShort:
      return Fail(weak_secret(path, "is shorter than 22 characters"));
    case wire::SecretWeakness::kRepetitive:
      return Fail(weak_secret(path, "has fewer than 10 distinct characters"));
    case wire::SecretWeakness::kDictionaryWord:
      return Fail(weak_secret(path, "is a dictionary word"));
    case wire::SecretWeakness::kTooLong:
      return Fail(weak_secret(path, "is longer than 4096 characters; is this the right file?"));
    case wire::SecretWeakness::kNone: break;
  }
  if (is_in_dictionary(secret)) return Fail(weak_secret(path, "is a dictionary word"));
  return {};
}

// Returns the untrimmed file contents, which the caller must wipe.
Result<ByteVector, Error> read_shared_secret(const std::filesystem::path& path) {
  const io::ReadOptions options{.bytes_max = 2 * wire::kSecretCharactersMax, .secret = true};
  auto bytes = io::read_file(path, options);
  if (!bytes) return bytes;
  const auto strong = check_strength(path, wire::trimmed_secret(as_string_view(*bytes)));
  if (strong) return bytes;
  crypto::wipe(*bytes);
  return Fail(strong.error());
}

Result<void, Error> check_etcd_files(const ConfigFile& file) {
  const auto& hub = file.loaded.config.hub;
  if (!hub || hub->etcd.urls.empty()) return {};
  const Config::Etcd& etcd = hub->etcd;
  if (const auto problem = check_etcd_keys(etcd))
    return Fail(Error{Errc::kConfigValue, file.path.string() + ": " + *problem, ""});
  for (const auto* name : {&etcd.ca_file, &etcd.cert_file, &etcd.key_file, &etcd.password_file}) {
    if (name->empty()) continue;
    const bool is_secret = name == &etcd.key_file || name == &etcd.password_file;
    auto bytes = io::read_file(resolve_config_path(file, *name), {.secret = is_secret});
    if (!bytes) return Fail(bytes.error());
    crypto::wipe(*bytes);
  }
  return {};
}

}  // namespace

Result<std::optional<wire::SharedSecretKeys>, Error> read_secret_network(const ConfigFile& file) {
  const std::string& name = file.loaded.config.network.secret_file;
  if (name.empty()) return std::optional<wire::SharedSecretKeys>();
  auto bytes = read_shared_secret(resolve_config_path(file, name));
  if (!bytes) return Fail(bytes.error());
  auto network = wire::derive_network(bytes_of(wire::trimmed_secret(as_string_view(*bytes))));
  crypto::wipe(*bytes);
  if (network) return std::optional(*std::move(network));
  return Fail(Error{Errc::kInternal, "out of memory: deriving keys from the secret requires 64 MiB",
                    "free some memory or raise the process's memory limit"});
}

Result<void, Error> check_new_secret(const ConfigFile& file) {
  const std::string& name = file.loaded.config.network.secret_file;
  if (name.empty()) return {};
  const std::filesystem::path path = resolve_config_path(file, name);
  auto bytes = read_shared_secret(path);
  if (!bytes) return Fail(bytes.error());
  const bool is_marked = has_byte_order_mark(as_string_view(*bytes));
  crypto::wipe(*bytes);
  if (is_marked) return Fail(marked_key_error(path));
  return {};
}

Result<void, Error> check_secret_files(const ConfigFile& file) {
  if (const std::string& name = file.loaded.config.network.secret_file; !name.empty()) {
    auto bytes = read_shared_secret(resolve_config_path(file, name));
    if (!bytes) return Fail(bytes.error());
    crypto::wipe(*bytes);
  }
  for (const WireguardPeer& peer : file.loaded.config.wireguard_peers) {
    if (peer.psk_file.empty()) continue;
    if (const auto key = read_preshared_key(resolve_config_path(file, peer.psk_file)); !key)
      return Fail(key.error());
  }
  return check_etcd_files(file);
}

}  // namespace ginnel::config
