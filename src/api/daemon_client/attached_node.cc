#include "api/daemon_client/attached_node.h"

#include <algorithm>

#include "api/daemon_client/documents.h"
#include "api/embedded/linger.h"
#include "io/clock.h"
#include "runtime/control/document.h"
#include "runtime/control/error_document.h"

namespace ginnel::runtime {
namespace {

using nlohmann::json;
using SteadyClock = std::chrono::steady_clock;

json message_body(const std::vector<std::string>& peers, std::string_view channel,
                  ConstBytes data) {
  json body{{"peers", peers}, {"channel", channel}};
  put_data(body, data);
  return body;
}

std::vector<Failed> failed_of(const json& answer) {
  return rows_at(answer, "failed", [](const json& row) {
    return Failed{text_at(row, "peer"), control_api::error_of(row)};
  });
}

}  // namespace

Result<std::unique_ptr<AttachedNode>, Error> AttachedNode::attach(
    const std::filesystem::path& socket, Loop loop) {
  const auto link = std::make_shared<Link>(socket);
  const auto status = link->call({"GET", "/v1/status"});
  if (!status) return Fail(status.error());
  auto guest = GuestLoop::start(link, loop);
  if (!guest) return Fail(Error{Errc::kInternal, "no thread or descriptor is left", ""});
  std::unique_ptr<AttachedNode> out(new AttachedNode(
      std::shared_ptr<Shared>(new Shared{.link = link, .loop = std::move(guest)})));
  const json self = status->value("self", json::object());
  out->id_ = id_at(self, "id");
  out->name_ = text_at(self, "name");
  out->network_ = text_at(*status, "network");
  return out;
}

// Calls that are under way get an error, and after that no handler runs. In a forked child the
// calls of the parent process are not touched.
AttachedNode::~AttachedNode() {
  shared_->loop->run([this](GuestLoop::Inner& loop) {
    for (const auto& [number, feed] : std::exchange(shared_->feeds, {})) feed->end();
    shared_->call_count.store(kCallsMax);  // no new calls
    for (const auto& [number, call] : std::exchange(shared_->calls, {})) {
      call->settle(
          Fail(Error{Errc::kClosed, "the node was closed; whether it was done is unknown", ""}));
    }
    for (const auto& [number, lock] : std::exchange(shared_->locks, {})) {
      lock->end(Error{Errc::kClosed, "the node was closed", ""});
    }
    loop.link->close();
  });
  stop();
}

// ---- sending ----

Result<void, Error> AttachedNode::send_now(std::string_view peer, std::string_view channel,
                                           ConstBytes data, bool datagram) {
  json body = message_body({std::string(peer)}, channel, data);
  body["wait"] = false;
  body["datagram"] = datagram;
  auto text = document_of(body);
  if (!text) return Fail(not_text());
  const auto answer = shared_->link->call({"POST", "/v1/msg", *std::move(text)});
  if (!answer) return Fail(answer.error());
  const auto failed = failed_of(*answer);
  if (!failed.empty()) return Fail(failed.front().error);
  return {};
}

Result<void, Error> AttachedNode::send(std::string_view peer, std::string_view channel,
                                       ConstBytes data) {
  return send_now(peer, channel, data, false);
}

Result<void, Error> AttachedNode::send_datagram(std::string_view peer, std::string_view channel,
                                                ConstBytes data) {
  return send_now(peer, channel, data, true);
}

void AttachedNode::call_behind(const control_api::Query& query, Nanoseconds limit,
                               PendingCall::Answered done) {
  if (shared_->link->is_closed()) return done(Fail(Link::closed()));
  if (!shared_->take_place(shared_->call_count, kCallsMax)) {
    return done(Fail(Error{Errc::kWouldBlock, "64 calls are under way", "wait for some of them"}));
  }
  auto sent = OpenQuery::send(shared_->link->socket(), query);
  const std::uint64_t number = shared_->next_number++;
  shared_->loop->run([&](GuestLoop::Inner& loop) {
    const auto call = std::make_shared<PendingCall>(
        loop, [shared = shared_.get(), number, done = std::move(done)](Result<json, Error> answer) {
          if (shared->calls.erase(number) != 0) --shared->call_count;
          done(std::move(answer));
        });
    shared_->calls.emplace(number, call);
    call->begin(std::move(sent), limit + kGrace);
  });
}

void AttachedNode::send_acked(const std::vector<std::string>& peers, std::string_view channel,
                              ConstBytes data, Nanoseconds deadline, api::AckedDone done) {
  if (peers.empty()) return done({});
  deadline = std::min<Nanoseconds>(deadline, std::chrono::hours(24 * 365));
  json body = message_body(peers, channel, data);
  body["ack"] = true;
  body["timeout"] = seconds_of(deadline);
  auto text = document_of(body);
  if (!text) return done(api::all_failed(peers, not_text()));
  call_behind({"POST", "/v1/msg", *std::move(text)}, deadline,
              [peers, done = std::move(done)](const Result<json, Error>& answer) {
                done(answer ? failed_of(*answer) : api::all_failed(peers, answer.error()));
              });
}

void AttachedNode::request(std::string_view peer, std::string_view channel, ConstBytes data,
                           Nanoseconds deadline, api::RequestDone done) {
  deadline = std::min<Nanoseconds>(deadline, std::chrono::hours(24 * 365));
  json body{{"peer", peer}, {"channel", channel}, {"timeout", seconds_of(deadline)}};
  put_data(body, data);
  auto text = document_of(body);
  if (!text) return done(Fail(not_text()));
  call_behind(
      {"POST", "/v1/req", *std::move(text)}, deadline,
      [channel = std::string(channel), done = std::move(done)](const Result<json, Error>& answer) {
        if (!answer) return done(Fail(answer.error()));
        done(message_of(*answer, channel));
      });
}

void AttachedNode::run() {
  const auto shared = shared_;
  if (shared->loop->in_handler() || shared->loop->is_forked()) return;
  if (shared->loop->is_polled()) return serve(shared, SteadyClock::time_point::max());
  shared->stopped.wait(false);
}

void AttachedNode::stop() {
  if (shared_->loop->is_forked()) return;
  shared_->stopped.store(true);
  shared_->stopped.notify_all();
  shared_->loop->wake();
}

std::function<Result<Nanoseconds, Error>()> AttachedNode::waiting() const {
  return [shared = shared_]() -> Result<Nanoseconds, Error> {
    if (shared->loop->is_forked()) return Fail(Link::closed());
    if (shared->loop->in_handler()) return Fail(api::waits_for_itself());
    if (!shared->loop->is_polled()) return api::kWaitStep;
    shared->loop->step(api::kPollStep);
    return 0ns;
  };
}

// ---- the program drives the loop ----

int AttachedNode::fd() const { return shared_->loop->is_polled() ? shared_->loop->fd() : -1; }

std::optional<SteadyClock::time_point> AttachedNode::next_deadline() const {
  const auto next = shared_->loop->is_polled() ? shared_->loop->next_deadline() : std::nullopt;
  if (!next) return std::nullopt;
  return SteadyClock::now() + (*next - io::now());
}

// As in PolledDriver: events that become ready during the call are handled too.
Result<void, Error> AttachedNode::poll(SteadyClock::time_point until) {
  const auto shared = shared_;
  if (!shared->loop->is_polled()) return Backend::poll(until);
  if (shared->loop->in_handler()) return {};
  shared->loop->step(0ns);
  serve(shared, until);
  return {};
}

void AttachedNode::serve(const std::shared_ptr<Shared>& shared, SteadyClock::time_point until) {
  for (auto now = SteadyClock::now();
       now < until && !shared->stopped.load() && !shared->loop->is_forked();
       now = SteadyClock::now()) {
    shared->loop->step(std::min<SteadyClock::duration>(until - now, kRunWait));
  }
}

}  // namespace ginnel::runtime
