// Human-readable formatting of numbers and codes.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace ginnel::cli {

std::string milliseconds_text(double seconds);  // "3.1ms", "41ms", "1.2s"
std::string rate_text(double bits_per_second);  // "80k", "1.2M"
std::string volume_text(std::uint64_t bytes);   // "80kB", "1.2MB"
std::string percent_text(double ratio);         // "4.8%"
std::string age_text(double seconds);           // "now", "42s", "2h", "3d4h"

inline constexpr double kNegligibleLoss = 0.0005;  // displayed as 0.0%
// Higher loss is treated as an outage and does not trigger link repair.
inline constexpr double kOutageLoss = 0.4;

// "R_SYMMETRIC_NAT" becomes "symmetric NAT".
std::string reason_text(std::string_view code);
// The common name of a NAT with this mapping and filtering: "port-restricted".
std::string nat_text(std::string_view mapping, std::string_view filtering);

}  // namespace ginnel::cli
