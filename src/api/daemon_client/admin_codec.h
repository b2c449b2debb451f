// Translates the library's administrative calls to those of the local API, for both backends.
#pragma once
#include "api/admin_request.h"
#include "local_api/admin/admin_api.h"

namespace ginnel::api {

struct AdminCall {
  std::string path;                  // for a daemon
  admin::AdminApi::Handler handler;  // for an embedded node
  std::string body;
  std::string method = "POST";
};

using AdminTransport = std::function<void(const AdminCall&, const AdminDone&)>;
// Errors: those of `send`, kUsage (not UTF-8), and those of reading and using the root key.
void run_admin_request(const AdminRequest& request, const AdminTransport& send,
                       const AdminDone& done);
void run_embedded(admin::AdminApi& api, const AdminCall& call, const admin::AdminApi::Done& done);

}  // namespace ginnel::api
