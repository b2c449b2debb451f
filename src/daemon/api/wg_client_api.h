// Handles `ginnel wg export`, and `ginnel revoke` of a WireGuard client without an admin key. Both
// are forwarded to the client's gateway, which authorizes them. Event loop thread only.
#pragma once
#include "node/node.h"
#include "runtime/admin/admin_api.h"
#include "runtime/doc/wg_client.h"

namespace ginnel::daemon {

class Daemon;

class WgClientApi {
 public:
  using ExportCall = doc::WithCredentials<doc::WgExportRequest>;

  explicit WgClientApi(Daemon& daemon);

  void add_client(const ExportCall& call, const local_api::Responder& responder);
  // Returns false, without calling `done`, if revoking `name` is up to the admin key.
  bool revoke_at_gateway(const std::string& name, const admin::AdminApi::Done& done);
  // Returns true if the event was consumed.
  bool handle(const node::Event& event);

 private:
  using ApiResult = admin::Response;
  using Done = admin::AdminApi::Done;

  void export_client(const ExportCall& call, const Done& done);
  void export_approved(const node::KnownWgClient& client, const ExportCall& call, const Done& done);
  void export_at(const Id& gateway, const doc::WgExportRequest& request, const Done& done);
  void forward_to(const Id& node, const char* command, doc::Field request, const Done& done);
  ApiResult export_here(const doc::WgExportRequest& request, const Id& creator);
  ApiResult save_removal(const std::string& name);
  ApiResult read_reply(const node::RequestCompleted& completed) const;
  ApiResult serve(const Id& from, ConstBytes request);

  Daemon& daemon_;
  std::map<std::uint64_t, Done> pending_;  // by call ID
};

}  // namespace ginnel::daemon
