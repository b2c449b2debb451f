// Access control for the web UI.
#pragma once
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "runtime/api_server/message.h"

namespace ginnel::web_ui {

struct Rejection {
  int status = 0;
  std::string text;  // explanation and remedy
};

// Returns true for the documents that only local admins may read.
bool is_admin_path(std::string_view path);

struct AccessPolicy {
  std::optional<std::set<uid_t>> users;  // unset allows all users
  std::vector<std::string> names;        // allowed Host values, besides IPs and localhost
  std::set<uid_t> admins{};

  // Returns nullopt if the request is allowed.
  std::optional<Rejection> check(const local_api::Request& request) const;
  friend bool operator==(const AccessPolicy&, const AccessPolicy&) = default;
};

}  // namespace ginnel::web_ui
