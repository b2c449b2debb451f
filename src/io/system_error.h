// Converts errno values to Error. Allocates, so avoid it on hot paths.
//
// src/io reports errno values on every platform. A Windows error without an equivalent is negated.
#pragma once
#include <ginnel/error.h>

#include <cerrno>
#include <string>

namespace ginnel::io {

// Converts a code of the operating system, such as one that SQLite passes on.
int errno_from_native(int code);
// Returns true if a disk is full, read-only or failing.
bool is_disk_error(int error_number);
bool is_quota_error(int error_number);

// A thread-safe strerror.
std::string errno_text(int error_number);

// The message is "<operation>: <strerror>". EPERM and EACCES map to kPermission, all others to
// `fallback`.
Error system_error(int error_number, Errc fallback, const std::string& operation);

}  // namespace ginnel::io
