#include "daemon/host_network/upkeep.h"

#include <utility>

namespace ginnel::runtime {

void Upkeep::forget_old(Instant now) {
  while (!tries_.empty() && now - tries_.front() >= kWindow) tries_.pop_front();
}

bool Upkeep::handle_loss(Instant now, const std::string& loss) {
  if (given_up_until_ && now < *given_up_until_) return false;
  forget_old(now);
  if (tries_.size() >= kTriesMax) {
    give_up(now, loss);
    return false;
  }
  if (tries_.empty() && trouble_.empty())
    news_.push_back({false, what_ + ": " + loss + "; the node has put it back"});
  tries_.push_back(now);
  // After a pause there is only one try, and not a new series of tries.
  if (std::exchange(given_up_until_, std::nullopt)) tries_.assign(kTriesMax, now);
  return true;
}

void Upkeep::give_up(Instant now, const std::string& loss) {
  given_up_until_ = now + kPause;
  if (trouble_.empty()) {
    news_.push_back({true, what_ + ": " + loss +
                               ", again and again; the node does not put it "
                               "back any more"});
  }
  trouble_ = what_ + ": " + loss + "; another program takes it away again and again";
}

void Upkeep::handle_intact(Instant now) {
  forget_old(now);
  // The other program may take it away again as soon as it sees it. So the trouble is over only
  // after kWindow without a loss.
  if (trouble_.empty() || !tries_.empty()) return;
  trouble_.clear();
  given_up_until_.reset();
}

std::optional<Instant> Upkeep::next_timeout() const {
  if (given_up_until_ || trouble_.empty() || tries_.empty()) return given_up_until_;
  return tries_.back() + kWindow;  // if nothing is lost until then, the trouble is over
}

std::optional<UpkeepNews> Upkeep::poll_news() {
  if (news_.empty()) return std::nullopt;
  UpkeepNews out = std::move(news_.front());
  news_.pop_front();
  return out;
}

}  // namespace ginnel::runtime
