// The audit log: who changed what and when. It is computed by replaying the standing records in
// version order, so all nodes that have the history show the same log.
#pragma once
#include "proto/records/authority.h"

namespace ginnel::records {

struct AuditEntry {
  /// nullopt means that there was, or is, no value.
  struct Change {
    std::string field;
    std::optional<std::string> before, after;
    friend bool operator==(const Change&, const Change&) = default;
  };

  Hash id{};                ///< Of the record or the enrollment, or derived from one.
  RecordPtr record{};       ///< Null for an enrollment or a revert.
  std::string_view kind{};  ///< The record's, "enrollment" or "revert".
  std::uint64_t time = 0;   ///< Unix seconds, by the signer's clock.
  std::string who{};        ///< An admin key, "(root)", "(node)" or "(timer)".
  std::string what{};       ///< In the words of the command, with the names at that time.
  std::vector<Change> changes{};
  bool is_void = false;
  bool is_fork = false;  ///< Another record of its key has the same predecessor.
  friend bool operator==(const AuditEntry&, const AuditEntry&) = default;
};

enum class AuditScope : std::uint8_t {
  kStanding,
  kWithVoid,  ///< Void records are not replicated, so these differ between nodes.
};

/// The newest ephemeral enrollments of each token that are listed, while their leases last. One
/// more entry has their total.
inline constexpr std::size_t kAuditedEphemeralsMax = 100;

/// The last `limit` entries, oldest first. `wall` decides whether the last trial and ephemeral
/// leases have ended. Void records have no effect on the old values of later entries.
std::vector<AuditEntry> audit_log(const Authority& authority, Wall wall,
                                  AuditScope scope = AuditScope::kStanding,
                                  std::size_t limit = SIZE_MAX);

/// The name of an admin key, its fingerprint if it has none, or "(root)".
std::string signer_name(const Authority& authority, const Key& key);

}  // namespace ginnel::records
