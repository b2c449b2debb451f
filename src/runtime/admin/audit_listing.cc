#include "base/rfc3339.h"
#include "io/clock.h"
#include "runtime/admin/calls.h"

namespace ginnel::admin {

json audit_json(const records::AuditEntry& entry) {
  const records::RecordPtr& record = entry.record;
  json changes = json::array();
  for (const auto& [field, before, after] : entry.changes)
    changes.push_back({{"field", field},
                       {"old", before ? json(*before) : json()},
                       {"new", after ? json(*after) : json()}});
  return {{"id", records::short_id(entry.id)},
          {"previous",
           record && record->previous ? json(records::short_id(*record->previous)) : json()},
          {"time", rfc3339(records::to_wall(entry.time))},
          {"admin", entry.who},
          {"fingerprint", record && record->is_administrative()
                              ? json(node::AdminKeys::fingerprint(record->signer))
                              : json()},
          {"kind", entry.kind},
          {"what", entry.what},
          {"changes", std::move(changes)},
          {"void", entry.is_void},
          {"fork", entry.is_fork}};
}

namespace {

Response audit_listing(node::Node& node, records::AuditScope scope) {
  if (auto allowed = check_history(node, "the audit log"); !allowed) return Fail(allowed.error());
  json rows = json::array();
  for (const records::AuditEntry& entry : records::audit_log(node.authority(), io::wall(), scope)) {
    rows.push_back(audit_json(entry));
    if (scope == records::AuditScope::kWithVoid)
      rows.back()["head"] = node.admin_signer().head() == entry.id;
  }
  return json{{"v", 1}, {"records", std::move(rows)}};
}

}  // namespace

Response list_audit(node::Node& node) {
  return audit_listing(node, records::AuditScope::kStanding);
}

Response list_full_audit(node::Node& node) {
  return audit_listing(node, records::AuditScope::kWithVoid);
}

}  // namespace ginnel::admin
