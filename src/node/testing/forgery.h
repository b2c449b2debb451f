// Builds the records and certificates that the holder of a key could sign, entitled to or not.
#pragma once
#include "node/core/identity/bootstrap.h"
#include "proto/records/codec.h"
#include "proto/records/replicator.h"

namespace ginnel::node::forgery {

inline records::Certificate certificate_of(const LocalIdentity& node) {
  return records::parse_certificate(node.chain).value();
}

inline records::Header header_at(Wall wall) {
  return {records::next_version(wall, 0), records::to_seconds(wall)};
}

/// Signs with the node's identity key.
inline records::RecordPtr sign(const LocalIdentity& node, const records::Header& header,
                               records::Body body) {
  return records::sign_record(node.identity, node.network, header, std::move(body));
}

/// Returns a newer record that has another body, but still the signer and signature of `original`.
inline records::RecordPtr tamper(records::Record original, records::Body body) {
  ++original.version;
  const records::RecordPtr other =
      records::sign_record(records::SigningKey(original.signer.bytes()), {}, original, body);
  ByteVector bytes = other->bytes();
  std::ranges::copy(original.signer.bytes(), bytes.begin());
  std::ranges::copy(original.signature.bytes(), bytes.end() - crypto::kSignatureBytes);
  return records::parse_record(bytes);
}

/// Returns a newer certificate for `node`, with a lease of `address` from `hub`.
inline ByteVector renumber(const LocalIdentity& node, const Address& address,
                           const LocalIdentity& hub) {
  records::Certificate out = certificate_of(node);
  records::Lease lease = out.grant();
  lease.ipv4 = address;
  out.lease = sign(hub, {out.lease->version + 1, out.lease->time}, lease);
  ++out.sequence;
  return records::sign_certificate(out, node.identity);
}

/// The body of a RECORDS message that pushes `list`.
inline ByteVector transfer(const std::vector<records::RecordPtr>& list) {
  records::message::Transfer out;
  for (const records::RecordPtr& record : list) out.items.push_back({record->bytes(), 0});
  return records::encode(records::message::Message(out));
}

/// The node's membership, followed by its claim to be a hub at `endpoint`.
inline std::vector<records::RecordPtr> hub_records(const LocalIdentity& node,
                                                   const Endpoint& endpoint, Wall wall) {
  std::vector<records::RecordPtr> out = certificate_of(node).list();
  out.push_back(sign(node, header_at(wall),
                     records::HubInfo{crypto::derive_public_key(node.session), {endpoint}, {}}));
  return out;
}

}  // namespace ginnel::node::forgery
