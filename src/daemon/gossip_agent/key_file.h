// The file with the keys of a cluster. It has one base64 key per line, or serf's form: a JSON array
// of texts. The first key is the primary one.
//
//   auto file = KeyFile::load("keys");
//   file->save(ring);               // in the same form, atomically, with mode 0600
#pragma once
#include <ginnel/error.h>

#include <filesystem>
#include <vector>

#include "proto/swim/key_ring.h"

namespace ginnel::gossip {

class KeyFile {
 public:
  // Errors: kFile, kPermission, kKeyFileMode (others can read the file), kKeyUnreadable (it has no
  // keys, or a key does not have 16, 24 or 32 bytes).
  static Result<KeyFile, Error> load(const std::filesystem::path& path);

  // The keys that the file had when it was read.
  std::vector<crypto::AesKey> keys() const;
  // Errors: kFile, kPermission. After an error the file has its old content.
  Result<void, Error> save(const swim::KeyRing& ring) const;

 private:
  KeyFile(std::filesystem::path path, bool is_json) : path_(std::move(path)), is_json_(is_json) {}

  std::filesystem::path path_;
  bool is_json_;
  std::vector<crypto::AesKey> keys_;
};

// Reads a key as it stands in a file, and ignores white space around it. nullopt: it is not a key.
std::optional<crypto::AesKey> parse_key(std::string_view text);

}  // namespace ginnel::gossip
