#include "runtime/engine/state_writer.h"

#include <utility>

#include "node/common/persistent_state.h"

namespace ginnel::runtime {

void StateWriter::stage(node::StoreRequest request) {
  if (request.name == "election" && !request.bytes.empty())
    pending_[node::kElectionStatusRecord].clear();
  // A rotation includes a certificate, so one that is pending beside it is the later of the two.
  if (request.name == "rotation") pending_.erase("certificate");
  pending_[request.name] = std::move(request.bytes);
  staged_.push_back(request.ticket);
}

StateWriter::Outcome StateWriter::commit() {
  if (pending_.empty()) return {};
  Tickets staged = std::exchange(staged_, {});
  waiting_.insert(waiting_.end(), staged.begin(), staged.end());
  if (const auto written = commit_(pending_); !written) {
    last_error_ = written.error();
    if (waiting_.size() > kTicketsMax)
      waiting_.erase(waiting_.begin(), waiting_.end() - static_cast<std::ptrdiff_t>(kTicketsMax));
    return {.failed = std::move(staged)};
  }
  pending_.clear();
  last_error_.reset();
  return {.durable = std::exchange(waiting_, {})};
}

}  // namespace ginnel::runtime
