#include "daemon/control_server/service.h"

#include <boost/asio/post.hpp>

#include "daemon/control_server/connection.h"

namespace ginnel::control_api {

void Service::ask_turn(std::shared_ptr<Connection> connection) {
  std::erase_if(waiting_, [](const auto& waiting) { return waiting->is_closed(); });
  waiting_.push_back(std::move(connection));
  give_turns();
}

void Service::give_turns() {
  while (turns_ < kLargeRequestsMax && !waiting_.empty()) {
    const std::shared_ptr<Connection> next = std::move(waiting_.front());
    waiting_.pop_front();
    if (next->is_closed()) continue;
    ++turns_;
    next->begin_turn(std::shared_ptr<void>(nullptr, [self = shared_from_this()](void*) {
      boost::asio::post(self->context, [weak = self->weak_from_this()] {
        const auto service = weak.lock();
        if (!service) return;
        --service->turns_;
        service->give_turns();
      });
    }));
  }
}

}  // namespace ginnel::control_api
