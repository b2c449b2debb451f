// The system calls of conformance.cc, for Linux and Windows.
#pragma once
#include <cstdint>
#include <filesystem>

#ifdef _WIN32
#include <winsock2.h>

inline bool wait_readable(std::intptr_t socket, int timeout_ms) {
  if (socket < 0) {
    ::Sleep(timeout_ms);
    return false;
  }
  WSAPOLLFD descriptor{static_cast<SOCKET>(socket), POLLRDNORM, 0};
  return ::WSAPoll(&descriptor, 1, timeout_ms) > 0;
}

// Wine does not implement GetProcessHandleCount. Handles are small multiples of four.
inline std::ptrdiff_t open_descriptors() {
  std::ptrdiff_t count = 0;
  DWORD flags = 0;
  for (std::uintptr_t handle = 4; handle < 16'384; handle += 4) {
    if (::GetHandleInformation(reinterpret_cast<HANDLE>(handle), &flags)) ++count;
  }
  return count;
}
#else
#include <poll.h>

inline bool wait_readable(int fd, int timeout_ms) {
  pollfd descriptor{fd, POLLIN, 0};
  return ::poll(&descriptor, 1, timeout_ms) > 0;
}

inline std::ptrdiff_t open_descriptors() {
  return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
}
#endif
