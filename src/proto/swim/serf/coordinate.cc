#include "proto/swim/serf/coordinate.h"

#include <cmath>

#include "proto/swim/go_struct.h"

namespace ginnel::swim::serf {
namespace {

// coordinate/config.go, DefaultConfig.
constexpr double kErrorMax = 1.5;
constexpr double kCe = 0.25;
constexpr double kCc = 0.25;
constexpr double kHeightMin = 10.0e-6;
constexpr double kGravityRho = 150.0;
constexpr double kZero = 1.0e-6;
constexpr double kRttMax = 10.0;  // seconds
constexpr std::byte kVersion{1};

using Vec = std::array<double, Coordinate::kDimensions>;

double magnitude(const Vec& v) {
  double sum = 0;
  for (const double x : v) sum += x * x;
  return std::sqrt(sum);
}

Vec difference(const Vec& a, const Vec& b) {
  Vec out;
  for (std::size_t i = 0; i < out.size(); ++i) out[i] = a[i] - b[i];
  return out;
}

double raw_distance(const Coordinate& a, const Coordinate& b) {
  return magnitude(difference(a.vec, b.vec)) + a.height + b.height;
}

// `vec` stands in for the array, since a peer may send any number of dimensions.
Fields coordinate_fields(Coordinate& m, std::vector<double>& vec) {
  return {{"Vec", vec, Coordinate::kDimensions},
          {"Error", m.error},
          {"Adjustment", m.adjustment},
          {"Height", m.height}};
}

}  // namespace

bool Coordinate::is_finite() const {
  const auto finite = [](double x) { return std::isfinite(x); };
  return std::ranges::all_of(vec, finite) && finite(error) && finite(adjustment) && finite(height);
}

double Coordinate::distance_to(const Coordinate& other) const {
  const double raw = raw_distance(*this, other);
  const double adjusted = raw + adjustment + other.adjustment;
  return adjusted > 0 ? adjusted : raw;
}

ByteVector to_payload(Coordinate coordinate) {
  ByteVector out{kVersion};
  MsgpackWriter w(out);
  std::vector<double> vec(coordinate.vec.begin(), coordinate.vec.end());
  write_fields(w, coordinate_fields(coordinate, vec));
  return out;
}

std::optional<Coordinate> from_payload(ConstBytes payload) {
  if (payload.empty() || payload[0] != kVersion) return std::nullopt;
  MsgpackReader r(payload.subspan(1));
  Coordinate out;
  std::vector<double> vec;
  read_fields(r, coordinate_fields(out, vec));
  if (r.error() || vec.size() != out.vec.size()) return std::nullopt;
  std::ranges::copy(vec, out.vec.begin());
  return out.is_finite() ? std::optional(out) : std::nullopt;
}

void CoordinateClient::update(const std::string& name, const Coordinate& other, Nanoseconds rtt) {
  const double seconds = std::chrono::duration<double>(rtt).count();
  if (seconds < 0 || seconds > kRttMax) return;
  const double smoothed = latency_filter(name, seconds);
  update_vivaldi(other, smoothed);
  update_adjustment(other, smoothed);
  update_gravity();
  if (!coordinate_.is_finite())
    coordinate_ = {};  // client.go: "Client.coord is invalid, resetting"
}

// Returns the median of the last three RTT samples, so that a single late ack has no effect.
double CoordinateClient::latency_filter(const std::string& name, double seconds) {
  if (!samples_.contains(name) && samples_.size() == kFilteredMax) return seconds;
  std::vector<double>& samples = samples_[name];
  samples.push_back(seconds);
  if (samples.size() > kFilterSize) samples.erase(samples.begin());
  std::vector<double> sorted = samples;
  std::ranges::sort(sorted);
  return sorted[sorted.size() / 2];
}

void CoordinateClient::update_vivaldi(const Coordinate& other, double seconds) {
  const double distance = coordinate_.distance_to(other);
  seconds = std::max(seconds, kZero);
  const double wrongness = std::abs(distance - seconds) / seconds;
  const double weight = coordinate_.error / std::max(coordinate_.error + other.error, kZero);
  coordinate_.error =
      std::min(kCe * weight * wrongness + coordinate_.error * (1.0 - kCe * weight), kErrorMax);
  coordinate_ = apply_force(kCc * weight * (seconds - distance), other);
}

void CoordinateClient::update_adjustment(const Coordinate& other, double seconds) {
  adjustments_[adjustment_index_] = seconds - raw_distance(coordinate_, other);
  adjustment_index_ = (adjustment_index_ + 1) % kWindow;
  double sum = 0;
  for (const double sample : adjustments_) sum += sample;
  coordinate_.adjustment = sum / (2.0 * kWindow);
}

void CoordinateClient::update_gravity() {
  const double distance = origin_.distance_to(coordinate_);
  coordinate_ = apply_force(-std::pow(distance / kGravityRho, 2.0), origin_);
}

// Returns our coordinate moved by `force` along the line from `other`, or in a random direction if
// the two coincide.
Coordinate CoordinateClient::apply_force(double force, const Coordinate& other) {
  Coordinate out = coordinate_;
  Vec unit = difference(coordinate_.vec, other.vec);
  double size = magnitude(unit);
  const bool apart = size > kZero;
  if (!apart) {
    for (double& x : unit) x = rng_.uniform() - 0.5;
    size = std::max(magnitude(unit), kZero);
  }
  for (std::size_t i = 0; i < unit.size(); ++i) out.vec[i] += unit[i] / size * force;
  if (apart) {
    out.height = std::max((coordinate_.height + other.height) * force / size + coordinate_.height,
                          kHeightMin);
  }
  return out;
}

}  // namespace ginnel::swim::serf
