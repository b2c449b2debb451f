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
                             ConstBytes request, Done done, Relay relay)
    : loop_(loop),
      health_(health),
      resolvers_(health.best_first(io::now(), std::move(resolvers))),
      transport_(transport),
      request_(to_vector(request)),
      done_(std::move(done)),
      relay_(std::move(relay)),
      deadline_(io::now() + kTimeout),
      alarm_(loop.add_alarm([this] { handle_no_response(); })) {
  loop_.set(alarm_, io::now());
}

UpstreamQuery::~UpstreamQuery() {
  end_attempt();
  loop_.remove(alarm_);
}

void UpstreamQuery::handle_no_response() {
  if (attempts_ > 0) health_.record_failure(io::now(), resolvers_[attempts_ - 1]);
  try_next();
}

void UpstreamQuery::try_next() {
  end_attempt();
  const auto remaining = static_cast<int>(resolvers_.size() - attempts_);
  if (remaining == 0) return finish({});
  const Endpoint& resolver = resolvers_[attempts_++];
  const Instant now = io::now();
  loop_.set(alarm_, now + (deadline_ - now) / remaining);
  const auto on_relayed = [this](ConstBytes response) {
    if (!is_response(response)) return handle_no_response();
    handle_response(response);
  };
  if (relay_) relayed_ = relay_(resolver, transport_, request_, on_relayed);
  if (relayed_) return;
  socket_ = DnsSocket::connect(resolver, transport_);
  socket_->queue(request_);
  if (!loop_.watch(socket_->fd(), socket_->interest(), [this](io::Ready) { handle_ready(); }))
    loop_.set(alarm_, now);
}

bool UpstreamQuery::is_response(ConstBytes message) const {
  return !message.empty() && Reader(message).u16be() == Reader(request_).u16be();
}

void UpstreamQuery::handle_response(ConstBytes response) {
  // The failure may concern only this name, so the resolver keeps its rank.
  if (dns::is_resolver_failure(response) && attempts_ < resolvers_.size()) return try_next();
  finish(response);
}

void UpstreamQuery::handle_ready() {
  const auto response = socket_->poll(dns::kMessageBytesMax);
  if (response && is_response(*response)) return handle_response(*response);
  if (!response && response.error() == DnsSocket::Pending::kClosed) return handle_no_response();
  loop_.set_interest(socket_->fd(), socket_->interest());
}

void UpstreamQuery::finish(ConstBytes response) {
  end_attempt();
  loop_.set(alarm_, std::nullopt);
  std::exchange(done_, nullptr)(response);
}

void UpstreamQuery::end_attempt() {
  if (socket_) loop_.unwatch(socket_->fd());
  socket_.reset();
  relayed_.reset();
}

}  // namespace ginnel::daemon
