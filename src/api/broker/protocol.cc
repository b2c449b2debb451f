#include "api/broker/protocol.h"

#include <bit>
#include <tuple>

#include "base/peer_spec.h"
#include "base/problem_ids.h"
#include "proto/wire/acknowledgement.h"

namespace ginnel::broker {
namespace {

constexpr std::size_t kCommandBytesMax = wire::kMessageBytesMax + (std::size_t{1} << 20);
// Holds the member list of the largest network.
constexpr std::size_t kResultBytesMax = std::size_t{128} << 20;

template <class T, class Type>
concept Is = std::same_as<std::remove_const_t<T>, Type>;

// The fields of each structure in wire order, for both directions.
auto fields(Is<Topic> auto& v) {
  return std::tie(v.kind, v.channel, v.is_observer, v.concurrency, v.max_running_time);
}
auto fields(Is<wire::Durable> auto& v) {
  return std::tie(v.id, v.deliveries, v.label, v.after, v.is_tracked);
}
auto fields(Is<Error> auto& v) {
  return std::tie(v.code, v.text, v.hint, v.application_code, v.remedy, v.remedy_arguments);
}
auto fields(Is<Send> auto& v) {
  return std::tie(v.call, v.kind, v.peer, v.channel, v.batch, v.delivery);
}
auto fields(Is<Call> auto& v) {
  return std::tie(v.call, v.kind, v.peer, v.channel, v.timeout, v.data, v.durable,
                  v.reports_acceptance, v.headers);
}
auto fields(Is<JobHistory> auto& v) { return std::tie(v.may_be_held, v.failed_by); }
auto fields(Is<Subscribe> auto& v) { return std::tie(v.subscription, v.topic); }
auto fields(Is<Unsubscribe> auto& v) { return std::tie(v.subscription); }
auto fields(Is<Begin> auto& v) { return std::tie(v.delivery); }
auto fields(Is<Settle> auto& v) {
  return std::tie(v.delivery, v.outcome, v.handled, v.running_time);
}
auto fields(Is<HandlerFailed> auto& v) { return std::tie(v.delivery, v.reason, v.indexes); }
auto fields(Is<Alive> auto&) { return std::tie(); }
auto fields(Is<Probe> auto&) { return std::tie(); }
auto fields(Is<Recall> auto& v) { return std::tie(v.subscription, v.from, v.delivery); }
auto fields(Is<Cancel> auto& v) { return std::tie(v.call, v.let_expire); }
auto fields(Is<Settled> auto& v) { return std::tie(v.call, v.peer); }
auto fields(Is<Undelivered> auto& v) {
  return std::tie(v.peer, v.peer_text, v.channel, v.sent, v.error, v.batch);
}
auto fields(Is<Completed> auto& v) {
  return std::tie(v.call, v.error, v.peer, v.peer_name, v.data, v.was_delivered, v.is_rejected,
                  v.headers, v.early_bytes);
}
auto fields(Is<Deliver> auto& v) {
  return std::tie(v.delivery, v.subscription, v.from, v.from_name, v.channel, v.is_call, v.deadline,
                  v.durable, v.buffer, v.offset, v.headers, v.reserved);
}
auto fields(Is<Retract> auto& v) { return std::tie(v.subscription, v.from, v.channel); }
auto fields(Is<Abandoned> auto& v) { return std::tie(v.delivery); }
auto fields(Is<Missed> auto& v) { return std::tie(v.subscription, v.count); }
auto fields(Is<Granted> auto& v) { return std::tie(v.call, v.fence, v.until); }
auto fields(Is<Progressed> auto& v) { return std::tie(v.call); }

auto fields(Is<StreamListen> auto& v) { return std::tie(v.listener, v.channel, v.is_active); }
auto fields(Is<StreamWrite> auto& v) { return std::tie(v.stream, v.data); }
auto fields(Is<StreamConsumed> auto& v) { return std::tie(v.stream, v.bytes_read); }
auto fields(Is<StreamClose> auto& v) { return std::tie(v.stream, v.bytes_read, v.is_reset); }
auto fields(Is<StreamEarlyData> auto& v) { return std::tie(v.call, v.offset, v.data); }
auto fields(Is<StreamAccepted> auto& v) {
  return std::tie(v.stream, v.listener, v.peer, v.address);
}
auto fields(Is<StreamIdentity> auto& v) { return std::tie(v.stream, v.peer); }
auto fields(Is<PeerIdentity> auto& v) { return std::tie(v.id, v.name, v.tags, v.owner); }
auto fields(Is<StreamData> auto& v) { return std::tie(v.stream, v.data, v.error); }
auto fields(Is<StreamStatus> auto& v) {
  return std::tie(v.stream, v.credit, v.acknowledged, v.peer_read, v.error);
}
auto fields(Is<StreamRemoved> auto& v) { return std::tie(v.stream); }
auto fields(Is<Watch> auto& v) { return std::tie(v.watch, v.kind, v.prefix, v.is_active, v.owner); }
auto fields(Is<WatchEvent> auto& v) { return std::tie(v.watch, v.value); }
auto fields(Is<PathInfo> auto& v) {
  return std::tie(v.kind, v.via, v.endpoint, v.reason, v.rtt, v.loss, v.mtu);
}
auto fields(Is<RepairInfo> auto& v) {
  return std::tie(v.is_on, v.rate, v.loss, v.overhead, v.repaired, v.is_recommended, v.pacing);
}
auto fields(Is<Losses> auto& v) {
  return std::tie(v.messages_not_sent, v.messages_unknown, v.kcp_packets, v.ip_packets, v.frames);
}
auto fields(Is<PeerInfo> auto& v) {
  return std::tie(v.id, v.name, v.addresses, v.state, v.path, v.repair, v.rx_bytes, v.tx_bytes,
                  v.last_seen, v.losses, v.former_ids);
}
auto fields(Is<MemberInfo> auto& v) {
  return std::tie(v.id, v.name, v.address, v.state, v.tags, v.suspected_by);
}
auto fields(Is<MasterInfo> auto& v) { return std::tie(v.id, v.name, v.fence, v.here); }
auto fields(Is<HubInfo> auto& v) { return std::tie(v.id, v.name, v.state, v.endpoint, v.rtt); }
auto fields(Is<Attempt> auto& v) {
  return std::tie(v.local, v.remote, v.kind, v.result, v.reason, v.fix, v.at, v.remedy,
                  v.remedy_arguments);
}
auto fields(Is<StatusRequest> auto& v) { return std::tie(v.kind, v.peer, v.set, v.del); }
auto fields(Is<SharedValue> auto& v) {
  return std::tie(v.key, v.data, v.version, v.writer, v.deleted);
}
auto fields(Is<QueryOptions> auto& v) {
  return std::tie(v.timeout, v.members, v.tags, v.max_responses);
}
auto fields(Is<OutgoingQuery> auto& v) { return std::tie(v.options, v.data); }
auto fields(Is<QueryResponse> auto& v) { return std::tie(v.from, v.data); }
auto fields(Is<QueryResult> auto& v) { return std::tie(v.acks, v.responses); }
auto fields(Is<IncomingQuery> auto& v) {
  return std::tie(v.ticket, v.from, v.from_name, v.name, v.data, v.deadline, v.response_bytes_max);
}
auto fields(Is<Respond> auto& v) { return std::tie(v.ticket, v.data); }

// The last enumerator of each public enumeration. The protocol's own ones have a kCount.
constexpr std::tuple kLastEnumerators{Errc::kInternal,    PathKind::kDirectTcp,
                                      PeerState::kDown,   Pacing::kHubRate,
                                      MemberState::kLeft, ConnectionState::kRevoked};

using SystemTime = std::chrono::system_clock::time_point;

template <class T>
concept HasFields = requires(T& value) { fields(value); };
template <class T>
concept Enumeration = std::is_enum_v<T>;

class Encoder {
 public:
  explicit Encoder(ByteVector& out) : out_(out) {}

  void frame(const auto& variant) {
    const std::size_t start = out_.size();
    grow(4).u32le(0);
    put(variant);
    Writer(Bytes(out_).subspan(start)).u32le(static_cast<std::uint32_t>(out_.size() - start - 4));
  }

 private:
  Writer grow(std::size_t size) {
    out_.resize(out_.size() + size);
    return Writer(Bytes(out_).last(size));
  }
  void put(std::monostate) {}
  void put(bool value) { grow(1).u8(value); }
  void put(Enumeration auto value) { grow(1).u8(static_cast<std::uint8_t>(value)); }
  void put(Remedy value) { grow(2).u16le(static_cast<std::uint16_t>(value)); }
  void put(std::uint32_t value) { grow(4).u32le(value); }
  void put(std::uint64_t value) { grow(8).u64le(value); }
  void put(Nanoseconds value) { put(static_cast<std::uint64_t>(value.count())); }
  void put(Instant value) { put(static_cast<std::uint64_t>(value.ns)); }
  void put(const Id& id) { grow(17).u8(static_cast<std::uint8_t>(id.role())).array(id.uuid()); }
  void put(ConstBytes bytes) {
    grow(4).u32le(static_cast<std::uint32_t>(bytes.size()));
    out_.insert(out_.end(), bytes.begin(), bytes.end());
  }
  void put(const std::string& text) { put(bytes_of(text)); }
  void put(const Payload& payload) { put(*payload); }
  void put(const ByteVector& bytes) { put(ConstBytes(bytes)); }
  void put(double value) { put(std::bit_cast<std::uint64_t>(value)); }
  void put(SystemTime value) { put(Nanoseconds(value.time_since_epoch())); }
  template <class T>
  void put(const std::optional<T>& value) {
    put(value.has_value());
    if (value) put(*value);
  }
  template <class T>
  void put(const std::vector<T>& items) {
    grow(4).u32le(static_cast<std::uint32_t>(items.size()));
    for (const T& item : items) put(item);
  }
  void put(const TagMap& tags) {
    grow(4).u32le(static_cast<std::uint32_t>(tags.size()));
    for (const auto& [name, value] : tags) {
      put(name);
      put(value);
    }
  }
  template <class... Types>
  void put(const std::variant<Types...>& variant) {
    grow(1).u8(static_cast<std::uint8_t>(variant.index()));
    std::visit([this](const auto& value) { this->put(value); }, variant);
  }
  template <HasFields Structure>
  void put(const Structure& value) {
    std::apply([this](const auto&... field) { (this->put(field), ...); }, fields(value));
    if constexpr (Is<Structure, Call>) {
      if (value.kind == Call::Kind::kRepeatedJob) put(value.history);
    }
  }

  ByteVector& out_;
};

class Decoder {
 public:
  explicit Decoder(ConstBytes body) : r_(body) {}

  bool frame(auto& variant) {
    get(variant);
    return r_.finished();
  }

 private:
  std::uint8_t below(auto limit) {
    const std::uint8_t value = r_.u8();
    if (value >= static_cast<std::size_t>(limit)) r_.fail();
    return value;
  }
  void get(std::monostate&) { r_.fail(); }
  void get(bool& value) { value = below(2) != 0; }
  template <Enumeration Kind>
  void get(Kind& kind) {
    if constexpr (requires { Kind::kCount; }) {
      kind = static_cast<Kind>(below(Kind::kCount));
    } else {
      kind = static_cast<Kind>(below(static_cast<int>(std::get<Kind>(kLastEnumerators)) + 1));
    }
  }
  // A later release may send a hint that this one does not know. It then has no name or wording.
  void get(Remedy& value) { value = Remedy{r_.u16le()}; }
  void get(std::uint32_t& value) { value = r_.u32le(); }
  void get(std::uint64_t& value) { value = r_.u64le(); }
  void get(Nanoseconds& value) { value = Nanoseconds(static_cast<std::int64_t>(r_.u64le())); }
  void get(Instant& value) { value.ns = static_cast<std::int64_t>(r_.u64le()); }
  void get(Id& id) {
    const auto role = static_cast<Role>(r_.u8());
    if (role != Role::kPeer && role != Role::kHub) r_.fail();
    id = Id(role, r_.array<16>());
  }
  void get(ByteVector& bytes) { bytes = to_vector(r_.take(r_.u32le())); }
  void get(std::string& text) { text = as_string_view(r_.take(r_.u32le())); }
  void get(Payload& payload) { payload = make_payload(to_vector(r_.take(r_.u32le()))); }
  void get(double& value) { value = std::bit_cast<double>(r_.u64le()); }
  void get(SystemTime& value) {
    value = SystemTime(Nanoseconds(static_cast<std::int64_t>(r_.u64le())));
  }
  template <class T>
  void get(std::optional<T>& value) {
    if (below(2) != 0) get(value.emplace());
  }
  template <class T>
  void get(std::vector<T>& items) {
    for (std::uint32_t count = r_.u32le(); count > 0 && r_.ok(); --count) get(items.emplace_back());
  }
  void get(TagMap& tags) {
    for (std::uint32_t count = r_.u32le(); count > 0 && r_.ok(); --count) {
      std::string name;
      get(name);
      if (!tags.empty() && name <= tags.rbegin()->first) r_.fail();
      get(tags[name]);
    }
  }
  template <class... Types>
  void get(std::variant<Types...>& variant) {
    const std::size_t type = below(sizeof...(Types));
    std::size_t index = 0;
    ((index++ == type ? get(variant.template emplace<Types>()) : void()), ...);
  }
  template <HasFields Structure>
  void get(Structure& value) {
    std::apply([this](auto&... field) { (this->get(field), ...); }, fields(value));
    if constexpr (Is<Structure, Call>) {
      if (value.kind == Call::Kind::kRepeatedJob) get(value.history);
    }
  }

  Reader r_;
};

bool is_valid(const Send& send) {
  constexpr std::size_t kReplyBytesMax = wire::kMessageBytesMax + 3;  // code, length of the headers
  const bool has_valid_payload = send.kind == Send::Kind::kReply
                                     ? send.batch->size() <= kReplyBytesMax
                                     : wire::is_valid_batch(*send.batch);
  return has_valid_payload && is_valid_channel(send.channel) &&
         send.peer.size() <= (send.kind == Send::Kind::kPublish ? 0 : kPeerTextBytesMax);
}
bool is_valid(const Call& call) {
  if (call.kind == Call::Kind::kRepeatedJob && (!call.durable || !is_any_target(call.peer)))
    return false;
  if (call.history.failed_by.size() > kJobFailuresMax) return false;
  return call.timeout >= 0ns && call.timeout <= kTimeoutMax &&
         call.peer.size() <= kPeerTextBytesMax && call.channel.size() <= wire::kChannelBytesMax &&
         !(call.sends_parcel() && !is_valid_channel(call.channel)) &&
         call.data->size() + call.headers.size() <= wire::kMessageBytesMax &&
         wire::is_valid_header_block(call.headers) &&
         call.durable.id.size() <= wire::kDurableIdBytesMax;
}
bool is_valid(const Subscribe& subscribe) {
  const Topic& topic = subscribe.topic;
  return is_valid_channel(topic.channel) && !(topic.is_observer && topic.is_requests()) &&
         topic.concurrency >= 1 && topic.concurrency <= kConcurrencyMax &&
         topic.max_running_time >= 0ns && topic.max_running_time <= kTimeoutMax;
}
bool is_valid(const HandlerFailed& failed) {
  return failed.reason.size() <= wire::MessageFailed::kReasonBytesMax;
}
bool is_valid(const Deliver& delivery) {
  return delivery.offset <= delivery.buffer->size() &&
         (delivery.is_call || wire::is_valid_batch(delivery.data()));
}
bool is_valid(const auto&) { return true; }

template <class Variant>
Result<Variant, FrameError> pop_frame(ConstBytes& input, std::size_t size_max) {
  Reader r(input);
  const std::uint32_t size = r.u32le();
  if (size > size_max) return Fail(FrameError::kMalformed);
  const ConstBytes body = r.take(size);
  if (!r.ok()) return Fail(FrameError::kIncomplete);
  Variant out;
  if (!Decoder(body).frame(out) || !std::visit([](const auto& v) { return is_valid(v); }, out)) {
    return Fail(FrameError::kMalformed);
  }
  input = r.rest();
  return out;
}

}  // namespace

void append_frame(ByteVector& out, const Command& command) { Encoder(out).frame(command); }
void append_frame(ByteVector& out, const Notification& notification) {
  Encoder(out).frame(notification);
}
ByteVector encode_call_data(const CallData& data) {
  ByteVector out;
  Encoder(out).frame(data);
  return out;
}

Result<CallData, FrameError> pop_call_data(ConstBytes& input) {
  return pop_frame<CallData>(input, kResultBytesMax);
}
Result<Command, FrameError> pop_command(ConstBytes& input) {
  return pop_frame<Command>(input, kCommandBytesMax);
}
Result<Notification, FrameError> pop_notification(ConstBytes& input) {
  return pop_frame<Notification>(input, kResultBytesMax);
}

Error malformed_result_error() {
  return {Errc::kInternal, "malformed response from the daemon", hints::kCompareVersions};
}

}  // namespace ginnel::broker
