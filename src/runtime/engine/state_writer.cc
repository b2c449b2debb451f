#include "runtime/engine/state_writer.h"

#include <utility>

#include "base/assert.h"
#include "node/core/persistent_state.h"

namespace ginnel::runtime {

void StateWriter::stage(node::StoreRequest request) {
  if (request.name == "election" && !request.bytes.empty())
    pending_[node::kElectionStatusRecord].clear();
  // A rotation includes a certificate, so one that is pending beside it is the later of the two.
  if (request.name == "rotation") pending_.erase("certificate");
  pending_[request.name] = std::move(request.bytes);
  staged_.push_back(request.ticket);
  is_due_ = true;
}

void StateWriter::flush(Done done) {
  GINNEL_ASSERT(!is_clean());
  (pending_.empty() ? batch_flushes_ : flushes_).push_back(std::move(done));
  retry();
}

const store::Records& StateWriter::start_commit() {
  GINNEL_ASSERT(is_due());
  is_due_ = false;
  batch_ = std::exchange(pending_, {});
  batch_tickets_ = std::exchange(staged_, {});
  batch_flushes_ = std::exchange(flushes_, {});
  return batch_;
}

StateWriter::Outcome StateWriter::finish_commit(const Result<void, Error>& result) {
  const bool was_stalled = std::exchange(is_stalled_, false);
  store::Records batch = std::exchange(batch_, {});
  Tickets tickets = std::exchange(batch_tickets_, {});
  Outcome out{.flushes = std::exchange(batch_flushes_, {})};
  if (result) {
    last_error_.reset();
    waiting_.insert(waiting_.end(), tickets.begin(), tickets.end());
    // A stall has also failed the requests for the next commit, which are not durable yet.
    if (!was_stalled || pending_.empty()) out.durable = std::exchange(waiting_, {});
    return out;
  }
  last_error_ = result.error();
  if (pending_.contains("rotation")) batch.erase("certificate");  // as in stage()
  pending_.merge(batch);                                          // keeps the newer values
  await_retry(tickets);
  out.failed = std::move(tickets);
  return out;
}

StateWriter::Outcome StateWriter::stall(Error error) {
  is_stalled_ = true;
  last_error_ = std::move(error);
  Outcome out{.failed = std::exchange(batch_tickets_, {}),
              .flushes = std::exchange(batch_flushes_, {})};
  for (const std::uint64_t ticket : std::exchange(staged_, {})) out.failed.push_back(ticket);
  for (Done& done : std::exchange(flushes_, {})) out.flushes.push_back(std::move(done));
  await_retry(out.failed);
  return out;
}

void StateWriter::await_retry(const Tickets& tickets) {
  waiting_.insert(waiting_.end(), tickets.begin(), tickets.end());
  if (waiting_.size() > kTicketsMax)
    waiting_.erase(waiting_.begin(), waiting_.end() - static_cast<std::ptrdiff_t>(kTicketsMax));
}

}  // namespace ginnel::runtime
