// Handles, entropy, the environment and process exit.
#include <array>
#include <filesystem>
#include <set>

#include "io/entropy.h"
#include "io/fd.h"
#include "io/fork_guard.h"
#include "io/host.h"
#include "io/signals_blocked.h"
#include "io/windows/win32.h"

namespace ginnel::io {

// Documented, but not declared in any header.
extern "C" BOOLEAN NTAPI RtlDllShutdownInProgress();

void close_descriptor(int fd) {
  if (::closesocket(fd) == 0) return;
  const int error = ::WSAGetLastError();
  if (error == WSAENOTSOCK || error == WSANOTINITIALISED) ::CloseHandle(to_handle(fd));
}

// A process may have 2^24 handles, which are multiples of four.
bool is_near_descriptor_limit(int fd) { return fd >= 3 << 24; }

Result<Rng::Key, Error> entropy() {
  Rng::Key key{};
  const NTSTATUS status = ::BCryptGenRandom(nullptr, reinterpret_cast<UCHAR*>(key.data()),
                                            sizeof key, BCRYPT_USE_SYSTEM_PREFERRED_RNG);
  if (status == 0) return key;
  return Fail(Error{Errc::kInternal, "read random bytes: status " + std::to_string(status), {}});
}

std::string to_utf8(std::wstring_view text) {
  std::string out(3 * text.size(), '\0');
  out.resize(::WideCharToMultiByte(CP_UTF8, 0, text.data(), static_cast<int>(text.size()),
                                   out.data(), static_cast<int>(out.size()), nullptr, nullptr));
  return out;
}

std::string host_name() {
  std::array<wchar_t, 256> name{};
  DWORD size = name.size();
  if (!::GetComputerNameExW(ComputerNameDnsHostname, name.data(), &size)) return {};
  return to_utf8(name.data());
}

std::uint64_t memory_limit_bytes() {
  MEMORYSTATUSEX status{};
  status.dwLength = sizeof status;
  return ::GlobalMemoryStatusEx(&status) ? status.ullTotalPhys : 0;
}

// getenv() uses the ANSI code page, and misses changes made through another C runtime.
const char* environment(const char* name) {
  constexpr DWORD kValueLengthMax = 32'768;
  std::wstring value(kValueLengthMax, L'\0');
  const DWORD size =
      ::GetEnvironmentVariableW(std::filesystem::path(name).c_str(), value.data(), kValueLengthMax);
  if (size == 0 || size >= kValueLengthMax) return nullptr;
  // Never destroyed: other threads may still use a value while the process exits.
  static auto& mutex = *new std::mutex;
  static auto& values = *new std::set<std::string>;
  const std::lock_guard lock(mutex);
  return values.insert(to_utf8({value.data(), size})).first->c_str();
}

// Windows runs signal handlers on a new thread, so there is nothing to block.
SignalsBlocked::SignalsBlocked() = default;
SignalsBlocked::~SignalsBlocked() = default;

ForkGuard::ForkGuard(std::function<void()>) {}
ForkGuard::~ForkGuard() = default;
bool ForkGuard::is_forked() const { return RtlDllShutdownInProgress(); }
std::unique_lock<std::mutex> ForkGuard::block_forks() { return {}; }

}  // namespace ginnel::io
