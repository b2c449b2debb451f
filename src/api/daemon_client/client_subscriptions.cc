// Daemon client subscriptions to streams and events. Each is a stream of JSON
// lines from the daemon.
#include "api/daemon_client/daemon_client.h"
#include "api/daemon_client/json_codec.h"
#include "runtime/local_api/json_util.h"

namespace ginnel::api {
namespace {

using nlohmann::json;

// How long subscribe() waits for the response headers before continuing in the background.
constexpr Nanoseconds kSubscribeTimeout = 5s;

}  // namespace

// Blocks until the daemon has registered the subscription.
Subscription DaemonClient::subscribe(local_api::HttpRequest query, EventFeed::OnLine on_line) {
  if (shared_->link->is_closed()) return Subscription(node_closed_error());
  if (!shared_->try_acquire_slot(shared_->feed_count, kFeedsMax)) {
    return Subscription(
        Error{Errc::kLimit, "too many stream listeners and watches on an attached node (limit 64)",
              "cancel those that are no longer needed"});
  }
  auto first = AsyncRequest::send(shared_->link->socket(), query);
  if (first) first->wait_for_headers(kSubscribeTimeout);
  const std::uint64_t feed_id = shared_->next_id++;
  std::shared_ptr<const Subscription::Count> missed;
  shared_->loop->run([&](ClientLoop::Inner& loop) {
    const auto feed = std::make_shared<EventFeed>(loop, std::move(query), std::move(on_line));
    shared_->feeds.emplace(feed_id, feed);
    missed = feed->missed();
    feed->start(std::move(first));
  });
  return Subscription(
      [weak = std::weak_ptr<Shared>(shared_), feed_id] {
        if (const auto shared = weak.lock()) cancel_feed(*shared, feed_id);
      },
      std::move(missed));
}

void DaemonClient::cancel_feed(Shared& shared, std::uint64_t feed_id) {
  shared.loop->run([&](ClientLoop::Inner&) {
    const auto feed = shared.feeds.extract(feed_id);
    if (feed.empty()) return;  // already canceled by the node's destructor
    --shared.feed_count;
    feed.mapped()->cancel();
  });
}

Result<Stream, Error> DaemonClient::claim_stream(Shared& shared, const json& document,
                                                 const std::string& channel) {
  const Id peer = id_at(document.value("from", json::object()), "id");
  auto stream = ClientStream::claim(shared.loop, shared.link->socket(),
                                    string_at(document, "stream"), {peer, channel});
  if (!stream) return Fail(stream.error());
  return Stream(*std::move(stream));
}

void DaemonClient::open_stream(std::string_view peer, std::string_view channel, Nanoseconds timeout,
                               api::StreamDone done) {
  timeout = std::min(timeout, kWaitMax);
  auto text =
      serialize_body(json{{"peer", peer}, {"channel", channel}, {"timeout", to_seconds(timeout)}});
  if (!text) return done(Fail(invalid_utf8_error()));
  call_async({"POST", "/v1/stream", *std::move(text)}, timeout,
             [shared = shared_.get(), channel = std::string(channel),
              done = std::move(done)](const Result<json, Error>& response) {
               if (!response) return done(Fail(response.error()));
               done(claim_stream(*shared, *response, channel));
             });
}

// The daemon resets streams that are not claimed.
Subscription DaemonClient::on_stream(std::string_view channel, api::StreamCallback handler) {
  auto text = serialize_body(json{{"channel", channel}});
  if (!text) return Subscription(invalid_utf8_error());
  return subscribe({"POST", "/v1/streams", *std::move(text)},
                   [weak = std::weak_ptr<Shared>(shared_), channel = std::string(channel),
                    handler = std::move(handler)](const json& line) {
                     const auto shared = weak.lock();
                     if (!shared) return;
                     auto stream = claim_stream(*shared, line, channel);
                     if (stream) handler(*std::move(stream));
                   });
}

Subscription DaemonClient::on_path(api::PathHandler handler) {
  return subscribe({"POST", "/v1/watch", R"({"event":"path"})"},
                   [handler = std::move(handler)](const json& line) {
                     handler(parse_peer_info(line.value("peer", json::object())));
                   });
}

// The first line reports the current Master, including after a daemon restart.
Subscription DaemonClient::on_master(api::MasterHandler handler) {
  return subscribe(
      {"POST", "/v1/master/watch", R"({"members":false})"},
      [handler = std::move(handler)](const json& line) { handler(parse_master_info(line)); });
}

Subscription DaemonClient::on_member(api::MemberHandler handler) {
  return subscribe({"POST", "/v1/events", json{{"follow", true}, {"last", 0}}.dump()},
                   [handler = std::move(handler)](const json& line) {
                     const auto entry = line.find("member");
                     if (entry != line.end() && entry->is_object())
                       handler(parse_member_info(*entry));
                   });
}

}  // namespace ginnel::api
