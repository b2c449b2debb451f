// Access control for the web UI. Whoever owns a TCP connection may be forwarding it for anyone, so
// admins present a token that they got from the control socket. It is a prefix of the path, because
// browsers would send a cookie to every other port of the host as well.
#pragma once
#include <ginnel/result.h>

#include <string>
#include <vector>

#include "local_api/server/message.h"

namespace ginnel::web_ui {

struct Rejection {
  int status = 0;
  std::string text;  // explanation and remedy
};

// Returns true for the documents that only local admins may read.
bool is_admin_path(std::string_view path);

inline constexpr std::string_view kTokenPrefix = "/t/";  // followed by the token and the path

struct AccessPolicy {
  bool is_public = false;            // only the admins' documents need the token
  std::vector<std::string> names{};  // allowed Host values, besides IPs and localhost
  std::string token{};               // if empty, nobody is an admin
  bool has_public_metrics = false;

  // Returns the path of an allowed request, without token and query.
  Result<std::string, Rejection> check(const local_api::Request& request) const;
  friend bool operator==(const AccessPolicy&, const AccessPolicy&) = default;
};

}  // namespace ginnel::web_ui
