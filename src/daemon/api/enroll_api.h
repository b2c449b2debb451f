// The calls of the enroll role, whose rules are in node/admin/self_enrollment.h. They take no
// passphrase, so the role cannot guess one. Event loop thread only.
#pragma once
#include "daemon/api/wg_client_api.h"
#include "local_api/doc/enroll.h"
#include "node/admin/self_enrollment.h"

namespace ginnel::daemon {

class EnrollApi {
 public:
  EnrollApi(runtime::Engine& engine, admin::AdminApi& admin, WgClientApi& wg_clients);

  void list(const doc::EnrollRequest& request, const local_api::Responder& responder);
  void invite(const doc::EnrollRequest& request, const local_api::Responder& responder);
  void add_client(const doc::EnrollRequest& request, const local_api::Responder& responder);
  void extend(const doc::EnrollRequest& request, const local_api::Responder& responder);

 private:
  node::SelfEnrollment role();

  runtime::Engine& engine_;
  admin::AdminApi& admin_;
  WgClientApi& wg_clients_;
  const node::EnrollRules rules_;
};

}  // namespace ginnel::daemon
