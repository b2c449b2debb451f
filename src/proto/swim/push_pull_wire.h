// Stream-only messages: push/pull state and length-prefixed user messages.
//
//   06 | {Join, Nodes, UserStateLen} | Nodes x node | raw user state
//   08 | {UserMsgLen} | raw
//   node = {Addr, Incarnation, Meta, Name, Port, State, Vsn}
//
//   ByteVector out;
//   write(PushPullHeader{.join = true, .nodes = 2, .user_state_bytes = 0}, out);
//   write(NodeState{...}, out);  write(NodeState{...}, out);
//
//   auto reader = PushPullReader::parse(body);
//   while (auto node = reader->next()) ...
//
// The reader borrows from the message.
#pragma once
#include "proto/swim/msgpack.h"
#include "proto/swim/wire.h"

namespace ginnel::swim {

// The values are part of the wire format.
enum class State : std::uint8_t { kAlive = 0, kSuspect = 1, kDead = 2, kLeft = 3 };

struct PushPullHeader {
  bool join = false;
  std::size_t nodes = 0;
  std::size_t user_state_bytes = 0;
};

struct NodeState {
  std::string_view name;
  Endpoint endpoint;  // unspecified if the address was not 4 or 16 bytes
  ConstBytes meta;
  Incarnation incarnation;
  State state = State::kAlive;
  Vsn vsn = kNoVsn;

  Alive alive() const { return {incarnation, name, endpoint, meta, vsn}; }
};

void write(const PushPullHeader& header, ByteVector& out);  // with the type byte
void write(const NodeState& state, ByteVector& out);
void write_user(ConstBytes message, ByteVector& out);  // the whole message for a stream

class PushPullReader {
 public:
  // Validates the whole body up front, so next() cannot fail.
  static Result<PushPullReader, Drop> parse(ConstBytes body);

  const PushPullHeader& header() const { return header_; }
  std::optional<NodeState> next();
  ConstBytes user_state() const { return user_state_; }

 private:
  PushPullReader(const PushPullHeader& header, const MsgpackReader& nodes)
      : header_(header), nodes_(nodes), remaining_(header.nodes) {}

  PushPullHeader header_;
  MsgpackReader nodes_;
  std::size_t remaining_;
  ConstBytes user_state_;
};

// Returns the payload of a stream user message.
Result<ConstBytes, Drop> parse_user(ConstBytes body);

// Incrementally detects the end of a stream message, without rescanning completed parts.
class MessageScanner {
 public:
  // `message` is everything received so far, starting with the type byte. Returns true once it is
  // complete.
  Result<bool, Drop> scan(ConstBytes message);

 private:
  Result<bool, Drop> scan_header(ConstBytes message);
  Result<bool, Drop> scan_nodes(ConstBytes message);

  std::size_t offset_ = 0;  // bytes already scanned
  std::size_t nodes_left_ = 0;
  std::size_t tail_bytes_ = 0;
};

}  // namespace ginnel::swim
