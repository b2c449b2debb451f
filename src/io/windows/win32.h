// The Windows headers, and helpers for the files in this directory.
#pragma once
// Winsock must precede the other headers.
// clang-format off
#include <winsock2.h>
#include <ws2tcpip.h>
#include <windows.h>
#include <aclapi.h>
#include <bcrypt.h>
#include <iphlpapi.h>
#include <mstcpip.h>
#include <mswsock.h>
#include <sddl.h>
// clang-format on
#undef interface  // COM's synonym for struct

#include <string>
#include <string_view>

namespace ginnel::io {

using sa_family_t = ADDRESS_FAMILY;

// Converts GetLastError(), which includes Winsock's errors, and also stores the result in errno.
int last_errno();
std::string to_utf8(std::wstring_view text);
inline HANDLE to_handle(int fd) { return LongToHandle(fd); }

}  // namespace ginnel::io
