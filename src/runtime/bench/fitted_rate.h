// The rate of a transfer, as the line that fits all looks at it best (least squares). Bytes count
// when they are in order, so they come in jumps: two looks alone may show more than the link has.
#pragma once
#include <cstdint>

namespace ginnel::runtime::bench {

class FittedRate {
 public:
  // Both since the transfer began.
  void add(double seconds, std::uint64_t bytes) {
    const auto y = static_cast<double>(bytes);
    count_ += 1, x_ += seconds, y_ += y, xx_ += seconds * seconds, xy_ += seconds * y;
  }
  // Bytes per second; 0 with less than two looks.
  double rate() const {
    const double spread = count_ * xx_ - x_ * x_;
    const double rise = count_ * xy_ - x_ * y_;
    return count_ >= 2 && spread > 0 && rise > 0 ? rise / spread : 0;
  }

 private:
  double count_ = 0, x_ = 0, y_ = 0, xx_ = 0, xy_ = 0;  // sums
};

}  // namespace ginnel::runtime::bench
