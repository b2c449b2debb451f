#include "local_api/server/service.h"

#include <boost/asio/post.hpp>

#include "local_api/server/connection.h"

namespace ginnel::local_api {

void Service::request_permit(std::shared_ptr<Connection> connection) {
  std::erase_if(waiting_, [](const auto& waiting) { return waiting->is_closed(); });
  waiting_.push_back(std::move(connection));
  grant_permits();
}

void Service::grant_permits() {
  while (permits_in_use_ < kLargeRequestsMax && !waiting_.empty()) {
    const std::shared_ptr<Connection> next = std::move(waiting_.front());
    waiting_.pop_front();
    if (next->is_closed()) continue;
    ++permits_in_use_;
    next->grant_permit(std::shared_ptr<void>(nullptr, [self = shared_from_this()](void*) {
      boost::asio::post(self->context, [weak = self->weak_from_this()] {
        const auto service = weak.lock();
        if (!service) return;
        --service->permits_in_use_;
        service->grant_permits();
      });
    }));
  }
}

}  // namespace ginnel::local_api
