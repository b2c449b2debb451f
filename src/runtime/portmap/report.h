// Port mapping status for `status`, `netcheck` and `events`.
#pragma once
#include <string>
#include <vector>

namespace ginnel::portmap {

class Mapper;

// Empty strings are unset.
struct Report {
  std::string state = "unused";
  std::string text = "not attempted: no NAT router on the path to a reachable hub";
  std::string external{};
  std::string protocol{};
  std::string router{};
  std::vector<std::string> protocols{};
};

Report make_report(const Mapper& mapper);

}  // namespace ginnel::portmap
