#include "proto/swim/serf/wire.h"

#include "base/reader.h"
#include "base/writer.h"
#include "proto/swim/authenticator.h"
#include "proto/swim/go_struct.h"
#include "proto/swim/limits.h"

namespace ginnel::swim::serf {
namespace {

// Go's net.UDPAddr.
struct UdpAddr {
  Endpoint endpoint;
  std::string_view zone;
};

struct RelayHeader {
  UdpAddr address;
  std::string_view name;
};

Fields fields(UdpAddr& m) {
  return {{"IP", m.endpoint.address}, {"Port", m.endpoint.port}, {"Zone", m.zone}};
}

Fields fields(RelayHeader& m) { return {{"DestAddr", m.address}, {"DestName", m.name}}; }

template <class Message>
Result<Message, Drop> parse_with_ltime(ConstBytes body, Message defaults = {}) {
  auto out = parse_struct(body, std::move(defaults));
  if (out && out->ltime > kLtimeMax) return Fail(Drop::kMalformed);
  return out;
}

}  // namespace

static Fields fields(JoinIntent& m) {
  return {{"LTime", m.ltime}, {"Node", m.node, kNameBytesMax}};
}

static Fields fields(LeaveIntent& m) {
  return {{"LTime", m.ltime}, {"Node", m.node, kNameBytesMax}, {"Prune", m.prune}};
}

static Fields fields(UserEvent& m) {
  return {{"LTime", m.ltime}, {"Name", m.name}, {"Payload", m.payload}, {"CC", m.coalesce}};
}

static Fields fields(Query& m) {
  return {{"LTime", m.ltime},
          {"ID", m.id},
          {"Addr", m.source.address},
          {"Port", m.source.port},
          {"SourceNode", m.source_node, kNameBytesMax},
          {"Filters", m.filters, kFiltersMax},
          {"Flags", m.flags},
          {"RelayFactor", m.relay_factor},
          {"Timeout", m.timeout},
          {"Name", m.name},
          {"Payload", m.payload},
          omit_if(m.signed_at == 0, {"SignedAt", m.signed_at})};
}

static Fields fields(QueryResponse& m) {
  return {{"LTime", m.ltime},
          {"ID", m.id},
          {"From", m.from, kNameBytesMax},
          {"Flags", m.flags},
          {"Payload", m.payload}};
}

static Fields fields(KeyRequest& m) { return {{"Key", m.key}}; }

static Fields fields(KeyResponse& m) {
  return {{"Result", m.result},
          {"Message", m.message},
          {"Keys", m.keys},
          {"PrimaryKey", m.primary_key}};
}

static Fields fields(ConflictResponse& m) {
  return {{"Name", m.name},
          {"Addr", m.endpoint.address},
          {"Port", m.endpoint.port},
          {"Tags", m.tags},
          {"Status", m.status},
          {"ProtocolMin", m.vsn.p_min},
          {"ProtocolMax", m.vsn.p_max},
          {"ProtocolCur", m.vsn.p_cur},
          {"DelegateMin", m.vsn.d_min},
          {"DelegateMax", m.vsn.d_max},
          {"DelegateCur", m.vsn.d_cur}};
}

Result<JoinIntent, Drop> JoinIntent::parse(ConstBytes body) {
  return parse_with_ltime<JoinIntent>(body);
}
Result<LeaveIntent, Drop> LeaveIntent::parse(ConstBytes body) {
  return parse_with_ltime<LeaveIntent>(body);
}
Result<UserEvent, Drop> UserEvent::parse(ConstBytes body) {
  // "CC: zero value is compatible with Serf 0.1"
  return parse_with_ltime(body, UserEvent{.coalesce = false});
}
Result<Query, Drop> Query::parse(ConstBytes body) { return parse_with_ltime<Query>(body); }
Result<QueryResponse, Drop> QueryResponse::parse(ConstBytes body) {
  return parse_with_ltime<QueryResponse>(body);
}
Result<KeyRequest, Drop> KeyRequest::parse(ConstBytes body) {
  return parse_struct<KeyRequest>(body);
}
Result<KeyResponse, Drop> KeyResponse::parse(ConstBytes body) {
  return parse_struct<KeyResponse>(body);
}

Result<Relay, Drop> Relay::parse(ConstBytes body) {
  MsgpackReader r(body);
  const Relay out{read_struct<RelayHeader>(r).address.endpoint, r.rest()};
  if (r.error()) return Fail(*r.error());
  if (out.message.empty()) return Fail(Drop::kEmpty);
  if (out.to.address.is_unspecified() || out.to.port == 0) return Fail(Drop::kBadAddress);
  return out;
}

void write(const JoinIntent& m, ByteVector& out) { write_struct(Type::kJoin, m, out); }
void write(const LeaveIntent& m, ByteVector& out) { write_struct(Type::kLeave, m, out); }
void write(const UserEvent& m, ByteVector& out) { write_struct(Type::kUserEvent, m, out); }
void write(const Query& m, ByteVector& out) { write_struct(Type::kQuery, m, out); }
void write(const QueryResponse& m, ByteVector& out) { write_struct(Type::kQueryResponse, m, out); }
void write(const KeyRequest& m, ByteVector& out) { write_struct(Type::kKeyRequest, m, out); }
void write(const KeyResponse& m, ByteVector& out) { write_struct(Type::kKeyResponse, m, out); }
void write(const ConflictResponse& m, ByteVector& out) {
  write_struct(Type::kConflictResponse, m, out);
}

void write(const Relay& m, ByteVector& out) {
  write_struct(Type::kRelay, RelayHeader{.address = {.endpoint = m.to}}, out);
  out.insert(out.end(), m.message.begin(), m.message.end());
}

Result<SignedEvent, Drop> SignedEvent::parse(ConstBytes bytes) {
  Reader r(bytes);
  const SignedEvent out{r.take(kSignatureBytes), r.u64le(), as_string_view(r.take(r.u8())),
                        r.rest()};
  if (!r.ok()) return Fail(Drop::kTooShort);
  return out;
}

ByteVector SignedEvent::bytes() const {
  ByteVector out(signature.size() + sizeof signed_at + 1 + sender.size() + payload.size());
  Writer w(out);
  w.put(signature).u64le(signed_at).u8(static_cast<std::uint8_t>(sender.size()));
  w.put(bytes_of(sender)).put(payload);
  return out;
}

}  // namespace ginnel::swim::serf
