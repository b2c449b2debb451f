#include "tools/demo/enter.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>

#include <cerrno>
#include <filesystem>

#include "io/system_error.h"

namespace ginnel::demo {
namespace {

Result<void, Error> move_to(const std::string& path) {
  const io::Fd there(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!there) return Fail(io::system_error(errno, Errc::kFile, path));
  if (::setns(there.get(), CLONE_NEWNET) != 0)
    return Fail(io::system_error(errno, Errc::kPermission, "enter " + path));
  return {};
}

}  // namespace

Result<void, Error> enter(const std::string& network, const std::string& etc) {
  if (!network.empty()) {
    if (auto moved = move_to("/run/netns/" + network); !moved) return moved;
  }
  if (etc.empty()) return {};
  // Only an existing file can be covered. A system made by debootstrap has no /etc/hosts, so an
  // empty one is created. The others may be missing: what programs do then suits the demo as well.
  {
    const io::Fd there(::open("/etc/hosts", O_RDONLY | O_CREAT | O_CLOEXEC, 0644));
  }
  bool own = ::unshare(CLONE_NEWNS) == 0 &&
             ::mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0;
  std::error_code error;
  for (const auto& file : std::filesystem::directory_iterator(etc, error)) {
    const std::filesystem::path target = "/etc" / file.path().filename();
    if (!std::filesystem::exists(target, error)) continue;
    own = own && ::mount(file.path().c_str(), target.c_str(), nullptr, MS_BIND, nullptr) == 0;
  }
  if (!own) return Fail(io::system_error(errno, Errc::kPermission, "files of its own in /etc"));
  return {};
}

Result<Visit, Error> Visit::begin(const std::string& network) {
  if (network.empty()) return Visit(io::Fd());
  io::Fd home(::open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC));
  if (!home) return Fail(io::system_error(errno, Errc::kFile, "/proc/thread-self/ns/net"));
  if (auto moved = move_to("/run/netns/" + network); !moved) return Fail(moved.error());
  return Visit(std::move(home));
}

Visit::~Visit() {
  // This cannot fail: the thread was in that namespace a moment ago.
  if (home_) ::setns(home_.get(), CLONE_NEWNET);
}

}  // namespace ginnel::demo
