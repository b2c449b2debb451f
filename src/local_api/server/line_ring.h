// A ring buffer of log lines with live followers. Backs `ginnel events` and `ginnel log`.
//
// Thread-safe. Copies share the same ring.
#pragma once
#include <cstddef>
#include <memory>
#include <string>

#include "local_api/server/message.h"

namespace ginnel::local_api {

class LineRing {
 public:
  // Each source is guaranteed half of the ring, so remote nodes cannot flush out local history.
  enum class Source { kLocal, kRemote };

  // At either limit, the source using more than half loses its oldest lines.
  static constexpr std::size_t kLinesMax = 1000;
  static constexpr std::size_t kBytesMax = std::size_t{512} << 10;
  // Further followers are rejected with kLimit.
  static constexpr std::size_t kFollowersMax = 64;

  LineRing();

  // `line` has no newline. Use kRemote for lines that other hosts can trigger at will.
  void add(std::string line, Source source = Source::kLocal) const;
  struct StreamOptions {
    bool follow = false;
    std::size_t last = kLinesMax;  // lines of history to send
  };
  void stream(const Responder& responder, const StreamOptions& options) const;
  // Ends all streams cleanly, so that readers know they missed nothing.
  void finish() const;

 private:
  struct Shared;
  std::shared_ptr<Shared> shared_;
};

}  // namespace ginnel::local_api
