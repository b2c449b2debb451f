// Everything that an attached node receives without a request of its own: messages, requests,
// streams and events. Each subscription is a stream of lines from the daemon.
#include "api/daemon_client/attached_node.h"
#include "api/daemon_client/documents.h"
#include "runtime/control/document.h"
#include "runtime/control/error_document.h"

namespace ginnel::runtime {
namespace {

using nlohmann::json;

// A call that subscribes waits at most this long until the daemon begins its answer. After that the
// subscription is opened in the background.
constexpr Nanoseconds kBeginTime = 5s;
// The most requests that one subscription may have without an answer. It is the daemon's own limit,
// and further requests wait in the daemon.
constexpr std::size_t kJobs = 256;

Result<void, Error> reply(Link& link, std::uint64_t request, std::optional<Errc> code,
                          ConstBytes data) {
  json body{{"request", request}};
  if (code) body[*code == Errc::kDenied ? "denied" : "failed"] = true;
  put_data(body, data);
  const auto done = link.call({"POST", "/v1/reply", body.dump()});
  if (!done) return Fail(done.error());
  return {};
}

}  // namespace

// When it returns, the daemon knows the subscription.
Subscription AttachedNode::subscribe(control_api::Query query, Feed::OnLine on_line) {
  if (shared_->link->is_closed() || !shared_->take_place(shared_->feed_count, kFeedsMax)) return {};
  auto first = OpenQuery::send(shared_->link->socket(), query);
  if (first) first->await_begin(kBeginTime);
  const std::uint64_t number = shared_->next_number++;
  std::shared_ptr<const Subscription::Count> missed;
  shared_->loop->run([&](GuestLoop::Inner& loop) {
    const auto feed = std::make_shared<Feed>(loop, std::move(query), std::move(on_line));
    shared_->feeds.emplace(number, feed);
    missed = feed->missed();
    feed->begin(std::move(first));
  });
  return Subscription(
      [weak = std::weak_ptr<Shared>(shared_), number] {
        if (const auto shared = weak.lock()) end_feed(*shared, number);
      },
      std::move(missed));
}

void AttachedNode::end_feed(Shared& shared, std::uint64_t number) {
  shared.loop->run([&](GuestLoop::Inner&) {
    const auto feed = shared.feeds.extract(number);
    if (feed.empty()) return;  // the node is gone, and the subscription ended with it
    --shared.feed_count;
    feed.mapped()->end();
  });
}

Subscription AttachedNode::on_message(std::string_view channel, api::MessageHandler handler) {
  auto text = document_of(json{{"channel", channel}});
  if (channel.empty() || !text) return {};
  return subscribe({"POST", "/v1/sub", *std::move(text)},
                   [channel = std::string(channel), handler = std::move(handler)](
                       const json& line) { handler(message_of(line, channel)); });
}

// When a connection ends, its open requests have failed in the daemon. Their numbers are not used
// again, so a late answer does no harm.
Subscription AttachedNode::on_request(std::string_view channel, api::RequestCallback handler) {
  auto text = document_of(json{{"channel", channel}, {"jobs", kJobs}});
  if (channel.empty() || !text) return {};
  return subscribe({"POST", "/v1/replier", *std::move(text)},
                   [link = shared_->link, channel = std::string(channel),
                    handler = std::move(handler)](const json& line) {
                     const std::uint64_t number = line.value("request", std::uint64_t{0});
                     handler(Request(message_of(line, channel),
                                     [link, number](std::optional<Errc> code, ConstBytes data) {
                                       return reply(*link, number, code, data);
                                     }));
                   });
}

Subscription AttachedNode::watch(const char* event, Feed::OnLine handler) {
  return subscribe({"POST", "/v1/watch", json{{"event", event}}.dump()}, std::move(handler));
}

Result<Stream, Error> AttachedNode::fetch(Shared& shared, const json& document,
                                          const std::string& channel) {
  const Id peer = id_at(document.value("from", json::object()), "id");
  auto stream = AttachedStream::fetch(shared.loop, shared.link->socket(),
                                      text_at(document, "stream"), {peer, channel});
  if (!stream) return Fail(stream.error());
  return Stream(*std::move(stream));
}

void AttachedNode::open_stream(std::string_view peer, std::string_view channel,
                               Nanoseconds deadline, api::StreamDone done) {
  deadline = std::min<Nanoseconds>(deadline, std::chrono::hours(24 * 365));
  auto text =
      document_of(json{{"peer", peer}, {"channel", channel}, {"timeout", seconds_of(deadline)}});
  if (!text) return done(Fail(not_text()));
  call_behind({"POST", "/v1/stream", *std::move(text)}, deadline,
              [shared = shared_.get(), channel = std::string(channel),
               done = std::move(done)](const Result<json, Error>& answer) {
                if (!answer) return done(Fail(answer.error()));
                done(fetch(*shared, *answer, channel));
              });
}

// The daemon resets a stream that the program does not fetch.
Subscription AttachedNode::on_stream(std::string_view channel, api::StreamCallback handler) {
  auto text = document_of(json{{"channel", channel}});
  if (channel.empty() || !text) return {};
  return subscribe({"POST", "/v1/streams", *std::move(text)},
                   [weak = std::weak_ptr<Shared>(shared_), channel = std::string(channel),
                    handler = std::move(handler)](const json& line) {
                     const auto shared = weak.lock();
                     if (!shared) return;
                     auto stream = fetch(*shared, line, channel);
                     if (stream) handler(*std::move(stream));
                   });
}

Subscription AttachedNode::on_undelivered(api::UndeliveredHandler handler) {
  return watch("undelivered", [handler = std::move(handler)](const json& line) {
    const std::string peer = text_at(line, "peer");
    const std::string channel = text_at(line, "channel");
    const ByteVector data = data_of(line).value_or(ByteVector());
    const bool sent = text_at(line, "outcome") == "unknown";
    using Outcome = Undelivered::Outcome;
    handler({sent ? Outcome::kUnknown : Outcome::kNotSent, id_at(line, "id"), peer, channel, data,
             control_api::error_of(line.value("error", json::object()))});
  });
}

Subscription AttachedNode::on_path(api::PathHandler handler) {
  return watch("path", [handler = std::move(handler)](const json& line) {
    handler(peer_of(line.value("peer", json::object())));
  });
}

// The daemon's first line says who is Master now, also after it was started again.
Subscription AttachedNode::on_master(api::MasterHandler handler) {
  return subscribe({"POST", "/v1/master/watch", "{}"},
                   [handler = std::move(handler)](const json& line) { handler(master_of(line)); });
}

// Takes those events of the daemon that have a member.
Subscription AttachedNode::on_member(api::MemberHandler handler) {
  return subscribe({"POST", "/v1/events", json{{"follow", true}, {"last", 0}}.dump()},
                   [handler = std::move(handler)](const json& line) {
                     const auto row = line.find("member");
                     if (row != line.end() && row->is_object()) handler(member_of(*row));
                   });
}

Subscription AttachedNode::on_writable(api::WritableHandler handler) {
  return watch("writable", [handler = std::move(handler)](const json& line) {
    handler(id_at(line, "id"), text_at(line, "channel"));
  });
}

}  // namespace ginnel::runtime
