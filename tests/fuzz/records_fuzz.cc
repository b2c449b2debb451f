// Parses the input as a certificate, a route advertisement, a relayed DNS query, a record and a
// list of records.
#include "base/assert.h"
#include "proto/records/audit.h"
#include "proto/records/registry.h"
#include "proto/records/retention.h"
#include "proto/records/testing/samples.h"
#include "proto/records/wg_client.h"
#include "proto/wire/relayed_query.h"
#include "proto/wire/signing.h"

namespace {

using namespace ginnel;
using namespace ginnel::records;
using records::testing::Samples;

void check_certificate(const Samples& samples, ConstBytes bytes) {
  const auto certificate = parse_certificate(bytes);
  if (!certificate) return;
  const Authority authority = samples.authority_of(samples.hub_id);
  GINNEL_ASSERT(wire::is_valid_name(authority.name_of(*certificate)));
  GINNEL_ASSERT(certificate->not_after() <= certificate->not_before() + kLeaseLifetime);
  GINNEL_ASSERT(!certificate->ipv6().is_v4());
  const bool is_accepted = authority.check(certificate->provenance()) == Verdict::kValid &&
                           authority.verify_signatures(*certificate) &&
                           is_signed_by_holder(*certificate, bytes);
  GINNEL_ASSERT(is_accepted == equal(bytes, samples.certificate));
}

void check_advertisement(ConstBytes bytes) {
  const auto advertisement = wire::parse<wire::RouteAdvertisement>(bytes);
  if (!advertisement) return;
  GINNEL_ASSERT(equal(wire::to_bytes(*advertisement), bytes));
}

void check_relayed_query(ConstBytes bytes) {
  const auto query = wire::parse<wire::RelayedQuery>(bytes);
  if (!query || bytes.size() > wire::RelayedQuery::kBytesMax / 2) return;
  const ByteVector encoded = wire::to_bytes(*query);
  const auto again = wire::parse<wire::RelayedQuery>(encoded);
  GINNEL_ASSERT(again.has_value());
  GINNEL_ASSERT(equal(wire::to_bytes(*again), encoded));
}

// Mutation cannot produce a valid signature, but a thief can.
RecordPtr sign_again(const Samples& samples, const Record& record) {
  for (const SigningKey* key : {&samples.root, &samples.admin, &samples.hub}) {
    if (crypto::derive_public_key(*key) == record.signer)
      return sign_record(*key, samples.network, record, record.body);
  }
  return sign_record(samples.node, samples.network, record, record.body);
}

void check_records(const Samples& samples, const Id& self, const std::vector<RecordPtr>& list) {
  Authority authority = samples.authority_of(self);
  for (const RecordPtr& record : list) {
    const RecordPtr genuine = sign_again(samples, *record);
    GINNEL_ASSERT(genuine && genuine->kind_name() == record->kind_name());
    if (genuine->hash != record->hash)
      GINNEL_ASSERT(!is_new(authority.insert(parse_unverified(record->bytes()))));
    authority.insert(parse_unverified(genuine->bytes()));
  }
  for (const Member& member : Registry(authority, {}).members()) {
    (void)authority.tags_of(member.membership);
    (void)authority.has_reached(member.membership.terms().checkpoint);
  }
  for (const WgClientState& client : wg_clients(authority))
    GINNEL_ASSERT(wire::is_valid_name(client.name) && client.addresses.front().is_v4());

  // A restart must not change what the node believes.
  std::vector<RecordPtr> stored;
  for (const auto& [hash, entry] : authority.set().entries()) stored.push_back(entry.record);
  Authority restarted(samples.network, self);
  restarted.load(stored);
  GINNEL_ASSERT(restarted.set().digest(Audience::kHistory) ==
                authority.set().digest(Audience::kHistory));
  GINNEL_ASSERT(audit_log(restarted, Wall{}, AuditScope::kWithVoid) ==
                audit_log(authority, Wall{}, AuditScope::kWithVoid));
  Collector collector(authority);
  for (const Wall wall : {Wall{}, to_wall(kSecondsMax)}) collector.collect(wall);
  (void)audit_log(authority, Wall{}, AuditScope::kWithVoid);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const Samples samples;
  const ConstBytes bytes = std::as_bytes(std::span(data, size));
  check_certificate(samples, bytes);
  check_advertisement(bytes);
  check_relayed_query(bytes);
  std::vector<RecordPtr> list = parse_records(bytes, parse_record);
  append_new(list, {parse_record(bytes)});
  if (list.empty()) return 0;
  for (const Id& self : {samples.hub_id, samples.node_id}) check_records(samples, self, list);
  return 0;
}
