/// @file
/// Every C++ header includes this first, so that the first error names the cause.
#pragma once

// MSVC reports the standard in _MSVC_LANG.
#if !defined(__cplusplus)
#error "This Ginnel header requires C++20. In C, include <ginnel/ginnel_c.h>."
#elif __cplusplus <= 201703L && !(defined(_MSVC_LANG) && _MSVC_LANG > 201703L)
#error "Ginnel's C++ headers require C++20. Compile with -std=c++20, or use <ginnel/ginnel_c.h>."
#endif
