// Local API endpoints for the policy. Event loop thread only.
#pragma once
#include <nlohmann/json.hpp>

#include "daemon/api/daemon_services.h"
#include "daemon/api/name_lookup.h"
#include "daemon/overlay_dns/overlay_dns.h"
#include "local_api/admin/admin_api.h"
#include "local_api/doc/paths.h"
#include "local_api/doc/policy.h"
#include "local_api/server/message.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

class PolicyApi {
 public:
  PolicyApi(runtime::Engine& engine, admin::AdminApi& admin, const OverlayDns& overlay_dns,
            const HostView& host);

  void show(const local_api::Responder& responder);
  void diff(const doc::PolicyFileRequest& request, const local_api::Responder& responder);
  void test(const doc::PolicyTestRequest& request, const local_api::Responder& responder);
  void apply(const nlohmann::json& body, const local_api::Responder& responder);
  void confirm(const nlohmann::json& body, const local_api::Responder& responder);
  void rollback(const nlohmann::json& body, const local_api::Responder& responder);
  // The WireGuard clients whose files differ from what an export would give them now.
  std::vector<doc::StaleExport> stale_exports() const;
  // Recent ACL denials between this node and `peer`, for `ginnel why`.
  std::vector<doc::Denial> recent_denials(std::string_view peer) const;
  // Explains why `peer`, a name, Id or address, is gone if it has passed its end date.
  std::optional<Error> ended_access(std::string_view peer) const;
  NameLookup& names() { return names_; }
  const NameLookup& names() const { return names_; }

 private:
  Result<acl::Principal, Error> find_source(const std::string& text) const;
  Result<doc::PolicyVerdict, Error> find_verdict(const doc::PolicyTestRequest& request,
                                                 const std::optional<NameLookup::Answer>& name,
                                                 const acl::Service& service) const;
  admin::AdminApi::Done respond_with_dns_state(const local_api::Responder& responder) const;
  void add_dns_state(doc::Policy& policy) const;

  runtime::Engine& engine_;
  admin::AdminApi& admin_;
  const OverlayDns& overlay_dns_;
  const HostView& host_;
  node::Node& node_;
  NameLookup names_;
};

}  // namespace ginnel::daemon
