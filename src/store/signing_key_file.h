// The file of a root key or an admin key: optional "#" comment lines, then one line of base64. That
// is the key itself or, with a passphrase:
//
//   public key 32, Argon2id salt 16, ChaCha20-Poly1305 ciphertext 32 and tag 16
#pragma once
#include <ginnel/error.h>

#include <filesystem>

#include "proto/records/bodies.h"

namespace ginnel::store {

// In the state directory.
inline constexpr std::string_view kRootKeyFile = "root.key";
inline constexpr std::string_view kAdminKeyFile = "admin.key";

class SigningKeyFile {
 public:
  // Errors: kKeyUnreadable, kKeyFileMode, kFile, kPermission.
  static Result<SigningKeyFile, Error> read(const std::filesystem::path& path);
  // Atomically replaces the file. An empty passphrase leaves the key unencrypted. Errors: kFile,
  // kPermission, kInternal.
  static Result<void, Error> write(const std::filesystem::path& path,
                                   const records::SigningKey& key, std::string_view passphrase = {},
                                   const std::string& comment = {});

  const std::string& comment() const { return comment_; }
  const records::Key& public_key() const { return public_key_; }
  bool is_encrypted() const { return !encrypted_.empty(); }
  // Decrypting takes 0.15 s and 64 MiB. Errors: kKeyUnreadable, kInternal.
  Result<records::SigningKey, Error> unlock(std::string_view passphrase) const;

 private:
  std::string path_;
  std::string comment_;
  records::Key public_key_;
  records::SigningKey key_;  // unless encrypted
  ByteVector encrypted_;
};

// Whether unlock() failed because it was given no passphrase.
bool is_passphrase_required(const Error& error);

}  // namespace ginnel::store
