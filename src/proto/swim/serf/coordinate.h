// Vivaldi network coordinates (Dabek 2004). The distance between two members' coordinates estimates
// their RTT.
//
//   CoordinateClient client;
//   client.update("a", other, 3ms);     // the coordinate and RTT from an ack
//   to_payload(client.coordinate());    // the payload for our acks
//
// Source: serf a24f620, coordinate/{client,config,coordinate}.go.
#pragma once
#include <array>
#include <map>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/instant.h"
#include "base/rng.h"

namespace ginnel::swim::serf {

struct Coordinate {
  static constexpr std::size_t kDimensions = 8;

  std::array<double, kDimensions> vec{};
  double error = 1.5;       // 0 (certain) to 1.5
  double adjustment = 0;    // seconds
  double height = 10.0e-6;  // seconds; latency common to all of its paths

  bool is_finite() const;
  // Estimated RTT in seconds.
  double distance_to(const Coordinate& other) const;
};

// An ack's payload: 01, then a msgpack map.
ByteVector to_payload(Coordinate coordinate);
// Returns nullopt for a wrong version or dimension count, or non-finite values.
std::optional<Coordinate> from_payload(ConstBytes payload);

class CoordinateClient {
 public:
  // RTT samples of further members are not filtered.
  static constexpr std::size_t kFilteredMax = 4096;

  explicit CoordinateClient(Rng rng) : rng_(std::move(rng)) {}

  const Coordinate& coordinate() const { return coordinate_; }
  // Ignores RTTs above 10 s.
  void update(const std::string& name, const Coordinate& other, Nanoseconds rtt);
  void forget(const std::string& name) { samples_.erase(name); }

 private:
  static constexpr std::size_t kFilterSize = 3;
  static constexpr std::size_t kWindow = 20;

  double latency_filter(const std::string& name, double seconds);
  void update_vivaldi(const Coordinate& other, double seconds);
  void update_adjustment(const Coordinate& other, double seconds);
  void update_gravity();
  Coordinate apply_force(double force, const Coordinate& other);

  Rng rng_;
  Coordinate coordinate_;
  const Coordinate origin_;
  std::array<double, kWindow> adjustments_{};
  std::size_t adjustment_index_ = 0;
  std::map<std::string, std::vector<double>> samples_;  // the last kFilterSize of each
};

}  // namespace ginnel::swim::serf
