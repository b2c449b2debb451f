#include "base/rfc3339.h"
#include "io/clock.h"
#include "local_api/admin/calls.h"
#include "node/node.h"

namespace ginnel::admin {

doc::AuditRecord audit_row(const records::AuditEntry& entry) {
  const records::RecordPtr& record = entry.record;
  doc::AuditRecord out{.id = records::short_id(entry.id),
                       .time = rfc3339(records::to_wall(entry.time)),
                       .admin = entry.who,
                       .kind = std::string(entry.kind),
                       .what = entry.what,
                       .is_void = entry.is_void,
                       .fork = entry.is_fork};
  if (record && record->previous) out.previous = records::short_id(*record->previous);
  if (record && record->is_administrative())
    out.fingerprint = node::AdminKeys::fingerprint(record->signer);
  for (const auto& [field, before, after] : entry.changes)
    out.changes.push_back({field, before, after});
  return out;
}

namespace {

// The full log has all of them.
constexpr std::size_t kListedEntriesMax = 200;

Result<doc::AuditLog, Error> audit_listing(node::Node& node, records::AuditScope scope,
                                           std::size_t limit) {
  if (auto allowed = check_history(node, "the audit log"); !allowed) return Fail(allowed.error());
  doc::AuditLog out;
  for (const auto& entry : records::audit_log(node.authority(), io::wall(), scope, limit)) {
    out.records.push_back(audit_row(entry));
    if (scope == records::AuditScope::kWithVoid)
      out.records.back().head = node.admin_signer().head() == entry.id;
  }
  return out;
}

}  // namespace

Result<doc::AuditLog, Error> list_audit(node::Node& node) {
  auto out = audit_listing(node, records::AuditScope::kStanding, kListedEntriesMax + 1);
  if (out && out->records.size() > kListedEntriesMax) {
    out->records.erase(out->records.begin());
    out->truncated = true;
  }
  return out;
}

Result<doc::AuditLog, Error> list_full_audit(node::Node& node) {
  return audit_listing(node, records::AuditScope::kWithVoid, SIZE_MAX);
}

}  // namespace ginnel::admin
