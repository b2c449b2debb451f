#include "runtime/engine/state_writer.h"

#include <utility>

#include "base/assert.h"
#include "node/common/persistent_state.h"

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
  is_stalled_ = false;
  store::Records batch = std::exchange(batch_, {});
  Tickets tickets = std::exchange(batch_tickets_, {});
  waiting_.insert(waiting_.end(), tickets.begin(), tickets.end());
  if (result) {
    last_error_.reset();
    return {.durable = std::exchange(waiting_, {}), .flushes = std::exchange(batch_flushes_, {})};
  }
  last_error_ = result.error();
  if (pending_.contains("rotation")) batch.erase("certificate");  // as in stage()
  pending_.merge(batch);                                          // keeps the newer values
  if (waiting_.size() > kTicketsMax)
    waiting_.erase(waiting_.begin(), waiting_.end() - static_cast<std::ptrdiff_t>(kTicketsMax));
  return {.failed = std::move(tickets), .flushes = std::exchange(batch_flushes_, {})};
}

std::vector<StateWriter::Done> StateWriter::stall(Error error) {
  is_stalled_ = true;
  last_error_ = std::move(error);
  std::vector<Done> out = std::exchange(batch_flushes_, {});
  for (Done& done : std::exchange(flushes_, {})) out.push_back(std::move(done));
  return out;
}

}  // namespace ginnel::runtime
