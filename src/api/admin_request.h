// The library's administrative calls. The views are valid until the call returns.
#pragma once
#include <ginnel/node.h>

#include <variant>

namespace ginnel::api {

struct AdminRequest {
  struct CancelInvite {
    std::string_view token;
    bool revoke_nodes;
  };
  struct Revoke {
    std::string_view peer;
  };
  struct Tag {
    std::string_view peer;
    std::map<std::string, std::string> set;
    std::vector<std::string> del;
  };
  struct Rename {
    std::string_view peer, name;
  };
  struct ShowPolicy {};
  struct DiffPolicy {
    std::string_view toml;
  };
  struct ApplyPolicy {
    std::string_view toml;
    std::chrono::seconds trial;
  };
  struct ConfirmPolicy {};
  struct RollbackPolicy {
    std::string_view id;
  };
  struct AddKey {
    std::string_view root_key_file;
    AdminKeyOptions options;
  };

  std::variant<Invitation, CancelInvite, Revoke, Tag, Rename, ShowPolicy, DiffPolicy, ApplyPolicy,
               ConfirmPolicy, RollbackPolicy, AddKey>
      action;
  std::string_view passphrase{};
};

// The token for an Invitation, or the text for ShowPolicy and DiffPolicy.
using AdminResult = Result<std::string, Error>;

}  // namespace ginnel::api
