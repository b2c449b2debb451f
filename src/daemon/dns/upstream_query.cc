#include "daemon/dns/upstream_query.h"

#include <algorithm>

#include "base/reader.h"
#include "io/clock.h"

namespace ginnel::daemon {

void ResolverHealth::record_failure(Instant now, const Endpoint& resolver) {
  std::erase_if(retry_at_, [&](const auto& entry) { return entry.second <= now; });
  retry_at_[resolver] = now + kHoldDown;
}

std::vector<Endpoint> ResolverHealth::best_first(Instant now,
                                                 std::vector<Endpoint> resolvers) const {
  std::ranges::stable_sort(resolvers, {}, [&](const Endpoint& resolver) {
    return retry_at_.contains(resolver) ? std::max(now, retry_at_.at(resolver)) : now;
  });
  return resolvers;
}

UpstreamQuery::UpstreamQuery(io::EventLoop& loop, ResolverHealth& health,
                             std::vector<Endpoint> resolvers, dns::Transport transport,
                             ConstBytes request, Done done)
    : loop_(loop),
      health_(health),
      resolvers_(health.best_first(io::now(), std::move(resolvers))),
      transport_(transport),
      request_(to_vector(request)),
      done_(std::move(done)),
      deadline_(io::now() + kTimeout),
      alarm_(loop.add_alarm([this] { handle_no_response(); })) {
  loop_.set(alarm_, io::now());
}

UpstreamQuery::~UpstreamQuery() {
  close_socket();
  loop_.remove(alarm_);
}

void UpstreamQuery::handle_no_response() {
  if (attempts_ > 0) health_.record_failure(io::now(), resolvers_[attempts_ - 1]);
  try_next();
}

void UpstreamQuery::try_next() {
  close_socket();
  const auto remaining = static_cast<int>(resolvers_.size() - attempts_);
  if (remaining == 0) return finish({});
  socket_ = DnsSocket::connect(resolvers_[attempts_++], transport_);
  socket_->queue(request_);
  const auto watched =
      loop_.watch(socket_->fd(), socket_->interest(), [this](io::Ready) { handle_ready(); });
  const Instant now = io::now();
  loop_.set(alarm_, watched ? now + (deadline_ - now) / remaining : now);
}

void UpstreamQuery::handle_ready() {
  const auto response = socket_->poll(dns::kMessageBytesMax);
  const auto id_of = [](ConstBytes message) { return Reader(message).u16be(); };
  if (response && id_of(*response) == id_of(request_)) {
    // The failure may concern only this name, so the resolver keeps its rank.
    if (dns::is_resolver_failure(*response) && attempts_ < resolvers_.size()) return try_next();
    return finish(*response);
  }
  if (!response && response.error() == DnsSocket::Pending::kClosed) return handle_no_response();
  loop_.set_interest(socket_->fd(), socket_->interest());
}

void UpstreamQuery::finish(ConstBytes response) {
  close_socket();
  loop_.set(alarm_, std::nullopt);
  std::exchange(done_, nullptr)(response);
}

void UpstreamQuery::close_socket() {
  if (socket_) loop_.unwatch(socket_->fd());
  socket_.reset();
}

}  // namespace ginnel::daemon
