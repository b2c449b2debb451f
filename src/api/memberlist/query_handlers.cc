#include "api/memberlist/query_handlers.h"

#include "api/memberlist/memberlist_impl.h"
#include "api/query_request.h"
#include "io/clock.h"

namespace ginnel::gossip {

struct QueryHandlers::Entry {
  std::string pattern;
  Handler handler;
  std::recursive_mutex running;  // recursive, because a handler may cancel itself
  bool is_canceled = false;
};

struct QueryHandlers::Link {
  Result<void, Error> respond(const broker::Respond& response) {
    const std::lock_guard lock(mutex);
    if (!driver || driver->loop().is_forked()) return Fail(shutdown_error("reply"));
    driver->loop().post_unbounded([target = driver, response] {
      target->agent().respond(io::now(), response.ticket, response.data);
    });
    return {};
  }

  std::mutex mutex;
  MemberDriver* driver = nullptr;
};

QueryHandlers::QueryHandlers(MemberDriver& driver) : link_(std::make_shared<Link>()) {
  link_->driver = &driver;
}

Subscription QueryHandlers::add(std::string_view pattern, Handler handler) {
  std::erase_if(entries_, [](const auto& weak) { return weak.expired(); });
  const auto entry = std::make_shared<Entry>();
  entry->pattern = pattern;
  entry->handler = std::move(handler);
  entries_.push_back(entry);
  return Subscription([entry] {
    const std::lock_guard wait_for_handler(entry->running);
    entry->is_canceled = true;
  });
}

void QueryHandlers::deliver(const swim::serf::QueryReceived& query,
                            const std::function<bool()>& is_stopped) {
  const auto entries = entries_;  // a handler may call add()
  for (const auto& weak : entries) {
    const auto entry = weak.lock();
    if (!entry || !broker::matches_query(entry->pattern, query.name)) continue;
    const std::lock_guard lock(entry->running);
    if (entry->is_canceled || is_stopped()) continue;
    entry->handler(
        api::make_query_request({query.ticket, Id(), query.from, query.name, query.payload,
                                 query.deadline, query.response_bytes_max},
                                io::now, std::bind_front(&Link::respond, link_)));
  }
}

void QueryHandlers::close() {
  const std::lock_guard lock(link_->mutex);
  link_->driver = nullptr;
}

}  // namespace ginnel::gossip
