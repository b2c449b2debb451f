# Narrow paths are UTF-8 throughout the library. In GCC 12.2, std::filesystem::path encodes them as
# UTF-8, but decodes them in the C locale. The conversions are implicit, so instead of wrapping each
# one, this gives all users of io a header that decodes UTF-8, as later versions do.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 13)
  find_file(GINNEL_FS_PATH_HEADER bits/fs_path.h PATHS ${CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES}
    NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH REQUIRED)
  file(READ ${GINNEL_FS_PATH_HEADER} header)
  string(REPLACE "std::codecvt<wchar_t, char, std::mbstate_t>" "std::codecvt_utf8_utf16<wchar_t>"
    header "${header}")
  set(overlay ${CMAKE_CURRENT_BINARY_DIR}/utf8_paths)
  file(CONFIGURE OUTPUT ${overlay}/bits/fs_path.h CONTENT "@header@" @ONLY)
  target_include_directories(ginnel_io SYSTEM PUBLIC $<BUILD_INTERFACE:${overlay}>)
endif()
