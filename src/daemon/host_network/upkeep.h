// Decides what to do when others remove something that the node has set on its host: whether to
// restore it, and what to tell people.
//
//   Upkeep device("the TUN device ginnel0");
//   if (device.handle_loss(now, "the route 10.66.0.0/16 is gone")) put_it_back();
//   while (auto news = device.poll_news()) tell(*news);
//
// Pure. If something is removed again and again, a person wants it so, or another program restores
// its own settings as we do. A fight between the two helps nobody, so the node gives up.
#pragma once
#include <deque>
#include <optional>
#include <string>

#include "base/instant.h"

namespace ginnel::runtime {

struct UpkeepNews {
  bool gave_up = false;
  std::string text;
};

class Upkeep {
 public:
  // After this many losses within kWindow the node gives up, and then tries only once every kPause.
  static constexpr std::size_t kTriesMax = 5;
  static constexpr Nanoseconds kWindow = 600s;
  static constexpr Nanoseconds kPause = 600s;

  explicit Upkeep(std::string what) : what_(std::move(what)) {}

  // `loss` is a sentence that says what is missing. True: restore it now. False: leave it, and
  // check again at next_timeout().
  bool handle_loss(Instant now, const std::string& loss);
  // Call it when nothing is missing.
  void handle_intact(Instant now);

  // There is news once for each series of losses, and once when the node gives up.
  std::optional<UpkeepNews> poll_news();
  // The time for the next check, even if nothing changes before.
  std::optional<Instant> next_timeout() const;
  // What is still wrong after the node gave up. Empty: nothing.
  const std::string& trouble() const { return trouble_; }

 private:
  void forget_old(Instant now);
  void give_up(Instant now, const std::string& loss);

  std::string what_;
  std::deque<Instant> tries_;  // within kWindow, at most kTriesMax
  std::optional<Instant> given_up_until_;
  std::string trouble_;
  std::deque<UpkeepNews> news_;  // one item at most for each call without poll_news()
};

}  // namespace ginnel::runtime
