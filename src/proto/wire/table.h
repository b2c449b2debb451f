// Replication of a hub's peer table: a snapshot followed by sequenced deltas.
//
//   SNAPSHOT_BEGIN   0  table epoch u64le   8  table sequence u32le   12  entry count u32le
//   TABLE_ENTRIES    0  repeated entries
//   SNAPSHOT_END     0  table sequence u32le
//   DELTA            0  table sequence u32le   4  op u8   5  entry, or id for a removal
//   SNAPSHOT_REQUEST 0  table epoch u64le   8  table sequence u32le
//   CERTIFICATE_REQUEST  repeated ids
//   CERTIFICATES         repeated certificates, each a blob16
//
//   entry            0  flags u8   1  relay index u24le   4  id
//                   21  certificate blob16, or its hash 16   …  network info blob16
//
// Certificates are opaque here. Parsed messages borrow from the body.
#pragma once
#include <optional>
#include <span>

#include "crypto/hash.h"
#include "proto/wire/control_message.h"
#include "proto/wire/fields.h"
#include "proto/wire/network_info.h"
#include "proto/wire/registration.h"

namespace ginnel::wire {

// Refers to a certificate. It only has to resist second preimages, so 128 bits suffice.
using ChainHash = std::array<std::byte, 16>;
ChainHash chain_hash(ConstBytes chain);

struct TableEntry {
  enum class State : std::uint8_t { kOnline = 1, kUnreachable = 2 };
  static constexpr std::size_t kBytesMax =
      4 + kIdBytes + 2 + kCertificateBytesMax + 2 + NetworkInfo::kBytesMax;

  State state = State::kOnline;
  std::uint32_t relay_index = 0;  // 0 if not reachable by relay
  Id id;
  ConstBytes certificate;  // if empty, `hash` is sent instead
  ChainHash hash{};
  ConstBytes network_info;  // see parse_network_info()
};
std::size_t table_entry_bytes(const TableEntry& entry);
void encode(const TableEntry& entry, Writer& w);

// Iterates over encoded table entries.
class TableEntryReader {
 public:
  explicit TableEntryReader(ConstBytes entries) : reader_(entries) {}
  // Returns nullopt at the end or on a parse error (see drop()).
  std::optional<TableEntry> next();
  std::optional<Drop> drop() const { return drop_; }

 private:
  Reader reader_;
  std::optional<Drop> drop_;
};

struct SnapshotBegin {
  static constexpr ControlType kControlType = ControlType::kSnapshotBegin;
  static constexpr std::size_t kBytesMax = 16;

  TablePosition position;
  std::uint32_t entry_count = 0;
  friend bool operator==(const SnapshotBegin&, const SnapshotBegin&) = default;
};
Result<SnapshotBegin, Drop> parse_snapshot_begin(ConstBytes body);
void encode(const SnapshotBegin& message, Writer& w);

struct TableEntries {
  static constexpr ControlType kControlType = ControlType::kTableEntries;
  static constexpr std::size_t kBytesMax = std::size_t{16} << 10;

  std::span<const TableEntry> entries;
};
void encode(const TableEntries& message, Writer& w);

struct SnapshotEnd {
  static constexpr ControlType kControlType = ControlType::kSnapshotEnd;
  static constexpr std::size_t kBytesMax = 4;

  std::uint32_t sequence = 0;
  friend bool operator==(const SnapshotEnd&, const SnapshotEnd&) = default;
};
Result<SnapshotEnd, Drop> parse_snapshot_end(ConstBytes body);
void encode(const SnapshotEnd& message, Writer& w);

struct Delta {
  enum class Op : std::uint8_t { kAdd = 1, kChange = 2, kRemove = 3 };
  static constexpr ControlType kControlType = ControlType::kDelta;
  static constexpr std::size_t kBytesMax = 5 + TableEntry::kBytesMax;

  std::uint32_t sequence = 0;
  Op op = Op::kAdd;
  TableEntry entry;  // for kAdd and kChange
  Id removed;        // for kRemove
};
Result<Delta, Drop> parse_delta(ConstBytes body);
void encode(const Delta& delta, Writer& w);

struct SnapshotRequest {
  static constexpr ControlType kControlType = ControlType::kSnapshotRequest;
  static constexpr std::size_t kBytesMax = 12;

  TablePosition position;
  friend bool operator==(const SnapshotRequest&, const SnapshotRequest&) = default;
};
Result<SnapshotRequest, Drop> parse_snapshot_request(ConstBytes body);
void encode(const SnapshotRequest& message, Writer& w);

struct CertificateRequest {
  static constexpr ControlType kControlType = ControlType::kCertificateRequest;
  static constexpr std::size_t kNodesMax = 1024;
  static constexpr std::size_t kBytesMax = kNodesMax * kIdBytes;

  std::vector<Id> nodes;
};
Result<CertificateRequest, Drop> parse_certificate_request(ConstBytes body);
void encode(const CertificateRequest& message, Writer& w);

struct Certificates {
  static constexpr ControlType kControlType = ControlType::kCertificates;
  static constexpr std::size_t kBytesMax = TableEntries::kBytesMax;

  std::vector<ConstBytes> chains;
};
Result<Certificates, Drop> parse_certificates(ConstBytes body);
void encode(const Certificates& message, Writer& w);

}  // namespace ginnel::wire
