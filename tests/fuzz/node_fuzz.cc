// Attacks a complete Node, as a hub or as a peer, with the keys of members and of another hub.
//
// The input is a program of four-byte instructions, the first of which configures the node. The
// attacker drafts messages, edits them, and sends the draft as one packet. Messages come from
// MessageFuzzer, because mutation cannot produce signatures.
#include <bit>
#include <cstring>

#include "node/admin/administration.h"
#include "node/coordination/kv/kv_service.h"
#include "node/coordination/master/lock_service.h"
#include "node/messaging/pings.h"
#include "node/messaging/streams.h"
#include "node/node.h"
#include "node/reporting/link_map.h"
#include "node/reporting/status_view.h"
#include "node/testing/message_fuzzer.h"
#include "node/trust/certificate_manager.h"
#include "proto/wire/token.h"

namespace ginnel::node {
namespace {

struct Instruction {
  std::uint8_t opcode, a, b, c;
};
using Program = std::vector<Instruction>;

constexpr std::size_t kInstructionsMax = 64;  // further ones are ignored
constexpr std::size_t kPacketBytesMax = 2000;
constexpr Instant kStart{1'000'000'000};
constexpr Wall kCreated{1'700'000'000'000'000'000};
constexpr Nanoseconds kDelay = 5ms;
constexpr std::uint64_t kNodeEpoch = 5;
constexpr std::uint64_t kFirstMessageId = kNodeEpoch << 32 | 1;
const Prefix kRange = *Prefix::parse("10.66.0.0/16");

Program parse_program(const std::uint8_t* data, std::size_t size) {
  Program out(std::min(size / sizeof(Instruction), kInstructionsMax));
  if (!out.empty()) std::memcpy(out.data(), data, out.size() * sizeof(Instruction));
  return out;
}

std::size_t write_program(const Program& program, std::uint8_t* out, std::size_t capacity) {
  const std::size_t count =
      std::min({program.size(), capacity / sizeof(Instruction), kInstructionsMax});
  if (count > 0) std::memcpy(out, program.data(), count * sizeof(Instruction));
  return count * sizeof(Instruction);
}

auto& pick(auto& choices, std::size_t index) { return choices[index % std::size(choices)]; }
bool has_bit(std::uint8_t value, int bit) { return (value >> bit & 1) != 0; }

// --- The network's members, which all inputs share

enum Member : std::uint8_t { kMallory, kEvilHub, kTrudy, kHub, kAlice };
constexpr std::array kNames{"mallory", "evil", "trudy", "hub", "alice"};

Endpoint home_of(std::size_t member) {
  return {Address::v4(203, 0, 113, static_cast<std::uint8_t>(member + 1)), 7700};
}

struct Identities {
  Identities() : all(kNames.size()) {
    all[kHub] = create_network({kNames[kHub], kRange}, rng, kCreated).value();
    Node hub(config_of(kHub), all[kHub].clone(), {}, 1, rng.fork("hub"), kStart, kCreated);
    for (const Member member : {kMallory, kEvilHub, kTrudy, kAlice}) enroll(hub, member);
    for (const Member member : {kHub, kEvilHub})
      records::append_new(stored, forgery::hub_records(all[member], home_of(member), kCreated));
    // Each attacker also has certificates for a rotated key, and for another attacker's key.
    for (const Member member : {kMallory, kEvilHub, kTrudy}) {
      add_certificate(member, crypto::SessionSecret::generate(rng));
      add_certificate(member, all[(member + 1) % kHub].session.clone());
    }
  }

  void enroll(Node& hub, Member member) {
    const Role role = member == kEvilHub ? Role::kHub : Role::kPeer;
    const InviteOptions options{.role = role, .name = role == Role::kHub ? kNames[member] : ""};
    const auto token = wire::parse_token(hub.admin().invite(kStart, options).value());
    LocalIdentity& out = all[member] = make_identity(role, all[kHub].network, rng);
    std::vector<records::RecordPtr> list = records::parse_records(token->records);
    const auto& fixed = list[1]->as<records::Invitation>().ipv4;
    const records::Lease lease{.enrollment = records::sign_enrollment(*list[1], token->secret,
                                                                      out.identity, kNames[member]),
                               .ipv4 = fixed.value_or(Address::v4(10, 66, 1, member)),
                               .enrolled_at = records::to_seconds(kCreated),
                               .expiry = records::to_seconds(kCreated + records::kLeaseLifetime)};
    list.push_back(forgery::sign(all[kHub], forgery::header_at(kCreated), lease));
    out.chain =
        records::sign_certificate({records::Membership::from(list).value(),
                                   crypto::derive_public_key(out.session), 1, kNames[member]},
                                  out.identity);
  }

  void add_certificate(Member member, crypto::SessionSecret key) {
    LocalIdentity out = all[member].clone();
    records::Certificate certificate = forgery::certificate_of(out);
    certificate.session = crypto::derive_public_key(key);
    certificate.sequence = all.size();
    out.session = std::move(key);
    out.chain = records::sign_certificate(certificate, out.identity);
    all.push_back(std::move(out));
  }

  // The original certificate of an attacker, or one of its two others.
  const LocalIdentity& variant(Member attacker, std::uint8_t choice) const {
    return choice % 8 < 6 ? all[attacker] : all[kNames.size() + 2 * attacker + choice % 2];
  }

  Config config_of(Member member) const {
    Config out{.network_name = "home", .overlay_v4 = kRange};
    if (member == kHub) {
      out.hub = HubConfig{.public_endpoint = home_of(kHub)};
    } else {
      out.hubs.push_back({crypto::derive_public_key(all[kHub].session), {home_of(kHub)}});
    }
    return out;
  }

  Rng rng = Rng::from_seed(1);
  std::vector<LocalIdentity> all;  // by Member, followed by the variants
  std::vector<records::RecordPtr> stored;
};

// --- One run

struct Datagram {
  PathId path;
  Endpoint from, to;
  ByteVector bytes;
};

struct Sink {
  Bytes slot() { return buffer; }
  void commit(const Transmit& transmit) {
    queue.push_back({path, from, transmit.to, to_vector(ConstBytes(buffer).first(transmit.size))});
  }

  std::deque<Datagram>& queue;
  PathId path;
  Endpoint from;
  std::array<std::byte, 4096> buffer{};
};

struct Host {
  Endpoint endpoint;
  std::unique_ptr<Node> node;
  std::optional<Instant> deadline;
};

struct DraftMessage {
  // The type of a frame or control message, or the KCP stream of a parcel.
  std::variant<wire::FrameType, wire::ControlType, KcpStreamKey> type;
  ByteVector body;
  std::uint64_t id = 0;
};

struct Attacker {
  Member member;
  Endpoint endpoint = home_of(member);
  PathId path = kSocket;
  std::uint64_t epoch = 7;
  bool is_deaf = false;
  const LocalIdentity* identity = nullptr;
  std::unique_ptr<Impostor> impostor;
  std::vector<DraftMessage> draft;
  std::map<wire::FrameType, ByteVector> last_received;
};

class Scenario {
 public:
  Scenario(const Identities& members, Instruction setup) : members_(members) {
    const bool is_hub = has_bit(setup.a, 0);
    start_node(is_hub ? kHub : kAlice, setup.b);
    if (setup.a >= 224) start_node(is_hub ? kAlice : kHub, setup.b);  // an honest bystander
    switch_attacker({.a = setup.c});
    // Otherwise, the target would silently test nothing but rejections.
    const Session* session = node().sessions().find(attacker_->identity->id());
    GINNEL_ASSERT(session && session->is_ready());
  }

  void execute(Instruction instruction) {
    using S = Scenario;
    // The upper half of the opcodes is shared by the many message types.
    static constexpr std::array kOperations{
        &S::send,           &S::send,         &S::wait,         &S::switch_attacker,
        &S::move,           &S::handshake,    &S::restart,      &S::change_epoch,
        &S::edit,           &S::draft_parcel, &S::draft_echo,   &S::send_ip,
        &S::call_messaging, &S::call_stream,  &S::call_service, &S::call_driver};
    if (instruction.opcode >= 128) return draft_generated(instruction);
    (this->*pick(kOperations, instruction.opcode))(instruction);
  }

  void finish() {
    send({});
    run_for(5s);
    inspect();
  }

 private:
  Node& node() { return *hosts_.front().node; }
  Impostor& impostor() { return *attacker_->impostor; }
  Wall wall() const { return kCreated + 1s + (now_ - kStart); }

  // --- The network

  void start_node(Member member, std::uint8_t options) {
    Config config = members_.config_of(member);
    if (has_bit(options, 0)) config.gossip = swim::Config::lan();
    if (has_bit(options, 1)) config.peer_relay = true;
    config.tcp = has_bit(options, 2);
    config.port_search = has_bit(options, 3);
    config.connect_eagerly = has_bit(options, 4);
    config.metered = has_bit(options, 5);
    if (config.hub && has_bit(options, 6)) config.relay_rate = 100'000;
    PersistentState stored{.records = members_.stored};
    if (config.hub) stored.election = bootstrap_election(members_.all[kHub]);
    auto started = std::make_unique<Node>(std::move(config), members_.all[member].clone(), stored,
                                          kNodeEpoch, Rng::from_seed(member), now_, wall());
    started->receiver().subscribe("chat");
    started->receiver().subscribe("chat", KcpStreamKind::kRequests);
    started->streams().subscribe("chat");
    hosts_.push_back({home_of(member), std::move(started)});
  }

  void handle_event(Node& source, const Event& event) {
    if (const auto* store = std::get_if<StoreRequest>(&event)) source.handle_stored(store->ticket);
    if (&source != &node()) return;
    if (const auto* incoming = std::get_if<StreamIncoming>(&event)) {
      if (source.streams().accept(incoming->id)) streams_.push_back(incoming->id);
    } else if (const auto* opened = std::get_if<StreamOpened>(&event)) {
      if (opened->stream) streams_.push_back(*opened->stream);
    }
  }

  void transmit() {
    for (Host& host : hosts_) {
      Sink sink{in_flight_, kSocket, host.endpoint};
      host.deadline =
          drain(*host.node, now_, sink, [&](Event event) { handle_event(*host.node, event); });
    }
    for (Attacker& attacker : attackers_) {
      if (!attacker.impostor) continue;
      Sink sink{in_flight_, attacker.path, attacker.endpoint};
      attacker.impostor->timeout(now_);
      attacker.impostor->pump(now_, sink);
    }
  }

  void deliver(Datagram& datagram) {
    for (Host& host : hosts_) {
      if (host.endpoint == datagram.to)
        host.node->handle_datagram(now_, datagram.path, datagram.from, datagram.bytes);
    }
    if (datagram.from != hosts_.front().endpoint) return;
    for (Attacker& attacker : attackers_) {
      if (attacker.impostor && attacker.endpoint == datagram.to && !attacker.is_deaf)
        attacker.impostor->receive(now_, datagram.from, datagram.bytes);
    }
  }

  // Longer spans have coarser steps, as on an overloaded host, so that all cost about the same.
  void run_for(Nanoseconds span) {
    const Instant end = now_ + span;
    const Nanoseconds step = std::max(span / 6, kDelay);
    transmit();
    while (now_ < end) {
      now_ = now_ + step;
      bool is_active = !in_flight_.empty();
      for (Datagram& datagram : std::exchange(in_flight_, {})) deliver(datagram);
      for (Host& host : hosts_) {
        if (!host.deadline || *host.deadline > now_) continue;
        host.node->handle_timeout(now_);
        is_active = true;
      }
      if (is_active) transmit();
    }
  }

  void wait(Instruction in) {
    static constexpr Nanoseconds kSpans[] = {50ms, 300ms, 1s, 2s, 4s, 12s, 40s, 10min};
    send({});
    attacker_->is_deaf = in.b >= 192;
    run_for(pick(kSpans, in.a));
    attacker_->is_deaf = false;
  }

  // --- The attacker's session

  void connect(const LocalIdentity& identity) {
    const Impostor::Target target{node().self().session_key, hosts_.front().endpoint};
    attacker_->identity = &identity;
    attacker_->impostor = std::make_unique<Impostor>(identity, target, now_, wall());
    impostor().act_as_hub();  // also completes a peer's HELLO exchange
    impostor().on_frame = [attacker = attacker_](const wire::Frame& frame) {
      attacker->last_received[frame.type] = to_vector(frame.body);
    };
    impostor().send_hello(identity.chain, attacker_->epoch);
    move_queued_to_draft();
  }

  void switch_attacker(Instruction in) {
    attacker_ = &pick(attackers_, in.a);
    if (attacker_->impostor) return;
    connect(members_.variant(attacker_->member, in.b));
    send({});
  }

  void move(Instruction in) {
    attacker_->endpoint = home_of(attacker_->member + (has_bit(in.a, 0) ? 8u : 0u));
    if (has_bit(in.a, 1)) ++attacker_->endpoint.port;
    attacker_->path = in.a >= 224 ? kTcp : kSocket;
  }

  void handshake(Instruction) {
    impostor().start_handshake(now_);
    run_for(6 * kDelay);
  }

  void restart(Instruction in) {
    send({});
    move(in);
    attacker_->epoch = 6 + in.c % 4u;
    connect(members_.variant(attacker_->member, in.b));
  }

  void change_epoch(Instruction in) {
    attacker_->epoch = in.a % 12u;
    impostor().reset_streams();
    impostor().send_hello(members_.variant(attacker_->member, in.b).chain, attacker_->epoch);
    move_queued_to_draft();
  }

  // --- The attacker's messages

  void move_queued_to_draft() {
    for (const ByteVector& packet : impostor().take_frames()) {
      wire::FrameReader frames(packet);
      while (const auto frame = frames.next())
        attacker_->draft.push_back({frame->type, to_vector(frame->body)});
    }
    for (auto& [type, body] : impostor().take_control_messages())
      attacker_->draft.push_back({type, std::move(body)});
  }

  void draft_generated(Instruction in) {
    MessageFuzzer::Params params{.attacker = attacker_->identity->clone(),
                                 .epoch = attacker_->epoch,
                                 .wall = kCreated + 1s,
                                 .first_message_id = kFirstMessageId,
                                 .victim = attacker_->endpoint};
    for (const LocalIdentity& other : members_.all) params.others.push_back(other.clone());
    MessageFuzzer fuzzer(Rng::from_seed(in.b), std::move(params));
    (fuzzer.*pick(MessageFuzzer::generators(), in.a).send)(impostor());
    move_queued_to_draft();
    if (in.c >= 192) send({});
  }

  // A message, request, reply or chunk of a byte stream.
  void draft_parcel(Instruction in) {
    DraftMessage message{.id = kFirstMessageId + in.b % 4};
    KcpStreamKey key{KcpStreamKind(in.a % 5), in.a < 224 ? "chat" : "other"};
    if (key.is_stream()) key.stream = std::exchange(message.id, 0);
    if (key.kind == KcpStreamKind::kMessages || key.kind == KcpStreamKind::kRequests) {
      wire::ParcelHeader header{.is_transient = has_bit(in.b, 2)};
      if (has_bit(in.b, 3))
        header.deadline_ms = static_cast<std::uint32_t>(now_.ns / 1'000'000 + 2000);
      message.body = wire::to_bytes(header);
    }
    if (in.c >= 32) wire::append_message(message.body, ByteVector(in.c % 16 * 256u));
    message.type = key;
    attacker_->draft.push_back(std::move(message));
  }

  // The node's own frames have identifiers that the attacker could not guess. The type of a
  // response follows that of its request.
  void draft_echo(Instruction in) {
    const auto& received = attacker_->last_received;
    if (received.empty()) return;
    const auto& [type, body] = *std::next(received.begin(), in.a % std::ssize(received));
    attacker_->draft.push_back({wire::FrameType(static_cast<int>(type) + in.b % 2), body});
  }

  void edit(Instruction in) {
    if (attacker_->draft.empty()) return;
    ByteVector& body = attacker_->draft.back().body;
    if (in.c >= 224 || body.empty()) return body.resize(in.a, std::byte{in.b});
    // Wider edits set a field to an extreme value.
    const Bytes rest = Bytes(body).subspan(in.a % body.size());
    const std::size_t width = std::min(rest.size(), std::size_t{1} << in.c % 4);
    static constexpr std::uint8_t kExtremes[] = {0x00, 0x7f, 0x80, 0xff};
    std::ranges::fill(rest.first(width), std::byte{width == 1 ? in.b : pick(kExtremes, in.b)});
  }

  void append(ByteVector& packet, ConstBytes frames) {
    if (packet.size() + frames.size() > kPacketBytesMax)
      impostor().send_packet(std::exchange(packet, {}));
    packet.insert(packet.end(), frames.begin(), frames.end());
  }

  void append_stream_frames(ByteVector& packet) {
    for (ByteVector frames; !(frames = impostor().poll_streams(now_)).empty();)
      append(packet, frames);
  }

  void queue_on_stream(Channels& channels, const DraftMessage& message) {
    if (const auto* type = std::get_if<wire::ControlType>(&message.type)) {
      channels.send_control(*type, message.body);
      return;
    }
    const auto& key = std::get<KcpStreamKey>(message.type);
    if (key.is_stream() && !channels.has_outgoing(key)) channels.open_stream(key);
    (void)channels.send(key, message.id, message.body);
  }

  void send(Instruction) {
    if (attacker_->draft.empty()) return;
    ByteVector packet;
    for (const DraftMessage& message : std::exchange(attacker_->draft, {})) {
      if (const auto* type = std::get_if<wire::FrameType>(&message.type)) {
        ByteVector frame(wire::kFrameHeaderBytes + message.body.size());
        frame.resize(wire::write_frame(*type, message.body, frame));
        append_stream_frames(packet);
        append(packet, frame);
      } else if (Channels* channels = impostor().channels()) {
        queue_on_stream(*channels, message);
      }
    }
    append_stream_frames(packet);
    impostor().send_packet(std::move(packet));
    run_for(6 * kDelay);
  }

  // A UDP packet from the attacker, or from the node's TUN device.
  void send_ip(Instruction in) {
    const bool is_inbound = has_bit(in.a, 0);
    const auto address_of = [](const LocalIdentity& member) {
      return forgery::certificate_of(member).grant().ipv4;
    };
    const Address source = is_inbound ? address_of(*attacker_->identity) : *node().self().ipv4();
    const Address destination = address_of(pick(members_.all, in.b));
    ByteVector packet(28 + 6u * in.c);
    Writer header(packet);
    header.u8(0x45).u8(0).u16be(static_cast<std::uint16_t>(packet.size())).zeros(4);
    header.u8(64).u8(17).zeros(2);
    header.put(bytes_of(source.bytes).last(4)).put(bytes_of(destination.bytes).last(4));
    if (is_inbound) {
      impostor().send_packet(std::move(packet));
    } else {
      node().handle_tun_packet(now_, packet);
    }
    run_for(kDelay);
  }

  // --- Local calls

  // Most calls concern the current attacker.
  const char* peer_name(std::uint8_t choice) const {
    return choice < 128 ? kNames[attacker_->member] : pick(kNames, choice);
  }

  void take_parcels(KcpStreamKind kind) {
    MessageReceiver& receiver = node().receiver();
    while (const auto parcel = receiver.take(now_, attacker_->identity->id(), "chat", kind)) {
      if (parcel->is_request()) {
        node().messages().reply(now_, *parcel, {.data = parcel->data});
      } else {
        receiver.acknowledge(*parcel);
      }
    }
  }

  void call_messaging(Instruction in) {
    const char* peer = peer_name(in.b);
    const ByteVector data(16u * in.c);
    switch (in.a % 9) {
      case 0: (void)node().messages().send(now_, peer, "chat", data); break;
      case 1: node().messages().send_acked(now_, ++calls_, peer, "chat", data, 3s); break;
      case 2: node().messages().request(now_, ++calls_, peer, "chat", data, 3s); break;
      case 3: (void)node().messages().send_datagram(now_, peer, "chat", data); break;
      case 4: take_parcels(KcpStreamKind::kMessages); break;
      case 5: take_parcels(KcpStreamKind::kRequests); break;
      case 6: node().receiver().subscribe("other"); break;
      case 7: node().receiver().unsubscribe("chat"); break;
      case 8: node().cancel(calls_); break;
    }
  }

  void call_stream(Instruction in) {
    Streams& streams = node().streams();
    if (streams_.empty() || in.a >= 224)
      return streams.open(now_, ++calls_, peer_name(in.b), "chat", 3s);
    const StreamId id = pick(streams_, in.b);
    switch (in.a % 6) {
      case 0: (void)streams.write(id, ByteVector(16u * in.c)); break;
      case 1: (void)streams.take(id); break;
      case 2: (void)streams.finish(id); break;
      case 3: streams.stop_reading(id); break;
      case 4: streams.reset(id); break;
      case 5:
        streams.release(id);
        std::erase(streams_, id);
        break;
    }
  }

  void call_service(Instruction in) {
    const char* peer = peer_name(in.b);
    switch (in.a % 10) {
      case 0: node().locks().acquire(now_, ++calls_, {"backup"}); break;
      case 1: node().locks().release(now_, calls_); break;
      case 2: node().locks().list(now_, ++calls_); break;
      case 3: node().kv().client().start(now_, ++calls_, {kv::Changes{}, 3s}); break;
      case 4: (void)node().pings().send(now_, peer, 9, 0, in.c); break;
      case 5: (void)node().link_map().request(); break;
      case 6: (void)node().admin().revoke(now_, peer); break;
      case 7: (void)node().admin().rename(now_, peer, "renamed"); break;
      case 8: (void)node().admin().set_vote(now_, peer, has_bit(in.c, 0)); break;
      case 9: inspect(); break;
    }
  }

  void call_driver(Instruction in) {
    Rng rng = Rng::from_seed(1000 + ++calls_);
    switch (in.a % 6) {
      case 0: node().set_allowed(now_, std::vector{pick(members_.all, in.b).id()}); break;
      case 1: node().set_allowed(now_, std::nullopt); break;
      case 2: node().set_wall(now_, wall() + (in.b - 16) * 48h); break;
      case 3: node().set_interfaces(now_, {}, {home_of(in.b).address}, 7700); break;
      case 4: node().handle_resume(now_); break;
      case 5:
        (void)node().certificate().rotate_session_key(now_, crypto::SessionSecret::generate(rng));
        break;
    }
  }

  // These views follow most of the references between components.
  void inspect() {
    (void)node().status().snapshot(now_);
    (void)node().forwarding_table();
    for (const StreamId& id : streams_) (void)node().streams().progress(id);
  }

  const Identities& members_;
  Instant now_ = kStart;
  std::vector<Host> hosts_;  // the first one is attacked
  // The second Mallory is a clone.
  std::array<Attacker, 4> attackers_{{{kMallory}, {kEvilHub}, {kTrudy}, {kMallory, home_of(20)}}};
  Attacker* attacker_ = nullptr;
  std::deque<Datagram> in_flight_;
  std::vector<StreamId> streams_;
  std::uint64_t calls_ = 1;
};

// --- Mutation of whole instructions, since shifting bytes would change all that follow

void mutate(Program& program, Rng& rng) {
  const auto random = std::bit_cast<Instruction>(rng.array<4>());
  if (program.empty()) return program.push_back(random);
  const auto at = program.begin() + static_cast<std::ptrdiff_t>(rng.index(program.size()));
  switch (rng.below(10)) {
    case 0: at->a = random.a; break;
    case 1: at->b = random.b; break;
    case 2: at->c = random.c; break;
    case 3:
    case 4: program.erase(at); break;
    case 5: program.insert(at + 1, program[rng.index(program.size())]); break;
    default: program.insert(at + 1, random); break;
  }
}

}  // namespace

extern "C" std::size_t LLVMFuzzerCustomMutator(std::uint8_t* data, std::size_t size,
                                               std::size_t capacity, unsigned seed) {
  Rng rng = Rng::from_seed(seed);
  Program program = parse_program(data, size);
  for (std::uint64_t n = 1 + rng.below(8); n > 0; --n) mutate(program, rng);
  return write_program(program, data, capacity);
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const Identities members;
  const Program program = parse_program(data, size);
  if (program.empty()) return 0;
  Scenario scenario(members, program.front());
  for (const Instruction instruction : std::span(program).subspan(1)) scenario.execute(instruction);
  scenario.finish();
  return 0;
}

}  // namespace ginnel::node
