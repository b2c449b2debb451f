// A published batch becomes one parcel per subscriber. It occupies the publisher's send window
// until all of them have ended, so a subscriber that makes no progress is cut off.
#include "node/messaging/message_sender.h"

namespace ginnel::node {
namespace {

// A small backlog rarely blocks the publisher, so it may outlast a brief outage.
bool is_stalled_subscriber(std::size_t backlog_bytes, Nanoseconds without_progress) {
  return (backlog_bytes >= std::size_t{1} << 20 && without_progress >= 3s) ||
         (backlog_bytes >= wire::kBatchBytesMax && without_progress >= 30s);
}

Error cut_off_error(const std::string& channel) {
  return {Errc::kLimit, "a subscriber has stopped receiving on channel " + channel,
          "it is skipped until it catches up"};
}

}  // namespace

bool MessageSender::try_publish(Instant now, Parcel& parcel) {
  const auto subscribers = subscriptions_.known_listeners(now, parcel.key());
  if (!subscribers) return false;
  std::set<Id> consumers;
  for (const auto& consumer : subscriptions_.consumers(parcel.key())) consumers.insert(consumer.id);
  if (consumers.empty()) {
    const Error none =
        subscribers->empty()
            ? Error{Errc::kNoSubscriber, "channel " + parcel.channel + " has no subscriber", ""}
            : Error{Errc::kNoSubscriber,
                    "channel " + parcel.channel + " has only observers, which confirm nothing",
                    Remedy::kSubscribe,
                    {parcel.channel}};
    report(parcel, subscriptions_.denial("", parcel.key()).value_or(none), Fate::kNotHandled);
  }
  for (const Id& subscriber : *subscribers) {
    Outgoing copy = parcel;
    copy.peer_text = subscriber.text();
    copy.is_for_observers = !consumers.contains(subscriber);
    const auto progress =
        subscribers_.try_emplace({subscriber, parcel.key()}, SubscriberProgress{now}).first;
    // A subscriber is listed without a directory entry if its certificate is not valid by our
    // clock.
    if (subscriber != self_.id && !directory_.find(subscriber)) {
      report(copy, clock_conflict_error(subscriber), Fate::kNotHandled);
    } else if (table_.find(progress->second.cut_off_until)) {
      report(copy, cut_off_error(parcel.channel), Fate::kNotHandled);
    } else {
      start(now, std::move(copy), parcel.settlement);
    }
  }
  if (!subscribers->empty()) check_later(now);
  erase(parcel);
  return true;
}

// Returns false if the subscriber has no backlog.
bool MessageSender::check_subscriber(Instant now, const Flow& flow, SubscriberProgress& progress) {
  const auto* parcels = table_.find_flow(flow.peer, flow.key);
  auto backlog = parcels ? table_.of_flow(*parcels) : std::vector<Parcel*>();
  std::erase_if(backlog, [](const Parcel* parcel) { return parcel->kind != Kind::kPublished; });
  if (backlog.empty()) return false;

  update_progress(now, *backlog.front(), progress);
  std::size_t bytes = 0;
  for (const Parcel* parcel : backlog)
    bytes += parcel->payload->size() + wire::kParcelOverheadBytes;
  if (backlog.front()->is_reported || !is_stalled_subscriber(bytes, now - progress.last_progress))
    return true;
  // A sole subscriber delays no other, so ordinary flow control applies.
  const auto listeners = subscriptions_.listeners(flow.key);
  if (listeners.size() != 1 || listeners.front().id != flow.peer)
    progress.cut_off_until = cut_off(backlog);
  return true;
}

// Reports the whole backlog. Keeps one parcel, whose acknowledgment shows that the subscriber has
// caught up, and returns its ID.
std::uint64_t MessageSender::cut_off(const std::vector<Parcel*>& backlog) {
  Parcel* kept = backlog.front();
  for (Parcel* parcel : backlog) {
    // The newest one that was sent, since the subscriber gets it last.
    if (parcel->state == State::kSent) kept = parcel;
  }
  const Error reason = cut_off_error(kept->channel);
  for (Parcel* parcel : backlog) {
    if (parcel == kept) {
      report(*kept, reason, Fate::kUnknown);
    } else {
      fail(*parcel, reason);
    }
  }
  kept->is_reported = true;
  kept->settlement.reset();
  return kept->id;
}

}  // namespace ginnel::node
