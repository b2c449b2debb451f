// What access rules have refused lately, for `why`. It also decides which refusals become events,
// so that a port scan fills neither the memory nor the log.
#pragma once
#include <list>
#include <optional>
#include <string>

#include "base/allowance.h"

namespace ginnel::node {

class RefusalLog {
 public:
  struct Row {
    std::string peer;  // the other end: its name, else its address
    std::string text;
    Instant last;
    std::optional<Instant> told{};
  };
  // At these limits the oldest row is removed.
  static constexpr std::size_t kRowsMax = 256;
  static constexpr std::size_t kRowsOfPeerMax = 8;
  // The same refusal is told once in this time.
  static constexpr Nanoseconds kTellAgain = 60s;

  // True: people should be told.
  bool note(Instant now, const std::string& peer, const std::string& text) {
    const auto same = std::ranges::find(rows_, text, &Row::text);
    if (same == rows_.end()) {
      make_room(peer);
      rows_.push_back({peer, text, now});
    } else {
      rows_.splice(rows_.end(), rows_, same);
    }
    Row& row = rows_.back();
    row.last = now;
    if (row.told && now - *row.told < kTellAgain) return false;
    if (!of_peer_.allows(now, peer) || !kOfAll.take(now, spent_until_)) return false;
    row.told = now;
    return of_peer_.take(now, peer);
  }
  // The oldest one first.
  const std::list<Row>& rows() const { return rows_; }

 private:
  static constexpr Allowance kOfAll{128, 1s};

  void make_room(const std::string& peer) {
    const auto of_peer = static_cast<std::size_t>(std::ranges::count(rows_, peer, &Row::peer));
    if (of_peer >= kRowsOfPeerMax) rows_.erase(std::ranges::find(rows_, peer, &Row::peer));
    if (rows_.size() >= kRowsMax) rows_.pop_front();
  }

  std::list<Row> rows_;
  Allowances<std::string> of_peer_{{32, 10s}};
  Instant spent_until_;
};

}  // namespace ginnel::node
