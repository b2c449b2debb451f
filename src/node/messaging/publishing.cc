// A published batch becomes one record per subscriber. It occupies the publisher's send window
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

bool MessageSender::try_publish(Instant now, Record& record) {
  const auto subscribers = subscriptions_.known_listeners(now, record.key());
  if (!subscribers) return false;
  if (subscribers->empty()) {
    const Error none{Errc::kNoSubscriber, "channel " + record.channel + " has no subscriber", ""};
    fail(record, subscriptions_.denial("", record.key()).value_or(none));
    return true;
  }
  for (const Id& subscriber : *subscribers) {
    Outgoing copy = record;
    copy.peer_text = subscriber.text();
    const auto progress =
        subscribers_.try_emplace({subscriber, record.key()}, SubscriberProgress{now}).first;
    // A subscriber is listed without a directory entry if its certificate is not valid by our
    // clock.
    if (subscriber != self_.id && !directory_.find(subscriber)) {
      report(copy, clock_conflict_error(subscriber), Fate::kNotHandled);
    } else if (table_.find(progress->second.cut_off_until)) {
      report(copy, cut_off_error(record.channel), Fate::kNotHandled);
    } else {
      start(now, std::move(copy), record.settlement);
    }
  }
  check_later(now);
  erase(record);
  return true;
}

// Returns false if the subscriber has no backlog.
bool MessageSender::check_subscriber(Instant now, const Flow& flow, SubscriberProgress& progress) {
  const auto* records = table_.find_flow(flow.peer, flow.key);
  auto backlog = records ? table_.of_flow(*records) : std::vector<Record*>();
  std::erase_if(backlog, [](const Record* record) { return record->kind != Kind::kPublished; });
  if (backlog.empty()) return false;

  update_progress(now, *backlog.front(), progress);
  std::size_t bytes = 0;
  for (const Record* record : backlog)
    bytes += record->payload->size() + wire::kRecordOverheadBytes;
  if (backlog.front()->is_reported || !is_stalled_subscriber(bytes, now - progress.last_progress))
    return true;
  // A sole subscriber delays no other, so ordinary flow control applies.
  const auto listeners = subscriptions_.listeners(flow.key);
  if (listeners.size() != 1 || listeners.front().id != flow.peer)
    progress.cut_off_until = cut_off(backlog);
  return true;
}

// Reports the whole backlog. Keeps one record, whose acknowledgment shows that the subscriber has
// caught up, and returns its ID.
std::uint64_t MessageSender::cut_off(const std::vector<Record*>& backlog) {
  Record* kept = backlog.front();
  for (Record* record : backlog) {
    // The newest one that was sent, since the subscriber gets it last.
    if (record->state == State::kSent) kept = record;
  }
  const Error reason = cut_off_error(kept->channel);
  for (Record* record : backlog) {
    if (record == kept) {
      report(*kept, reason, Fate::kUnknown);
    } else {
      fail(*record, reason);
    }
  }
  kept->is_reported = true;
  kept->settlement.reset();
  return kept->id;
}

}  // namespace ginnel::node
