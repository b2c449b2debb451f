// Renders `ginnel top`: peers with their recent traffic, busiest first.
#pragma once
#include <deque>
#include <limits>
#include <map>

#include "cli/render/render.h"

namespace ginnel::cli {

struct ScreenSize {
  std::size_t columns = std::numeric_limits<std::size_t>::max();
  std::size_t rows = std::numeric_limits<std::size_t>::max();
};

class TopView {
 public:
  static constexpr std::size_t kSamples = 16;  // width of the TREND column

  // Adds the next `status` document.
  void add(doc::Status status);
  // t: traffic, n: name, r: RTT, l: loss. Other keys are ignored.
  void sort_by(char key);
  // Omits columns and peers that do not fit.
  std::string text(const Style& style, const ScreenSize& size = {}) const;

 private:
  double weight(const doc::Peer& peer) const;
  std::vector<const doc::Peer*> sorted() const;
  std::string summary() const;
  std::vector<std::string> cells(const doc::Peer& peer, const Style& style) const;

  doc::Status status_;
  std::map<std::string, std::deque<double>> traffic_;  // by peer, oldest first
  char order_ = 't';
};

}  // namespace ginnel::cli
