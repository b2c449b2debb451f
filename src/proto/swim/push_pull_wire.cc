#include "proto/swim/push_pull_wire.h"

#include "proto/swim/go_struct.h"
#include "proto/swim/limits.h"

namespace ginnel::swim {
namespace {

struct UserHeader {
  std::size_t bytes = 0;
};

Fields fields(UserHeader& m) { return {{"UserMsgLen", m.bytes, kStreamBytesMax}}; }

// Treats truncation as "need more input", unless the size limit is already exceeded.
Result<bool, Drop> incomplete(Drop error, std::size_t bytes_so_far, std::size_t bytes_max) {
  if (error != Drop::kTooShort) return Fail(error);
  if (bytes_so_far > bytes_max) return Fail(Drop::kTooLarge);
  return false;
}

}  // namespace

static void read_value(MsgpackReader& r, State& state) {
  state = static_cast<State>(r.number<std::uint8_t>());
  if (state > State::kLeft) r.fail(Drop::kMalformed);
}

static void write_value(MsgpackWriter& w, State state) {
  w.number(static_cast<std::uint8_t>(state));
}

static Fields fields(PushPullHeader& m) {
  return {{"Nodes", m.nodes, kPushPullNodesMax},
          {"UserStateLen", m.user_state_bytes, kStreamBytesMax},
          {"Join", m.join}};
}

static Fields fields(NodeState& m) {
  return {{"Name", m.name, kNameBytesMax},
          {"Addr", m.endpoint.address},
          {"Port", m.endpoint.port},
          {"Meta", m.meta, kMetaBytesMax},
          {"Incarnation", m.incarnation},
          {"State", m.state},
          {"Vsn", m.vsn}};
}

void write(const PushPullHeader& header, ByteVector& out) {
  write_struct(MessageType::kPushPull, header, out);
}

void write(const NodeState& state, ByteVector& out) {
  MsgpackWriter w(out);
  write_value(w, state);
}

void write_user(ConstBytes message, ByteVector& out) {
  write_struct(MessageType::kUser, UserHeader{message.size()}, out);
  out.insert(out.end(), message.begin(), message.end());
}

Result<PushPullReader, Drop> PushPullReader::parse(ConstBytes body) {
  MsgpackReader r(body);
  const auto header = read_struct<PushPullHeader>(r);
  PushPullReader out(header, r);
  for (std::size_t i = 0; i < header.nodes && !r.error(); ++i) read_struct<NodeState>(r);
  out.user_state_ = r.take(header.user_state_bytes);
  if (r.error()) return Fail(*r.error());
  return out;
}

std::optional<NodeState> PushPullReader::next() {
  if (remaining_ == 0) return std::nullopt;
  --remaining_;
  return read_struct<NodeState>(nodes_);
}

Result<ConstBytes, Drop> parse_user(ConstBytes body) {
  MsgpackReader r(body);
  const ConstBytes message = r.take(read_struct<UserHeader>(r).bytes);
  if (r.error()) return Fail(*r.error());
  return message;
}

Result<bool, Drop> MessageScanner::scan(ConstBytes message) {
  if (message.empty()) return false;
  if (offset_ == 0) {
    if (const auto header = scan_header(message); !header || !*header) return header;
  }
  if (const auto nodes = scan_nodes(message); !nodes || !*nodes) return nodes;
  return message.size() - offset_ >= tail_bytes_;
}

Result<bool, Drop> MessageScanner::scan_header(ConstBytes message) {
  MsgpackReader r(message.subspan(1));
  std::size_t header_bytes_max = kHeaderBytesMax;
  switch (static_cast<MessageType>(message[0])) {
    case MessageType::kPushPull: {
      const auto header = read_struct<PushPullHeader>(r);
      nodes_left_ = header.nodes;
      tail_bytes_ = header.user_state_bytes;
      break;
    }
    case MessageType::kUser: tail_bytes_ = read_struct<UserHeader>(r).bytes; break;
    case MessageType::kCompress:
      header_bytes_max = kStreamBytesMax + kHeaderBytesMax;
      [[fallthrough]];
    case MessageType::kPing:
    case MessageType::kAck:
    case MessageType::kError: r.skip_value(); break;
    default: return Fail(Drop::kUnknownType);
  }
  if (r.error()) return incomplete(*r.error(), message.size(), header_bytes_max);
  offset_ = message.size() - r.remaining();
  return true;
}

Result<bool, Drop> MessageScanner::scan_nodes(ConstBytes message) {
  for (; nodes_left_ > 0; --nodes_left_) {
    MsgpackReader r(message.subspan(offset_));
    read_struct<NodeState>(r);
    if (r.error()) return incomplete(*r.error(), message.size() - offset_, kNodeStateBytesMax);
    offset_ = message.size() - r.remaining();
  }
  return true;
}

}  // namespace ginnel::swim
