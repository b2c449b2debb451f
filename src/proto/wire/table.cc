#include "proto/wire/table.h"

#include <algorithm>

#include "crypto/hash.h"

namespace ginnel::wire {
namespace {

constexpr std::size_t kEntryFixedBytes = 4 + kIdBytes;  // flags, relay index, id
constexpr std::uint8_t kStateMask = 3;
constexpr std::uint8_t kCertificateByHash = 4;

bool is_valid_entry_state(int state) { return state == 1 || state == 2; }

bool is_valid_chain_size(ConstBytes chain) {
  return !chain.empty() && chain.size() <= kCertificateBytesMax;
}

Result<TableEntry, Drop> read_table_entry(Reader& r) {
  TableEntry entry;
  const std::uint8_t flags = r.u8();
  entry.relay_index = r.u24le();
  const auto id = read_id(r);
  if (!id || !is_valid_entry_state(flags & ~kCertificateByHash)) return parse_error(r);
  entry.id = *id;
  entry.state = static_cast<TableEntry::State>(flags & kStateMask);
  if ((flags & kCertificateByHash) != 0) {
    std::ranges::copy(r.take(entry.hash.size()), entry.hash.begin());
  } else {
    entry.certificate = read_blob16(r);
    if (!is_valid_chain_size(entry.certificate)) return parse_error(r);
  }
  entry.network_info = read_blob16(r);
  if (!r.ok() || entry.network_info.size() > NetworkInfo::kBytesMax)
    return parse_error(r, Drop::kTooLong);
  return entry;
}

}  // namespace

ChainHash chain_hash(ConstBytes chain) {
  const crypto::Digest digest = crypto::sha256({chain});
  ChainHash out{};
  std::copy_n(digest.begin(), out.size(), out.begin());
  return out;
}

std::size_t table_entry_bytes(const TableEntry& entry) {
  const std::size_t certificate_bytes =
      entry.certificate.empty() ? entry.hash.size() : 2 + entry.certificate.size();
  return kEntryFixedBytes + certificate_bytes + 2 + entry.network_info.size();
}

void encode(const TableEntry& entry, Writer& w) {
  if (entry.certificate.size() > kCertificateBytesMax) return fail(w);
  if (entry.network_info.size() > NetworkInfo::kBytesMax) return fail(w);
  const bool by_hash = entry.certificate.empty();
  w.u8(static_cast<std::uint8_t>(static_cast<std::uint8_t>(entry.state) |
                                 (by_hash ? kCertificateByHash : 0)));
  w.u24le(entry.relay_index);
  write_id(w, entry.id);
  if (by_hash) {
    w.put(entry.hash);
  } else {
    write_blob16(w, entry.certificate);
  }
  write_blob16(w, entry.network_info);
}

std::optional<TableEntry> TableEntryReader::next() {
  if (drop_ || reader_.remaining() == 0) return std::nullopt;
  const auto entry = read_table_entry(reader_);
  if (!entry) {
    drop_ = entry.error();
    return std::nullopt;
  }
  return *entry;
}

Result<SnapshotBegin, Drop> parse_snapshot_begin(ConstBytes body) {
  Reader r(body);
  SnapshotBegin out;
  out.position.epoch = r.u64le();
  out.position.sequence = r.u32le();
  out.entry_count = r.u32le();
  return finish(r, out);
}

void encode(const SnapshotBegin& message, Writer& w) {
  w.u64le(message.position.epoch).u32le(message.position.sequence).u32le(message.entry_count);
}

void encode(const TableEntries& message, Writer& w) {
  for (const TableEntry& entry : message.entries) encode(entry, w);
}

Result<SnapshotEnd, Drop> parse_snapshot_end(ConstBytes body) {
  Reader r(body);
  const SnapshotEnd out{r.u32le()};
  return finish(r, out);
}

void encode(const SnapshotEnd& message, Writer& w) { w.u32le(message.sequence); }

Result<Delta, Drop> parse_delta(ConstBytes body) {
  Reader r(body);
  Delta out;
  out.sequence = r.u32le();
  const std::uint8_t op = r.u8();
  if (op < 1 || op > 3) return parse_error(r);
  out.op = static_cast<Delta::Op>(op);
  if (out.op == Delta::Op::kRemove) {
    const auto id = read_id(r);
    if (!id) return parse_error(r);
    out.removed = *id;
    return finish(r, out);
  }
  const auto entry = read_table_entry(r);
  if (!entry) return Fail(entry.error());
  out.entry = *entry;
  return finish(r, out);
}

void encode(const Delta& delta, Writer& w) {
  w.u32le(delta.sequence).u8(static_cast<std::uint8_t>(delta.op));
  if (delta.op == Delta::Op::kRemove) {
    write_id(w, delta.removed);
  } else {
    encode(delta.entry, w);
  }
}

Result<SnapshotRequest, Drop> parse_snapshot_request(ConstBytes body) {
  Reader r(body);
  SnapshotRequest out;
  out.position.epoch = r.u64le();
  out.position.sequence = r.u32le();
  return finish(r, out);
}

void encode(const SnapshotRequest& message, Writer& w) {
  w.u64le(message.position.epoch).u32le(message.position.sequence);
}

Result<CertificateRequest, Drop> parse_certificate_request(ConstBytes body) {
  if (body.size() > CertificateRequest::kBytesMax) return Fail(Drop::kTooLong);
  CertificateRequest out;
  for (Reader r(body); r.remaining() > 0;) {
    const auto id = read_id(r);
    if (!id || !r.ok()) return parse_error(r);
    out.nodes.push_back(*id);
  }
  return out;
}

void encode(const CertificateRequest& message, Writer& w) {
  for (const Id& id : message.nodes) write_id(w, id);
}

Result<Certificates, Drop> parse_certificates(ConstBytes body) {
  if (body.size() > Certificates::kBytesMax) return Fail(Drop::kTooLong);
  Certificates out;
  for (Reader r(body); r.remaining() > 0;) {
    out.chains.push_back(read_blob16(r));
    if (!r.ok() || !is_valid_chain_size(out.chains.back())) return parse_error(r);
  }
  return out;
}

void encode(const Certificates& message, Writer& w) {
  for (const ConstBytes chain : message.chains) write_blob16(w, chain);
}

}  // namespace ginnel::wire
