// One identity on two machines (session/rival.h):
//
//   handle_held      the node's key is used from another address than the node's
//   run_rival        we send HELLO to the run that we know, and wait for its answer
//   settle_rival     a HELLO came from its old address: which run is there?
//   admit_rival      no answer, or the newcomer's own run: the newcomer is accepted
//   refuse_rival     another run: there are two machines, and both are told
#include "node/node.h"

namespace ginnel::node {
namespace {

// Both machines, and the nodes that they talk to, report this at most once in this time.
constexpr Nanoseconds kRivalNotice = 300s;

// The epoch of the HELLO with which the packet begins.
std::optional<std::uint64_t> epoch_in(ConstBytes packet) {
  if (control::inner_kind(packet) != control::InnerKind::kFrames) return std::nullopt;
  control::FrameReader frames(packet);
  const auto frame = frames.next();
  if (!frame || frame->type != control::FrameType::kHello) return std::nullopt;
  const auto hello = control::parse_hello(frame->body);
  return hello ? std::optional(hello->epoch) : std::nullopt;
}

}  // namespace

void Node::handle_held(Instant now, Session& session, const wg::Route& from, ConstBytes packet) {
  const bool is_asking = session.rival && !session.rival->packet().empty();
  if (is_asking && session.rival->from() == from) return;  // it repeats its HELLO
  const bool says_nothing = control::inner_kind(packet) == control::InnerKind::kKeepalive;
  const auto epoch = epoch_in(packet);
  const std::uint64_t known = session.hello.peer_epoch();
  const bool is_other_run = epoch && known != 0 && *epoch != known;
  session.rival =
      std::make_unique<Rival>(now, from, is_other_run ? to_vector(packet) : ByteVector());
  // It is the run that we know, and it has moved.
  if (!is_other_run && !says_nothing) return admit_rival(now, session, packet);
  if (is_other_run) session.hello.ask(now);
  sessions_.wake(session);
}

void Node::run_rival(Instant now, Session& session) {
  if (!session.rival || !session.rival->is_silent(now)) return;
  const ByteVector packet = session.rival->packet();
  admit_rival(now, session, packet);
}

// A node that has restarted may reach us by two paths at the same time: then it would be its own
// rival.
void Node::settle_rival(Instant now, Session& session) {
  if (!session.rival) return;
  const ByteVector packet = session.rival->packet();
  const auto epoch = epoch_in(packet);
  if (!epoch) return;  // it has not told us its run yet
  if (*epoch != session.hello.peer_epoch()) return refuse_rival(now, session);
  admit_rival(now, session, packet);
}

void Node::admit_rival(Instant now, Session& session, ConstBytes packet) {
  const wg::PeerHandle handle = session.handle;
  const wg::Route from = std::exchange(session.rival, nullptr)->from();
  const auto epoch = epoch_in(packet);
  const bool is_other_run = epoch && *epoch != session.hello.peer_epoch();
  if (!device_.admit_held(now, handle, is_other_run)) return;
  handle_device_events(now);
  Session* live = find(handle);
  if (!live) return;
  live->keys_made = device_.current_key_pair(handle)->created();
  handle_heard(now, *live, from);
  ByteVector bytes = to_vector(packet);
  if (!bytes.empty()) handle_plaintext(now, *live, from, bytes);
}

// The run that we know answered from its old address.
void Node::refuse_rival(Instant now, Session& session) {
  if (!session.rival) return;
  const std::string where = session.rival->from().endpoint.text();
  const auto refusal = [](std::string_view text) {
    return control::Refused{control::FrameType::kHello, control::RefusedCode::kTwoMachines, text};
  };
  answer_rival(session, refusal("another machine with this identity is there already"));
  session.rival.reset();
  device_.refuse_held(session.handle);
  handle_device_events(now);
  if (session.id) mastership_.handle_two_machines(now, *session.id);
  if (now < session.next_rival_notice) return;
  session.next_rival_notice = now + kRivalNotice;
  (void)sessions_.push_frame(session, refusal("another one calls from " + where));
  const Peer* peer = session.id ? directory_.find(*session.id) : nullptr;
  out_.notice(Notice::Level::kWarning, std::string(code_name(Errc::kTwoMachines)),
              "two machines are " + (peer ? peer->record.name : std::string("one node")) +
                  ": the one that was there first stays, another one calls from " + where);
}

// Sends the answer under the newcomer's own keys, to the newcomer's own address.
void Node::answer_rival(Session& session, const control::Refused& why) {
  const wg::Route& to = session.rival->from();
  std::array<std::byte, 512> plaintext{};
  std::array<std::byte, 1024> slot{};
  const std::size_t size = control::write_frame(why, plaintext);
  const std::size_t sealed =
      device_.seal_held(session.handle, ConstBytes(plaintext).first(size), slot);
  if (sealed == 0 || is_relay_path(to.path)) return;
  out_.send({.path = to.path, .to = to.endpoint}, ConstBytes(slot).first(sealed));
}

// The two machines have our own identity. If there is a session, we were first, and continue.
void Node::handle_two_machines(Instant now, Session& session, std::string_view text) {
  const bool is_refused = session.is_to_hub() && !session.is_to_online_hub();
  // report_troubles() tells the user. The other machine may stop at any moment.
  if (is_refused) return session.hello.ask_soon(now);
  out_.warn_of(now, session.next_notice, std::string(code_name(Errc::kTwoMachines)),
               "two machines have the identity of this node: " + std::string(text));
}

}  // namespace ginnel::node
