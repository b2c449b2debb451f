#include "local_api/server/server.h"

#include <ginnel/remedy.h>

#include <algorithm>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cerrno>
#include <cstring>
#include <map>
#include <thread>
#include <tuple>
#include <vector>

#include "base/problem_ids.h"
#include "io/file.h"
#include "io/signals_blocked.h"
#include "local_api/http/client.h"
#include "local_api/server/connection.h"

namespace ginnel::local_api {
namespace {

namespace asio = boost::asio;
using Protocol = asio::generic::stream_protocol;
using boost::system::error_code;

Error socket_error(const std::filesystem::path& path, const error_code& error) {
  const std::string text = "control socket " + path.string() + ": " + error.message();
  if (error != boost::system::errc::permission_denied)
    return {Errc::kFile, text, Remedy::kChangeDirectory};
  return {Errc::kPermission, text, "run as the directory's owner, or with sudo"};
}

// Backoff after running out of file descriptors.
constexpr std::chrono::milliseconds kAcceptRetryDelay{100};
// A call that takes longer than this counts as long-lived. Most complete within a millisecond.
constexpr std::chrono::milliseconds kLongCallThreshold{100};
// Time a new client gets to send its request before it counts as idle. Allows for a loaded machine.
constexpr std::chrono::seconds kNewConnectionGrace{1};

// Serves a Unix or TCP socket.
class AcceptingServer final : public Server {
 public:
  AcceptingServer(Handler handler, const ServerOptions& options)
      : service_(std::make_shared<Service>()),
        acceptor_(service_->context),
        accept_timer_(service_->context) {
    service_->handler = std::move(handler);
    service_->options = options;
  }

  ~AcceptingServer() override {
    if (!thread_.joinable()) return;
    if (!path_.empty()) io::remove_file(path_);
    asio::post(service_->context, [this] { stop(); });
    thread_.join();
    service_->handler = nullptr;  // it may own responders, which keep the service alive
  }

  std::size_t drops() const override { return service_->drops; }

  error_code bind(const Protocol::endpoint& endpoint) {
    error_code error;
    acceptor_.open(endpoint.protocol(), error);
    if (!error) acceptor_.set_option(asio::socket_base::reuse_address(true), error);
    if (!error) acceptor_.bind(endpoint, error);
    return error;
  }
  error_code listen() {
    error_code error;
    acceptor_.listen(asio::socket_base::max_listen_connections, error);
    return error;
  }
  // The destructor removes the file at `path`, if there is one.
  void run(std::filesystem::path path = {}) {
    path_ = std::move(path);
    accept();
    thread_ = io::thread_without_signals([this] { service_->context.run(); });
  }

 private:
  void accept() {
    acceptor_.async_accept([this](error_code error, Connection::Socket socket) {
      if (stopping_) return;
      if (error) return accept_later();
      serve(std::move(socket));
      accept();
    });
  }

  // Retries a failed accept after a delay, because retrying immediately would busy-loop.
  void accept_later() {
    accept_timer_.expires_after(kAcceptRetryDelay);
    accept_timer_.async_wait([this](error_code cancelled) {
      if (!cancelled) accept();
    });
  }

  void serve(Connection::Socket socket) {
    std::erase_if(open_, [](const auto& weak) {
      const auto connection = weak.lock();
      return !connection || connection->is_closed();
    });
    if (open_.size() >= kConnectionsMax) evict_connection();
    auto connection = std::make_shared<Connection>(std::move(socket), service_);
    open_.push_back(connection);
    connection->read_request();
  }

  void evict_connection() {
    ++service_->drops;
    std::map<std::uint32_t, std::vector<std::shared_ptr<Connection>>> by_user;
    for (const auto& weak : open_) {
      if (const auto connection = weak.lock()) by_user[connection->uid()].push_back(connection);
    }
    const auto count = [](const auto& user) { return user.second.size(); };
    const auto& candidates = std::ranges::max_element(by_user, {}, count)->second;
    const auto now = std::chrono::steady_clock::now();
    const auto is_long_lived = [now](const auto& connection) {
      return !connection->waits_for_client() &&
             (connection->is_streaming() || now - connection->since() > kLongCallThreshold);
    };
    const bool too_many_long_lived =
        std::ranges::count_if(candidates, is_long_lived) > kProtectedLongCalls;
    std::map<int, std::size_t> count_by_pid;
    for (const auto& connection : candidates) ++count_by_pid[connection->pid()];
    // Eviction order: the longest-idle connection, the newest long-lived call beyond the protected
    // number, then new connections and short calls. Ties go against the process with the most
    // connections, so that it cannot lock out `ginnel status`, and then against new connections.
    const auto eviction_rank = [&](const auto& connection) {
      const auto age = now - connection->since();
      const auto held = count_by_pid[connection->pid()];
      if (is_long_lived(connection)) return std::tuple(too_many_long_lived ? 2 : -1, held, -age);
      if (!connection->waits_for_client()) return std::tuple(1, held, -age);
      return std::tuple(age <= kNewConnectionGrace ? 1 : 3, held, age);
    };
    (*std::ranges::max_element(candidates, {}, eviction_rank))->close();
  }

  void stop() {
    stopping_ = true;
    error_code ignored;
    acceptor_.close(ignored);
    accept_timer_.cancel();
    service_->clear_waiting();
    for (const auto& weak : open_) {
      if (const auto connection = weak.lock()) connection->close_gracefully();
    }
  }

  std::shared_ptr<Service> service_;
  asio::basic_socket_acceptor<Protocol> acceptor_;
  asio::steady_timer accept_timer_;
  std::filesystem::path path_;
  std::thread thread_;
  // Server thread only:
  bool stopping_ = false;
  std::vector<std::weak_ptr<Connection>> open_;  // oldest first
};

Error http_error(const Endpoint& bind, const error_code& error) {
  namespace errc = boost::system::errc;
  const Errc code = error == errc::address_in_use          ? Errc::kPortBusy
                    : error == errc::permission_denied     ? Errc::kPermission
                    : error == errc::address_not_available ? Errc::kConfigValue
                                                           : Errc::kInternal;
  return {code, "listen on http://" + bind.text() + ": " + error.message(),
          "choose another address or port"};
}

}  // namespace

Result<void, Error> check_socket_path(const std::filesystem::path& path) {
  if (path.string().size() + sizeof ".new" <= sizeof(sockaddr_un::sun_path)) return {};
  return Fail(Error{Errc::kFile, "control socket " + path.string() + ": the path is too long",
                    hints::kShortenDirectory});
}

Result<std::unique_ptr<Server>, Error> Server::listen(const std::filesystem::path& path,
                                                      Handler handler,
                                                      const ServerOptions& options) {
  if (auto fits = check_socket_path(path); !fits) return Fail(fits.error());
  if (Client::connect(path)) {
    return Fail(Error{Errc::kAlreadyRunning, path.string() + ": a daemon is already running",
                      Remedy::kStopDaemonOrChangeDirectory});
  }
  auto server = std::make_unique<AcceptingServer>(std::move(handler), options);
  // Bind to a temporary name and rename, so that the socket is never visible with the wrong mode.
  const std::filesystem::path temp_path = path.string() + ".new";
  io::remove_file(temp_path);
  error_code error = server->bind(asio::local::stream_protocol::endpoint(temp_path.string()));
  if (!error) error = error_code(io::set_mode(temp_path, 0660), boost::system::system_category());
  if (!error) error = server->listen();
  if (!error)
    error = error_code(io::rename_file(temp_path, path), boost::system::system_category());
  if (error) {
    io::remove_file(temp_path);
    return Fail(socket_error(path, error));
  }
  server->run(path);
  return std::unique_ptr<Server>(std::move(server));
}

Result<std::unique_ptr<Server>, Error> Server::listen_http(const Endpoint& bind, Handler handler,
                                                           const ServerOptions& options) {
  auto server = std::make_unique<AcceptingServer>(std::move(handler), options);
  error_code error;
  const auto address = asio::ip::make_address(bind.address.text(), error);
  if (!error) error = server->bind(asio::ip::tcp::endpoint(address, bind.port));
  if (!error) error = server->listen();
  if (error) return Fail(http_error(bind, error));
  server->run();
  return std::unique_ptr<Server>(std::move(server));
}

}  // namespace ginnel::local_api
