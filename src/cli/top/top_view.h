// What `ginnel top` shows: the peers of `status`, the busiest first, with their recent traffic.
// Pure: the text depends only on the documents, the keys and the size.
#pragma once
#include <deque>
#include <limits>
#include <map>

#include "cli/render.h"

namespace ginnel::cli {

struct ScreenSize {
  std::size_t columns = std::numeric_limits<std::size_t>::max();
  std::size_t rows = std::numeric_limits<std::size_t>::max();
};

class TopView {
 public:
  static constexpr std::size_t kSamples = 16;  // in the column TREND

  // Takes the next document of `status`.
  void add(Json status);
  // t: traffic, n: name, r: round-trip time, l: loss. Other keys change nothing.
  void sort_by(char key);
  // Leaves out the columns and the peers for which there is no room.
  std::string text(const Style& style, const ScreenSize& size = {}) const;

 private:
  double weight(const Json& peer) const;
  std::vector<const Json*> sorted() const;
  std::string summary() const;
  std::vector<std::string> cells(const Json& peer, const Style& style) const;

  Json status_;
  std::map<std::string, std::deque<double>> traffic_;  // by peer, the oldest first
  char order_ = 't';
};

}  // namespace ginnel::cli
