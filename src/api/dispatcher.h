// Dispatches the core events that the Broker does not: streams, status changes and shared data.
//
// Runs on the I/O thread.
#pragma once
#include <ginnel/message.h>
#include <ginnel/types.h>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "api/backend.h"
#include "api/stream_handlers.h"
#include "node/node.h"

namespace ginnel::api {

// `changed` is null if any key may have changed.
using SharedChangeHandler =
    std::function<void(const swim::metadata::Store& store, const swim::metadata::Key* changed)>;
using IncomingStreamHandler = std::function<void(const node::StreamId& id)>;
using OpenedHandler = std::function<void(Result<node::StreamId, Error> stream)>;

// Handlers keyed by ID and called in insertion order.
template <class Handler>
class HandlerList {
 public:
  void add(std::uint64_t handler_id, Handler handler) {
    handlers_.emplace(handler_id, std::make_shared<Handler>(std::move(handler)));
  }
  bool remove(std::uint64_t handler_id) { return handlers_.erase(handler_id) != 0; }
  bool empty() const { return handlers_.empty(); }
  template <class... Args>
  void call_first(const Args&... args) const {
    if (handlers_.empty()) return;
    const std::shared_ptr<Handler> handler = handlers_.begin()->second;
    (*handler)(args...);
  }
  template <class... Args>
  void call(const Args&... args) const {
    if (handlers_.empty()) return;
    const std::uint64_t last = handlers_.rbegin()->first;  // skip handlers added during dispatch
    for (auto it = handlers_.begin(); it != handlers_.end() && it->first <= last;) {
      const std::uint64_t handler_id = it->first;
      // Hold a reference, since a handler may unsubscribe itself.
      const std::shared_ptr<Handler> handler = it->second;
      (*handler)(args...);
      it = handlers_.upper_bound(handler_id);
    }
  }

 private:
  std::map<std::uint64_t, std::shared_ptr<Handler>> handlers_;
};

std::optional<MasterInfo> master_info(const node::Node& core, Instant now);

class Dispatcher {
 public:
  void handle(node::Node& core, Instant now, const node::Event& event);

  // Each returns a handler ID for remove().
  std::uint64_t add_path(PathHandler handler);
  std::uint64_t add_member(MemberHandler handler);
  std::uint64_t add_shared(SharedChangeHandler handler);
  void remove(node::Node& core, std::uint64_t handler_id);

  // Only the first handler on a channel receives incoming streams.
  std::uint64_t add_stream(node::Node& core, std::string_view channel,
                           IncomingStreamHandler handler);
  void open_stream(node::Node& core, Instant now, std::string_view peer, std::string_view channel,
                   Nanoseconds timeout, OpenedHandler done);
  StreamHandlers& streams() { return stream_handlers_; }
  std::uint64_t add_master(node::Node& core, MasterHandler handler);
  // Fails all pending operations with kClosed.
  void fail_all();

 private:
  void complete(const node::StreamOpened& opened);
  void remove_if_closed(const node::Node& core, const node::StreamId& id);
  void accept_stream(node::Node& core, const node::StreamIncoming& incoming);
  void report_path(node::Node& core, Instant now, const Id& id) const;

  std::uint64_t next_id_ = 1;
  std::map<std::string, HandlerList<IncomingStreamHandler>, std::less<>>
      incoming_streams_;                            // by channel
  std::map<std::uint64_t, OpenedHandler> opening_;  // bounded by the core
  StreamHandlers stream_handlers_;
  HandlerList<MasterHandler> masters_;
  HandlerList<PathHandler> paths_;
  HandlerList<MemberHandler> members_;
  HandlerList<SharedChangeHandler> shared_;
};

}  // namespace ginnel::api
