#include "io/linux/process_identity.h"

#include <unistd.h>

#include <fstream>
#include <sstream>

namespace ginnel::io {
namespace {

// Returns field 22 of /proc/PID/stat, or an empty string for a missing or zombie process. Field 2
// (comm) is arbitrary text that ends at the last ')'.
std::string process_start_time(const std::string& pid) {
  std::ifstream in("/proc/" + pid + "/stat");
  std::string line;
  std::getline(in, line);
  const std::size_t name_end = line.rfind(')');
  if (name_end == std::string::npos) return {};
  std::istringstream fields(line.substr(name_end + 1));
  std::string field;
  for (int i = 3; i <= 22; ++i) {
    fields >> field;
    if (i == 3 && (field == "Z" || field == "X")) return {};
  }
  return field;
}

}  // namespace

std::string current_process_identity() {
  const std::string pid = std::to_string(::getpid());
  return pid + "." + process_start_time(pid);
}

bool is_process_running(std::string_view identity) {
  const std::string pid(identity.substr(0, identity.find('.')));
  if (pid.empty() || pid.find_first_not_of("0123456789") != std::string::npos) return false;
  const std::string start = process_start_time(pid);
  return !start.empty() && identity == pid + "." + start;
}

}  // namespace ginnel::io
