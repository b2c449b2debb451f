#include "local_api/server/line_ring.h"

#include <algorithm>
#include <deque>
#include <map>
#include <mutex>

namespace ginnel::local_api {

struct LineRing::Shared {
  struct Line {
    std::string text;
    Source source;
  };
  struct Usage {
    std::size_t lines = 0;
    std::size_t bytes = 0;
  };

  std::size_t bytes() { return usage[Source::kLocal].bytes + usage[Source::kRemote].bytes; }
  // Removes the oldest line of the source that uses more than half of a limit.
  void evict_one() {
    const bool too_many = history.size() > kLinesMax;
    const Usage& remote = usage[Source::kRemote];
    const bool evict_remote =
        too_many ? remote.lines > kLinesMax / 2 : remote.bytes > kBytesMax / 2;
    const Source source = evict_remote ? Source::kRemote : Source::kLocal;
    const auto line = std::ranges::find(history, source, &Line::source);
    --usage[source].lines;
    usage[source].bytes -= line->text.size();
    history.erase(line);
  }

  std::mutex mutex;
  // Guarded by `mutex`, which is also held while writing so that a new follower sees no gap after
  // the history.
  std::deque<Line> history;
  std::map<Source, Usage> usage;
  std::uint64_t next_id = 0;
  std::map<std::uint64_t, Responder> followers;
};

LineRing::LineRing() : shared_(std::make_shared<Shared>()) {}

void LineRing::add(std::string line, Source source) const {
  const std::lock_guard lock(shared_->mutex);
  auto& [mutex, history, usage, next_id, followers] = *shared_;
  // A slow follower misses the line and is notified later.
  for (const auto& [id, follower] : followers) (void)follower.write_line(line);
  ++usage[source].lines;
  usage[source].bytes += line.size();
  history.push_back({std::move(line), source});
  while (history.size() > kLinesMax || shared_->bytes() > kBytesMax) shared_->evict_one();
}

void LineRing::stream(const Responder& responder, const StreamOptions& options) const {
  std::uint64_t id = 0;
  {
    const std::lock_guard lock(shared_->mutex);
    if (options.follow && shared_->followers.size() >= kFollowersMax) {
      responder.count_drop();
      return responder.fail({Errc::kLimit,
                             "too many followers (limit " + std::to_string(kFollowersMax) + ")",
                             "stop another follower"});
    }
    const auto& history = shared_->history;
    for (std::size_t i = history.size() - std::min(options.last, history.size());
         i < history.size(); ++i) {
      if (!responder.write_line(history[i].text)) return;
    }
    responder.begin();
    if (!options.follow) return responder.finish();
    id = shared_->next_id++;
    shared_->followers.emplace(id, responder);
  }
  // Register the handler outside the lock, because it may run immediately. The weak pointer avoids
  // a reference cycle through the responder.
  responder.on_cancelled([weak = std::weak_ptr(shared_), id] {
    const auto shared = weak.lock();
    if (!shared) return;
    const std::lock_guard lock(shared->mutex);
    shared->followers.erase(id);
  });
}

void LineRing::finish() const {
  const std::lock_guard lock(shared_->mutex);
  for (const auto& [id, responder] : shared_->followers) responder.finish();
  shared_->followers.clear();
}

}  // namespace ginnel::local_api
