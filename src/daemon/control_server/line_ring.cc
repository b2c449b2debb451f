#include "daemon/control_server/line_ring.h"

#include <algorithm>
#include <deque>
#include <map>
#include <mutex>

namespace ginnel::control_api {

struct LineRing::Shared {
  struct Line {
    std::string text;
    Source source;
  };
  struct Amount {
    std::size_t lines = 0;
    std::size_t bytes = 0;
  };

  std::size_t bytes() { return amounts[Source::kHost].bytes + amounts[Source::kOthers].bytes; }
  // Removes the oldest line of the source that uses more than half of a limit.
  void remove_one() {
    const bool too_many = kept.size() > kLinesMax;
    const Amount& others = amounts[Source::kOthers];
    const bool is_others = too_many ? others.lines > kLinesMax / 2 : others.bytes > kBytesMax / 2;
    const Source source = is_others ? Source::kOthers : Source::kHost;
    const auto line = std::ranges::find(kept, source, &Line::source);
    --amounts[source].lines;
    amounts[source].bytes -= line->text.size();
    kept.erase(line);
  }

  std::mutex mutex;
  // The mutex guards the members below. It is held while lines are written, so that a new reader
  // misses no line between the kept ones and the new ones.
  std::deque<Line> kept;
  std::map<Source, Amount> amounts;
  std::uint64_t next = 0;
  std::map<std::uint64_t, Responder> followers;
};

LineRing::LineRing() : shared_(std::make_shared<Shared>()) {}

void LineRing::add(std::string line, Source source) const {
  const std::lock_guard lock(shared_->mutex);
  auto& [mutex, kept, amounts, next, followers] = *shared_;
  // A reader that is too slow misses the line, and it is told so later.
  for (const auto& [number, follower] : followers) (void)follower.write_line(line);
  ++amounts[source].lines;
  amounts[source].bytes += line.size();
  kept.push_back({std::move(line), source});
  while (kept.size() > kLinesMax || shared_->bytes() > kBytesMax) shared_->remove_one();
}

void LineRing::stream(const Responder& responder, const Wanted& wanted) const {
  std::uint64_t number = 0;
  {
    const std::lock_guard lock(shared_->mutex);
    const auto& kept = shared_->kept;
    for (std::size_t i = kept.size() - std::min(wanted.last, kept.size()); i < kept.size(); ++i) {
      if (!responder.write_line(kept[i].text)) return;
    }
    responder.begin();
    if (!wanted.follow || shared_->followers.size() >= kFollowersMax) return responder.finish();
    number = shared_->next++;
    shared_->followers.emplace(number, responder);
  }
  // Called without the lock, because the handler may run at once. The pointer is weak, because the
  // ring holds the responder.
  responder.on_cancelled([weak = std::weak_ptr(shared_), number] {
    const auto shared = weak.lock();
    if (!shared) return;
    const std::lock_guard lock(shared->mutex);
    shared->followers.erase(number);
  });
}

void LineRing::finish() const {
  const std::lock_guard lock(shared_->mutex);
  for (const auto& [number, responder] : shared_->followers) responder.finish();
  shared_->followers.clear();
}

}  // namespace ginnel::control_api
