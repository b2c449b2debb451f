#include "dataplane/shared_relay.h"

#include <algorithm>

namespace ginnel::dataplane {

SharedRelay::SharedRelay(std::size_t capacity, std::uint64_t bytes_per_second) {
  if (capacity > 0) table_.emplace(capacity, bytes_per_second);
}

void SharedRelay::apply(const RelayChange& change) {
  if (!table_) return;
  const std::lock_guard lock(mutex_);
  const relay::Registration& client = change.attachment;
  switch (change.kind) {
    case RelayChange::Kind::kAdd: return table_->add(client);
    case RelayChange::Kind::kMove:
      return void(table_->set_endpoint(client.index, client.path, client.to));
    case RelayChange::Kind::kRemove: return table_->remove(client.index);
    case RelayChange::Kind::kStandby:
      return table_->set_standby(client.index, client.to, change.until);
    case RelayChange::Kind::kRate: return table_->set_rate(change.rate);
  }
}

SharedRelay::Verdict SharedRelay::forward(Instant now, Bytes packet) {
  if (!table_) return {Fail(relay::Drop::kUnknownSource), std::nullopt};
  const std::lock_guard lock(mutex_);
  latest_ = std::max(latest_, now);
  Verdict out{table_->forward(latest_, packet), table_->poll_rate_update()};
  if (out.transmit) forwarded_bytes_ += packet.size();
  return out;
}

std::uint64_t SharedRelay::forwarded_bytes() const {
  const std::lock_guard lock(mutex_);
  return forwarded_bytes_;
}

}  // namespace ginnel::dataplane
