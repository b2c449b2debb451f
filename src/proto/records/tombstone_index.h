// Which records have lost their effect, according to some Tombstones and later changes.
#pragma once
#include <map>
#include "proto/records/record_set.h"

namespace ginnel::records {

// The node or WireGuard client that `record` is about, if a tombstone can replace its kind.
std::optional<Id> replaceable_subject(const Record& record);

// One value that a record sets, such as one tag of one node.
struct Field {
  std::size_t kind = 0;
  Subject subject{};
  std::string name{};
  friend auto operator<=>(const Field&, const Field&) = default;
};
// Empty unless later records can supersede this one.
std::vector<Field> fields_of(const Record& record);

// The result does not depend on the order in which records are added.
class TombstoneIndex {
 public:
  TombstoneIndex() = default;
  explicit TombstoneIndex(std::vector<RecordPtr> list);
  // Takes any record. Returns true if that changes contains() or lists().
  bool add(const Record& record);

  bool contains(const Id& id) const { return ids_.contains(id); }
  bool retires(std::string_view name) const { return names_.contains(name); }
  // The version of the record with which the signer of `record` has set `field` again, if it has.
  std::optional<std::uint64_t> successor_of(const Record& record, const Field& field) const;
  // Whether its signer has set each of its fields again.
  bool supersedes(const Record& record) const;
  // Whether its signer has listed its version, and the successors that it names are accounted for.
  bool lists(const Record& record) const;
  // Whether the record is listed, and other records take away as much.
  bool replaces(const Record& record) const;
  // How many versions the mark's signer has listed, up to that of the mark.
  std::uint32_t count_listed(const Watermark& mark) const;

 private:
  struct Signer {
    std::map<Field, std::uint64_t> newest;
    std::set<std::uint64_t> changes;    // the versions of the records with fields
    std::vector<std::uint64_t> listed;  // sorted and unique
    // Versions whose successors are yet to arrive, newest first.
    std::multimap<std::uint64_t, std::vector<std::uint64_t>, std::greater<>> waiting;

    bool list_waiting();
  };

  std::set<Id> ids_;
  std::set<std::string, std::less<>> names_;
  std::map<Key, Signer> signers_;
};

}  // namespace ginnel::records
