#include "proto/swim/wire.h"

#include "base/reader.h"
#include "base/writer.h"
#include "proto/swim/go_struct.h"
#include "proto/swim/limits.h"

namespace ginnel::swim {

static Fields with_source(Fields out, Endpoint& source, std::string_view& node) {
  out.push_back(omit_if(source.address.is_unspecified(), {"SourceAddr", source.address}));
  out.push_back(omit_if(source.port == 0, {"SourcePort", source.port}));
  out.push_back(omit_if(node.empty(), {"SourceNode", node, kNameBytesMax}));
  return out;
}

static Fields fields(Ping& m) {
  return with_source({{"SeqNo", m.seq}, {"Node", m.node, kNameBytesMax}}, m.source, m.source_node);
}

static Fields fields(IndirectPing& m) {
  return with_source({{"SeqNo", m.seq},
                      {"Target", m.target.address},
                      {"Port", m.target.port},
                      {"Node", m.node, kNameBytesMax},
                      {"Nack", m.nack}},
                     m.source, m.source_node);
}

static Fields fields(Ack& m) { return {{"SeqNo", m.seq}, {"Payload", m.payload}}; }

static Fields fields(Nack& m) { return {{"SeqNo", m.seq}}; }

static Fields fields(ErrorReply& m) { return {{"Error", m.text}}; }

template <class Accusation>
  requires std::same_as<Accusation, Suspect> || std::same_as<Accusation, Dead>
static Fields fields(Accusation& m) {
  return {{"Incarnation", m.incarnation},
          {"Node", m.node, kNameBytesMax},
          {"From", m.from, kNameBytesMax}};
}

static Fields fields(Alive& m) {
  return {{"Incarnation", m.incarnation},  {"Node", m.node, kNameBytesMax},
          {"Addr", m.endpoint.address},    {"Port", m.endpoint.port},
          {"Meta", m.meta, kMetaBytesMax}, {"Vsn", m.vsn}};
}

Result<Ping, Drop> Ping::parse(ConstBytes body) { return parse_struct<Ping>(body); }
Result<IndirectPing, Drop> IndirectPing::parse(ConstBytes body) {
  return parse_struct<IndirectPing>(body);
}
Result<Ack, Drop> Ack::parse(ConstBytes body) { return parse_struct<Ack>(body); }
Result<Nack, Drop> Nack::parse(ConstBytes body) { return parse_struct<Nack>(body); }
Result<ErrorReply, Drop> ErrorReply::parse(ConstBytes body) {
  return parse_struct<ErrorReply>(body);
}
Result<Suspect, Drop> Suspect::parse(ConstBytes body) { return parse_struct<Suspect>(body); }
Result<Alive, Drop> Alive::parse(ConstBytes body) { return parse_struct<Alive>(body); }
Result<Dead, Drop> Dead::parse(ConstBytes body) { return parse_struct<Dead>(body); }

void write(const Ping& m, ByteVector& out) { write_struct(MessageType::kPing, m, out); }
void write(const IndirectPing& m, ByteVector& out) {
  write_struct(MessageType::kIndirectPing, m, out);
}
void write(const Ack& m, ByteVector& out) { write_struct(MessageType::kAck, m, out); }
void write(const Nack& m, ByteVector& out) { write_struct(MessageType::kNack, m, out); }
void write(const ErrorReply& m, ByteVector& out) { write_struct(MessageType::kError, m, out); }
void write(const Suspect& m, ByteVector& out) { write_struct(MessageType::kSuspect, m, out); }
void write(const Alive& m, ByteVector& out) { write_struct(MessageType::kAlive, m, out); }
void write(const Dead& m, ByteVector& out) { write_struct(MessageType::kDead, m, out); }

Result<StateDigest, Drop> StateDigest::parse(ConstBytes body) {
  Reader r(body);
  const StateDigest out{.is_response = r.u8() != 0, .hash = r.u64le()};
  if (!r.ok()) return Fail(Drop::kTooShort);
  return out;
}

void write(const StateDigest& message, ByteVector& out) {
  std::array<std::byte, 10> bytes{};
  Writer(bytes)
      .u8(static_cast<std::uint8_t>(MessageType::kDigest))
      .u8(message.is_response ? 1 : 0)
      .u64le(message.hash);
  for (const std::byte b : bytes) out.push_back(b);
}

}  // namespace ginnel::swim
