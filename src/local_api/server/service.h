// State shared by a server's connections. Each Call holds a reference, so a late response can
// safely post to the context after the server has stopped.
#pragma once
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <deque>
#include <memory>

#include "local_api/server/message.h"
#include "local_api/server/server.h"

namespace ginnel::local_api {

class Connection;

class Service : public std::enable_shared_from_this<Service> {
 public:
  boost::asio::io_context context{1};
  Handler handler;
  ServerOptions options;
  // Bytes buffered across all streams.
  std::atomic<std::size_t> unread_bytes = 0;
  std::atomic<std::size_t> drops = 0;  // see Server::drops()

  // Calls connection->grant_permit() once fewer than kLargeRequestsMax permits are in use. Server
  // thread only, but a permit may be released on any thread.
  void request_permit(std::shared_ptr<Connection> connection);
  void clear_waiting() { waiting_.clear(); }

 private:
  void grant_permits();

  std::size_t permits_in_use_ = 0;
  std::deque<std::shared_ptr<Connection>> waiting_;
};

}  // namespace ginnel::local_api
