// Names match docs/protocol.md.
#include "node/testing/message_fuzzer.h"
#include "proto/kv/messages.h"
#include "proto/wire/kv_channels.h"
#include "proto/wire/parcel.h"

namespace ginnel::node {

// Takes another node's address, and claims to be the earlier enrollment.
records::Lease MessageFuzzer::hostile_lease(const LocalIdentity& holder) {
  records::Lease out = forgery::certificate_of(holder).grant();
  out.ipv4 = forgery::certificate_of(random_identity()).grant().ipv4;
  out.has_suffix = rng_.chance(0.5);
  out.enrolled_at -= rng_.below(100);
  out.expiry = rng_.chance(0.5) ? records::kSecondsMax : out.enrolled_at;
  out.contestable_until = records::kSecondsMax;
  return out;
}

records::RecordPtr MessageFuzzer::hostile_record() {
  using namespace records;
  const LocalIdentity& me = params_.attacker;
  const LocalIdentity& other = params_.others[rng_.below(params_.others.size())];
  const Certificate theirs = forgery::certificate_of(other);
  const Key key = crypto::derive_public_key(me.identity);
  const Policy deny_all{acl::Rules(1)};
  const wire::RouteAdvertisement routes{{kAllIpv4, Prefix::host(theirs.ipv6())}, {other.id()}};
  const Body all[] = {
      Appointment{key, "mallory", me.id(), theirs.settings()},
      KeptRecords{},
      Removal{theirs.invitation->signer, {}, {}},
      Invitation{.key = key, .predecessors = {Id(Role::kPeer, other.id().uuid())}},
      Cancellation{theirs.invitation->hash, true},
      Confirmation{{rng_.array<20>()}},
      Revocation{other.id()},
      Tagging{other.id(), {{"role", "none"}}},
      Naming{other.id(), "nobody"},
      deny_all,
      PendingPolicy{{.dns = {.aliases = {{"wiki", "mallory"}}}}, 60},
      Vote{other.id(), false},
      Recovery{me.id(), params_.epoch, rng_.u32() % 64, 0},
      StoreLocation{{2, {}, me.id()}},
      Ownership{Id(Role::kPeer, other.id().uuid()), Owner{"mallory"}, 1},
      Offboarding{{"mallory"}},
      WgClient{theirs.session, me.id(), theirs.name, theirs.grant().ipv4},
      Tombstones{{Id(Role::kPeer, other.id().uuid())}, {theirs.name}, {{rng_.u64(), {}}}},
      Summary{rng_.u64(), {theirs.invitation->hash}},
      Rebinding{other.id(), theirs.session, me.id()},
      hostile_lease(other),
      UseCount{theirs.invitation->hash, UINT32_MAX},
      records::HubInfo{crypto::derive_public_key(random_identity().session), {params_.victim}, {}},
      Routes{random_identity().chain, routes},
      Departure{other.chain},
      NetworkLevel{},
      WgProfile{Id(Role::kPeer, other.id().uuid()), theirs.session, me.id()},
      Reservation{{theirs.grant().ipv4}},
      Opaque{static_cast<std::uint32_t>(kKnownKinds) + rng_.u32() % 100}};
  static_assert(std::extent_v<decltype(all)> == std::variant_size_v<Body>);
  return forgery::sign(me, {rng_.u64(), to_seconds(params_.wall)}, all[rng_.below(std::size(all))]);
}

std::vector<records::RecordPtr> MessageFuzzer::hostile_records() {
  std::vector<records::RecordPtr> out;
  while (records::encode_records(out).size() < 600) records::append_new(out, {hostile_record()});
  const records::RecordPtr genuine = forgery::certificate_of(random_identity()).invitation;
  if (rng_.chance(0.2)) out.back() = forgery::tamper(*genuine, out.back()->body);
  return out;
}

// Every certificate reveals its invitation, but not the token's key.
void MessageFuzzer::join(Impostor& to) {
  const records::Certificate theirs = forgery::certificate_of(random_identity());
  const records::SigningKey& key = params_.attacker.identity;
  const records::Enrollment enrollment =
      rng_.chance(0.5) ? theirs.grant().enrollment
                       : records::sign_enrollment(*theirs.invitation, key, key, "alice");
  to.send(wire::Join{records::encode_records(std::array{theirs.appointment, theirs.invitation}),
                     records::encode(enrollment), wire::kWireVersion});
}

void MessageFuzzer::proof(Impostor& to) {
  to.send(wire::FrameType::kProof, records::encode_records(hostile_records()));
}

// An offer, followed by the evidence of a conflict.
void MessageFuzzer::lease(Impostor& to) {
  std::vector<records::RecordPtr> list;
  for (const bool is_forged : {true, rng_.chance(0.5)}) {
    const LocalIdentity& holder = random_identity();
    std::ranges::copy(forgery::certificate_of(holder).list(), std::back_inserter(list));
    if (is_forged)
      list.back() =
          forgery::sign(params_.attacker, forgery::header_at(params_.wall), hostile_lease(holder));
  }
  to.send(wire::FrameType::kLease, records::encode_records(list));
}

void MessageFuzzer::replication(Impostor& to) {
  using namespace records::message;
  const Have hashes{{rng_.array<20>(), forgery::certificate_of(random_identity()).lease->hash},
                    rng_.chance(0.5)};
  const Message all[] = {Sync{records::Audience(rng_.below(5)), {}, rng_.chance(0.5)}, hashes,
                         Want{hashes}, Stored{hashes.hashes}};
  to.send(wire::ControlType::kRecords, records::encode(all[rng_.below(std::size(all))]));
  for (int i = 0; i < 4; ++i) to.send_records(hostile_records());
}

const std::vector<MessageFuzzer::Generator>& MessageFuzzer::generators() {
  static const std::vector<Generator> all{
      {"HELLO", &MessageFuzzer::hello},
      {"JOIN", &MessageFuzzer::join},
      {"REJECTED", &MessageFuzzer::rejected},
      {"GOODBYE", &MessageFuzzer::goodbye},
      {"PING", &MessageFuzzer::ping},
      {"PONG", &MessageFuzzer::pong},
      {"NUMBERED", &MessageFuzzer::numbered},
      {"ACK", &MessageFuzzer::ack},
      {"REPAIRED", &MessageFuzzer::repaired},
      {"LOSS_REPORT", &MessageFuzzer::losses},
      {"ORIGINAL", &MessageFuzzer::original},
      {"COPY", &MessageFuzzer::copy},
      {"COPY_REQUEST", &MessageFuzzer::copy_request},
      {"STANDBY", &MessageFuzzer::standby},
      {"STANDBY_ACK", &MessageFuzzer::standby_ack},
      {"REGISTER", &MessageFuzzer::register_},
      {"REGISTERED", &MessageFuzzer::registered},
      {"HEARTBEAT", &MessageFuzzer::heartbeat},
      {"HEARTBEAT_ACK", &MessageFuzzer::heartbeat_ack},
      {"RELAY_RATE", &MessageFuzzer::relay_rate},
      {"RELAY_BIND", &MessageFuzzer::relay_bind},
      {"RELAY_BOUND", &MessageFuzzer::relay_bound},
      {"MEASURE", &MessageFuzzer::measure},
      {"MEASURE_ACK", &MessageFuzzer::measure_ack},
      {"PORT_SEARCH", &MessageFuzzer::port_search},
      {"TRIAL", &MessageFuzzer::trial},
      {"ADDRESS_CHECK", &MessageFuzzer::address_check},
      {"ADDRESS_CHALLENGE", &MessageFuzzer::address_challenge},
      {"SEARCH_REQUEST", &MessageFuzzer::search_request},
      {"SEARCH_GRANT", &MessageFuzzer::search_grant},
      {"CALL_ME_MAYBE", &MessageFuzzer::call_me_maybe},
      {"PROBE", &MessageFuzzer::probe},
      {"PROBE_RESPONSE", &MessageFuzzer::probe_response},
      {"CHECK", &MessageFuzzer::check},
      {"CHECK_ACK", &MessageFuzzer::checked},
      {"DIAL_ME", &MessageFuzzer::dial_me},
      {"KCP", &MessageFuzzer::kcp},
      {"KCP_WINDOW", &MessageFuzzer::kcp_back},
      {"DATAGRAM", &MessageFuzzer::datagram},
      {"FRAGMENT", &MessageFuzzer::fragment},
      {"GOSSIP", &MessageFuzzer::gossip},
      {"ELECTION", &MessageFuzzer::election},
      {"MASTER", &MessageFuzzer::master},
      {"CONF_CHANGE_REQUEST", &MessageFuzzer::conf_change},
      {"EXTERNAL_LEADER", &MessageFuzzer::holder},
      {"LOCK_REQUEST", &MessageFuzzer::lock},
      {"LOCK_RESPONSE", &MessageFuzzer::locked},
      {"kv request", &MessageFuzzer::kv_request},
      {"kv response", &MessageFuzzer::kv_response},
      {"LINKS_REQUEST", &MessageFuzzer::links_request},
      {"LINKS", &MessageFuzzer::links},
      {"DIRECTORY", &MessageFuzzer::update},
      {"WATCH", &MessageFuzzer::watch},
      {"PROFILE", &MessageFuzzer::profile},
      {"ANNOUNCE", &MessageFuzzer::announce},
      {"HEALTH", &MessageFuzzer::health},
      {"SIGHTINGS_REQUEST", &MessageFuzzer::sightings_request},
      {"SIGHTINGS", &MessageFuzzer::sightings},
      {"DENIED", &MessageFuzzer::denied},
      {"RESYNC_REQUEST", &MessageFuzzer::resync_request},
      {"RESYNC_RESPONSE", &MessageFuzzer::resync_response},
      {"RECORDS", &MessageFuzzer::replication},
      {"PROOF", &MessageFuzzer::proof},
      {"LEASE", &MessageFuzzer::lease},
      {"RENEW", &MessageFuzzer::renew},
      {"MESSAGE_ACK", &MessageFuzzer::taken},
      {"MESSAGE_NACK", &MessageFuzzer::not_taken},
      {"CREDIT", &MessageFuzzer::credit},
      {"MESSAGE_FAILED", &MessageFuzzer::message_failed},
      {"RECALL", &MessageFuzzer::recall},
      {"GOAWAY", &MessageFuzzer::go_away},
      {"CANCEL", &MessageFuzzer::cancel},
      {"KCP_STREAM_RESET", &MessageFuzzer::kcp_stream_reset},
      {"STREAM_RESET", &MessageFuzzer::stream_reset},
  };
  return all;
}

void MessageFuzzer::kv_request(Impostor& to) {
  const kv::Operation all[] = {
      kv::Probe(),    kv::Get{"a"},       kv::Scan(), kv::Changes{"", rng_.u64()},
      kv::Write{"a"}, kv::Inspect(),      kv::Stop(), kv::Dump(),
      kv::Load(),     kv::ResetFence{"a"}};
  ByteVector parcel(wire::ParcelHeader::kBytesMax);
  Writer w(parcel);
  encode(wire::ParcelHeader{.is_transient = true, .deadline_ms = rng_.u32()}, w);
  parcel.resize(w.size());
  const kv::Request request{{.hub = random_identity().id()}, all[rng_.index(std::size(all))]};
  std::ranges::copy(kv::encode(request), std::back_inserter(parcel));
  send_kv(to, KcpStreamKind::kRequests, parcel);
}

void MessageFuzzer::kv_response(Impostor& to) {
  send_kv(to, KcpStreamKind::kReplies, wire::encode_reply({.data = kv::encode(kv::Response())}));
}

void MessageFuzzer::send_kv(Impostor& to, KcpStreamKind kind, ConstBytes body) {
  const std::string channel(rng_.chance(0.5) ? wire::kKvChannel : wire::kKvPageChannel);
  if (to.channels()) (void)to.channels()->send({kind, channel}, message_id(), body);
}

}  // namespace ginnel::node
