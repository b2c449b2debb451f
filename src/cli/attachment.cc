#include "cli/attachment.h"

#include <cerrno>

#include "api/daemon_client/daemon_client.h"
#include "cli/daemon.h"

namespace ginnel::cli {

Result<Attachment, Error> Attachment::open(const Context& context, const Arguments& arguments,
                                           Loop loop) {
  auto backend = api::DaemonClient::attach(control_socket_path(context, arguments), loop);
  if (!backend) return Fail(backend.error());
  io::Fd connection = (*backend)->duplicate_connection();
  if (!connection) return Fail(daemon_exited_error());
  return Attachment(*std::move(backend), std::move(connection), context.interrupt_fd);
}

Attachment::Attachment(std::unique_ptr<api::Backend> backend, io::Fd connection, int interrupt_fd)
    : backend_(*backend),
      node_(std::move(backend)),
      connection_(std::move(connection)),
      interrupt_fd_(interrupt_fd) {}

Subscription Attachment::watch_member_keys(std::string owner, std::string prefix,
                                           SharedHandler handler) {
  return backend_.client().watch_values({.kind = broker::Watch::Kind::kMetadata,
                                         .prefix = std::move(prefix),
                                         .owner = std::move(owner)},
                                        std::move(handler));
}

Result<void, Error> Attachment::sync() {
  if (const auto answer = backend_.client().query({}); !answer) return Fail(answer.error());
  return {};
}

Result<std::optional<std::size_t>, Error> Attachment::wait(
    std::initializer_list<pollfd> fds, std::optional<Nanoseconds> timeout) const {
  std::vector<pollfd> all = {{interrupt_fd_, POLLIN, 0}, {connection_.get(), POLLRDHUP, 0}};
  const std::size_t first = all.size();
  all.insert(all.end(), fds);
  const int timeout_ms = timeout ? static_cast<int>(*timeout / 1ms) : -1;
  while (::poll(all.data(), all.size(), timeout_ms) < 0 && errno == EINTR) {
  }
  if (all[0].revents != 0) return Fail(interrupted_error());
  if (all[1].revents != 0) return Fail(daemon_exited_error());
  for (std::size_t i = 0; i < fds.size(); ++i) {
    if (all[first + i].revents != 0) return std::optional(i);
  }
  return std::optional<std::size_t>();
}

Result<void, Error> Attachment::poll_until(int output_fd, const std::function<bool()>& is_done) {
  while (true) {
    if (auto polled = node_.poll(); !polled || is_done()) return polled;
    const auto ready = wait({{output_fd, 0, 0}, {node_.fd(), POLLIN, 0}}, 1s);
    if (!ready) return Fail(ready.error());
    if (*ready == 0u) return Fail(interrupted_error());
  }
}

Result<void, Error> Attachment::check() const {
  if (const auto ready = wait({}, 0ns); !ready) return Fail(ready.error());
  return {};
}

}  // namespace ginnel::cli
