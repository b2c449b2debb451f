#include "api/daemon_client/broker_connection.h"

#include <charconv>

#include <ginnel/remedy.h>

#include "base/problem_ids.h"
#include "io/clock.h"
#include "local_api/http/client.h"

namespace ginnel::api {
namespace {

Error connection_lost_error() {
  return {Errc::kNotRunning, "lost connection to the daemon", Remedy::kStartDaemon};
}

}  // namespace

BrokerConnection::BrokerConnection(io::EventLoop& events, std::filesystem::path path,
                                   Client& client)
    : events_(events), path_(std::move(path)), client_(client), tick_(events.add_alarm([this] {
        client_.calls().expire(io::now());
        transmit();
      })) {}

BrokerConnection::~BrokerConnection() {
  if (socket_) events_.unwatch(socket_->fd());
  events_.remove(tick_);
}

void BrokerConnection::transmit() { finish(socket_ ? send() : connect()); }

void BrokerConnection::finish(const Result<void, Error>& result) {
  if (!result) {
    if (socket_) events_.unwatch(socket_->fd());
    socket_.reset();
    client_.handle_disconnect(result.error());
  }
  // While the socket is not ready, new calls do not wake this thread.
  if (!socket_ || !is_upgraded_ || socket_->unsent() > 0 || !client_.calls().empty()) {
    events_.set_if_earlier(tick_, io::now() + kTickInterval);
  }
}

Result<void, Error> BrokerConnection::connect() {
  auto fd = local_api::connect_to_daemon(path_, io::ConnectMode::kNonBlocking);
  if (!fd) return Fail(fd.error());
  socket_.emplace(*std::move(fd));
  is_upgraded_ = false;
  auto watched = events_.watch(socket_->fd(), {.read = true}, [this](io::Ready ready) {
    const bool should_send = ready.write || !is_upgraded_;
    const auto received = ready.read ? receive() : Result<void, Error>();
    finish(received && should_send ? send() : received);
  });
  if (!watched) return watched;
  std::string request = local_api::format_request(
      {"POST", "/v1/attach",
       R"({"version":)" + std::to_string(broker::kProtocolVersionMin) + R"(,"version_max":)" +
           std::to_string(broker::kProtocolVersion) + "}"});
  request.insert(request.find('\n') + 1, "Connection: Upgrade\r\nUpgrade: ginnel\r\n");
  socket_->output() = to_vector(bytes_of(request));
  client_.handle_reconnect();
  return send();
}

// Commands stay in the client's bounded queue, where batches can grow, until the socket has
// drained.
Result<void, Error> BrokerConnection::send() {
  if (!socket_->send()) return Fail(connection_lost_error());
  if (is_upgraded_ && socket_->unsent() == 0) {
    for (const broker::Command& command : client_.outgoing()->take()) {
      if (version_ >= broker::HandlerFailed::kVersionMin ||
          !std::holds_alternative<broker::HandlerFailed>(command))
        broker::append_frame(socket_->output(), command);
    }
    if (!socket_->send()) return Fail(connection_lost_error());
  }
  events_.set_interest(socket_->fd(), {.read = true, .write = socket_->unsent() > 0});
  return {};
}

Result<void, Error> BrokerConnection::receive() {
  if (!socket_->receive()) return Fail(connection_lost_error());
  ConstBytes input = socket_->input();
  if (!is_upgraded_) {
    if (auto result = read_upgrade(input); !is_upgraded_) return result;
  }
  auto frame = broker::pop_notification(input);
  for (; frame; frame = broker::pop_notification(input)) client_.handle(*std::move(frame));
  socket_->keep_input(input);
  if (frame.error() == broker::FrameError::kIncomplete) return {};
  return Fail(Error{Errc::kInternal, "malformed frame from the daemon", hints::kCompareVersions});
}

Result<void, Error> BrokerConnection::read_upgrade(ConstBytes& input) {
  const std::string_view text = as_string_view(input);
  if (const auto head = http::parse_response_head(text); head && head->status == 101) {
    input = input.subspan(text.find("\r\n\r\n") + 4);
    is_upgraded_ = true;
    const std::string_view version = head->field("Ginnel-Version").value_or("");
    std::from_chars(version.data(), version.data() + version.size(), version_);
    return {};
  }
  local_api::ResponseReader reader;
  reader.feed(text);
  if (reader.next())
    return Fail(Error{Errc::kVersion, "the daemon did not upgrade the connection",
                      hints::kCompareVersions});
  if (reader.error()) return Fail(*reader.error());
  return {};
}

}  // namespace ginnel::api
