// Persists the new keys before `join` contacts a hub. Tokens are single-use, so a write failure
// after enrollment would otherwise waste the token and the name.
#pragma once
#include "setup/node_directory.h"

namespace ginnel::setup {

class JoinAttempt {
 public:
  // Stores the keys and, if ginnel.toml must change, checks that it is writable. Rolls back on
  // error (kFile, kPermission).
  static Result<JoinAttempt, Error> begin(const store::StatePaths& paths,
                                          const store::Identity& identity,
                                          const NodeDirectory& existing,
                                          const std::string& config_text);
  // Removes what begin() created. Keys from an earlier attempt remain, since a hub may have
  // enrolled them.
  void roll_back() const;
  // Also removes earlier keys. Used when they have been revoked.
  void roll_back_and_erase_keys() const;

 private:
  explicit JoinAttempt(store::StatePaths paths);
  Result<void, Error> write(const store::Identity& identity, const NodeDirectory& existing,
                            const std::string& config_text);
  void remove_created_directories() const;

  store::StatePaths paths_;
  std::vector<std::filesystem::path> created_directories_;  // innermost first
  bool has_new_keys_ = false;
};

}  // namespace ginnel::setup
