// Returns messages that are not known to have arrived and never will, so that nothing is lost
// silently.
//
//   1. the peer restarted, left or was revoked: its run is over, and so are its lanes
//   2. the peer is silent for Config::retain while something waits: the lanes are reset, since the
//      peer may be heard again later in the same run
//   3. a message of a plain send is returned as Undelivered. An acknowledged message or a request
//      fails in case 1. In case 2 it still waits for its deadline, and is sent again in a new lane;
//      its id prevents that it is delivered twice.
#include "node/messaging/messages.h"

namespace ginnel::node {
namespace {

// The early messages of a session that are in lanes are stored twice; one copy is enough.
bool lanes_hold_early_only(const Session& session) {
  return !session.messages.early.empty() && session.messages.early.front().in_lanes;
}

}  // namespace

void Messages::raise_undelivered(Undelivered message) {
  Losses& losses = sessions_.losses_of(message.peer);
  ++(message.sent ? losses.messages_unknown : losses.messages_not_sent);
  raise(std::move(message));
}

void Messages::give_back(const Session& session, GivenBack back, const Error& why) {
  if (back.lane.kind != LaneKind::kMessages || back.message.id != 0) return;
  const Id peer = session.id.value_or(Id());
  raise_undelivered(
      {peer, peer.text(), back.lane.channel, std::move(back.message.data), back.message.sent, why});
}

void Messages::give_back(const Session& session, const EarlyMessage& message, const Error& why) {
  if (message.id != 0) return settle(message.id, why);
  give_back(session, {message.lane, {0, message.data, message.in_lanes}}, why);
}

// Programs that wait for room in these channels must be told, or they would wait for ever.
void Messages::give_back_lanes(Session& session, const Error& why) {
  for (const LaneKey& lane : session.messages.channels->blocked()) {
    if (session.id) refuse_until_writable(*session.id, lane);
  }
  std::vector<GivenBack> given_back = session.messages.channels->give_up();
  if (lanes_hold_early_only(session)) given_back.clear();
  for (GivenBack& back : given_back) give_back(session, std::move(back), why);
}

void Messages::give_back_early(Session& session, const Error& why) {
  for (const EarlyMessage& message : std::exchange(session.messages.early, {})) {
    give_back(session, message, why);
  }
}

void Messages::give_up(Session& session, const Error& why) {
  std::vector<GivenBack> back;
  if (session.messages.channels) back = session.messages.channels->give_up();
  if (lanes_hold_early_only(session)) back.clear();
  const auto wait_again = [&](std::uint64_t id, ByteVector data) {
    AckedSend* send = acked_.find(id);
    if (!send) return;
    send->peer.reset();
    wait(id, {send->peer_text, send->lane, std::move(data), {}});
  };
  for (GivenBack& message : back) {
    const bool wanted = message.lane.kind != LaneKind::kReplies && message.message.id != 0;
    if (wanted) wait_again(message.message.id, std::move(message.message.data));
    if (!wanted) give_back(session, std::move(message), why);
  }
  for (EarlyMessage& message : std::exchange(session.messages.early, {})) {
    if (message.id != 0) wait_again(message.id, std::move(message.data));
    if (message.id == 0) give_back(session, message, why);
  }
  session.messages.early_bytes = 0;
}

}  // namespace ginnel::node
