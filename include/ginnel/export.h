/** @file
 * GINNEL_EXPORT marks the symbols exported from the shared library. */
#ifndef GINNEL_EXPORT_H
#define GINNEL_EXPORT_H

/** @def GINNEL_EXPORT
 * Makes a symbol visible outside the library. */
#if defined(GINNEL_BUILDING_DLL)
#define GINNEL_EXPORT __declspec(dllexport)
#elif defined(__GNUC__) && !defined(_WIN32)
#define GINNEL_EXPORT __attribute__((visibility("default")))
#else
#define GINNEL_EXPORT
#endif

#endif
