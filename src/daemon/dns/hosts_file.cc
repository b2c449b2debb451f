#include "daemon/dns/hosts_file.h"

#include <fcntl.h>
#include <net/if.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <functional>
#include <thread>

#include "daemon/dns/hosts_text.h"
#include "io/as_invoker.h"
#include "io/blocking.h"
#include "io/fd.h"
#include "io/file.h"
#include "io/linux/process_identity.h"
#include "io/system_error.h"

namespace ginnel::daemon {
namespace {

Error file_error(const std::filesystem::path& path, int error_number) {
  const bool denied = error_number == EACCES || error_number == EPERM || error_number == EROFS;
  return {denied ? Errc::kPermission : Errc::kFile,
          "cannot write names to " + path.string() + ": " + io::errno_text(error_number),
          "make it writable, or set dns.names = \"off\""};
}

// Writes before truncating, so that readers never see a short file.
bool write_all(int fd, const std::string& text) {
  std::size_t done = 0;
  while (done < text.size()) {
    const ssize_t n =
        ::pwrite(fd, text.data() + done, text.size() - done, static_cast<off_t>(done));
    if (n <= 0) return false;
    done += static_cast<std::size_t>(n);
  }
  return ::ftruncate(fd, static_cast<off_t>(text.size())) == 0;
}

// Other nodes hold the lock only briefly, but anyone who can read the file can hold it forever.
constexpr int kLockRetries = 20;

Result<void, Error> lock(int fd, const std::filesystem::path& path, int retries) {
  while (::flock(fd, LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return Fail(file_error(path, errno));
    if (retries-- == 0) {
      return Fail(Error{Errc::kFile, "cannot write names to " + path.string() + ": it is locked",
                        "end the process that lslocks shows"});
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  return {};
}

// Replaces the contents with `edit(contents)` under an exclusive lock.
Result<void, Error> edit_file(const std::filesystem::path& path, int flags, int lock_retries,
                              const std::function<std::string(const std::string&)>& edit) {
  io::assert_may_block("editing the hosts file");
  const io::AsInvoker invoker;
  const io::Fd fd(::open(path.c_str(), O_RDWR | O_CLOEXEC | flags, 0644));
  if (!fd) return Fail(file_error(path, errno));
  if (auto locked = lock(fd.get(), path, lock_retries); !locked) return locked;
  const auto bytes = io::read_file(path, {.bytes_max = kHostsBytesMax});
  if (!bytes) return Fail(bytes.error());
  const std::string text(as_string_view(*bytes)), edited = edit(text);
  if (edited != text && !write_all(fd.get(), edited)) return Fail(file_error(path, errno));
  return {};
}

bool has_device(const HostsBlock& block) {
  return ::if_nametoindex(std::string(block.device).c_str()) != 0;
}

// The device of a running node may be in another network namespace.
bool is_stale_block(const HostsBlock& block) {
  return !io::is_process_running(block.process) && !has_device(block);
}

}  // namespace

std::string read_system_file(const std::filesystem::path& path) {
  const io::AsInvoker invoker;
  const auto bytes = io::read_file(path, {.bytes_max = kHostsBytesMax});
  return bytes ? std::string(as_string_view(*bytes)) : std::string();
}

HostsFile::HostsFile(std::filesystem::path path, const Id& id, std::string device)
    : path_(std::move(path)),
      id_(id.text()),
      process_(io::current_process_identity()),
      device_(std::move(device)) {}

Result<void, Error> HostsFile::write(const std::string& lines) {
  const bool unchanged =
      lines == desired_ &&
      conflicting_short_names(foreign_text(read_system_file(path_)), lines) == conflicts_;
  return unchanged ? Result<void, Error>() : replace(lines);
}

// Strips our own block, that of the device's earlier node, and stale ones.
std::string HostsFile::foreign_text(const std::string& text) const {
  return without_blocks(text, [&](const HostsBlock& block) {
    const bool is_predecessor = block.device == device_ && !io::is_process_running(block.process);
    return block.id == id_ || is_predecessor || is_stale_block(block);
  });
}

Result<void, Error> HostsFile::replace(const std::string& lines) {
  std::set<std::string> conflicts;
  std::string written;
  // A lock that is never released must delay the caller only once.
  const int lock_retries = has_failed_ ? 0 : kLockRetries;
  const auto done = edit_file(path_, O_CREAT, lock_retries, [&](const std::string& text) {
    std::string out = foreign_text(text);
    if (lines.empty()) return out;
    // Look for conflicts under the file lock, so that two nodes starting together cannot both claim
    // a name.
    conflicts = conflicting_short_names(out, lines);
    written = without_names(lines, conflicts);
    if (!out.empty() && out.back() != '\n') out += '\n';
    return out + hosts_block({id_, process_, device_}, written);
  });
  has_failed_ = !done;
  if (done) {
    desired_ = lines;
    conflicts_ = std::move(conflicts);
    written_ = std::move(written);
  }
  return done;
}

bool HostsFile::is_intact() const {
  return written_.empty() ||
         read_system_file(path_).contains(hosts_block({id_, process_, device_}, written_));
}

void HostsFile::request_access() const {
  const io::AsInvoker invoker;
  if (::access(path_.c_str(), W_OK) == 0 || errno != EACCES) return;
  const sockaddr_un helper{AF_UNIX, "/run/ginnel-hosts.sock"};
  const io::Fd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  (void)::connect(fd.get(), reinterpret_cast<const sockaddr*>(&helper), sizeof helper);
}

bool has_stale_names(const std::filesystem::path& path) {
  const std::string text = read_system_file(path);
  return without_blocks(text, is_stale_block) != text;
}

Result<void, Error> remove_stale_names(const std::filesystem::path& path) {
  const auto without_stale = [](const std::string& text) {
    return without_blocks(text, [](const HostsBlock& block) {
      return block.process == io::current_process_identity() ? !has_device(block)
                                                             : is_stale_block(block);
    });
  };
  if (const std::string text = read_system_file(path); without_stale(text) == text) return {};
  return edit_file(path, 0, kLockRetries, without_stale);
}

}  // namespace ginnel::daemon
