#include "store/signing_key_file.h"

#include "base/reader.h"
#include "base/writer.h"
#include "crypto/aead.h"
#include "crypto/argon2.h"
#include "crypto/sign.h"
#include "io/entropy.h"
#include "io/file.h"

namespace ginnel::store {
namespace {

using crypto::kKeyBytes;

constexpr std::size_t kKeyHeaderBytes = kKeyBytes + crypto::kArgon2SaltBytes;
constexpr std::size_t kEncryptedKeyBytes = kKeyHeaderBytes + kKeyBytes + crypto::kTagBytes;
constexpr const char* kPassphraseRequired = ": a passphrase is required";

// Each salt is used once, so the nonce can be 0.
Result<crypto::Aead, Error> derive_cipher(std::string_view passphrase, ConstBytes header) {
  const auto key = crypto::argon2id(
      bytes_of(passphrase), Reader(header.subspan(kKeyBytes)).array<crypto::kArgon2SaltBytes>());
  if (key) return crypto::Aead(*key);
  return Fail(Error{Errc::kInternal, "out of memory: using a passphrase requires 64 MiB", ""});
}

Result<ByteVector, Error> encrypt_key(const records::SigningKey& key, std::string_view passphrase) {
  const auto seed = io::entropy();
  if (!seed) return Fail(seed.error());
  ByteVector out(kEncryptedKeyBytes);
  const Bytes header = Bytes(out).first(kKeyHeaderBytes);
  Writer(header).put(crypto::derive_public_key(key).bytes());
  Rng(*seed).fill(header.subspan(kKeyBytes));
  auto cipher = derive_cipher(passphrase, header);
  if (!cipher) return Fail(cipher.error());
  cipher->seal(0, header, key.bytes(), Bytes(out).subspan(kKeyHeaderBytes));
  return out;
}

}  // namespace

Result<SigningKeyFile, Error> SigningKeyFile::read(const std::filesystem::path& path) {
  auto file = io::read_file(path, {.secret = true});
  if (!file) return Fail(file.error());
  std::string_view text = as_string_view(*file);
  text = text.substr(0, text.find_last_not_of(" \r\n") + 1);
  SigningKeyFile out;
  out.path_ = path.string();
  out.comment_ = text.substr(0, text.rfind('\n') + 1);
  ByteVector bytes = crypto::from_base64(text.substr(out.comment_.size())).value_or(ByteVector());
  crypto::wipe(*file);
  if (bytes.size() == kEncryptedKeyBytes) {
    out.public_key_ = records::Key(ConstBytes(bytes).first<kKeyBytes>());
    out.encrypted_ = std::move(bytes);
    return out;
  }
  auto key = records::SigningKey::from(bytes);
  crypto::wipe(bytes);
  if (!key)
    return Fail(Error{Errc::kKeyUnreadable, out.path_ + ": not a valid key file",
                      "check the path, or restore the file from a backup"});
  out.public_key_ = crypto::derive_public_key(*key);
  out.key_ = *std::move(key);
  return out;
}

Result<void, Error> SigningKeyFile::write(const std::filesystem::path& path,
                                          const records::SigningKey& key,
                                          std::string_view passphrase, const std::string& comment) {
  auto bytes = passphrase.empty() ? to_vector(key.bytes()) : encrypt_key(key, passphrase);
  if (!bytes) return Fail(bytes.error());
  std::string text = comment + crypto::to_base64(*bytes) + "\n";
  auto written = io::write_file(path, bytes_of(text), {.mode = 0600});
  crypto::wipe(*bytes);
  crypto::wipe(std::as_writable_bytes(std::span(text)));
  return written;
}

Result<records::SigningKey, Error> SigningKeyFile::unlock(std::string_view passphrase) const {
  if (!is_encrypted()) return key_.clone();
  const auto fail = [&](const char* reason) {
    return Fail(Error{Errc::kKeyUnreadable, path_ + reason,
                      "enter it on a terminal, or set GINNEL_PASSPHRASE for an admin key and "
                      "GINNEL_ROOT_PASSPHRASE for the root key"});
  };
  if (passphrase.empty()) return fail(kPassphraseRequired);
  const ConstBytes header = ConstBytes(encrypted_).first(kKeyHeaderBytes);
  auto cipher = derive_cipher(passphrase, header);
  if (!cipher) return Fail(cipher.error());
  records::SigningKey out;
  if (!cipher->open(0, header, ConstBytes(encrypted_).subspan(kKeyHeaderBytes), out.writable()))
    return fail(": wrong passphrase");
  return out;
}

bool is_passphrase_required(const Error& error) {
  return error.code == Errc::kKeyUnreadable && error.text.ends_with(kPassphraseRequired);
}

}  // namespace ginnel::store
