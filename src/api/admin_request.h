// The library's administrative calls.
#pragma once
#include <ginnel/admin.h>

#include <variant>

namespace ginnel::api {

struct AdminRequest {
  struct CancelInvite {
    std::string token;
    bool revoke_nodes;
  };
  struct Revoke {
    std::string peer;
  };
  struct Tag {
    std::string peer;
    std::map<std::string, std::string> set;
    std::vector<std::string> del;
  };
  struct Rename {
    std::string peer, name;
  };
  struct ShowPolicy {};
  struct DiffPolicy {
    std::string toml;
  };
  struct ApplyPolicy {
    std::string toml;
    std::chrono::seconds trial;
  };
  struct ConfirmPolicy {
    std::string id;  // the result of ApplyPolicy
  };
  struct RollbackPolicy {
    std::string id;
  };
  struct AddKey {
    std::string root_key_file;
    AdminKeyOptions options;
  };

  std::variant<Invitation, CancelInvite, Revoke, Tag, Rename, ShowPolicy, DiffPolicy, ApplyPolicy,
               ConfirmPolicy, RollbackPolicy, AddKey>
      action;
  std::string passphrase{};
};

// Receives the token for an Invitation, or the text for ShowPolicy and DiffPolicy.
using AdminDone = std::function<void(Result<std::string, Error>)>;

}  // namespace ginnel::api
