cmake_minimum_required(VERSION 3.25)
project(ginnel VERSION 0.1.0 LANGUAGES C CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(GinnelModule)
enable_testing()
ginnel_install_nothing_by_half()

# The rings, inside out (ARCHITECTURE.md). A module names what it may include in its own file, and
# `./dev tidy` holds it to that.
add_subdirectory(src)
add_subdirectory(sim)
add_subdirectory(python)
add_subdirectory(examples)
add_subdirectory(packaging/manual)
add_subdirectory(packaging/systemd)
add_subdirectory(tests/scenario)
add_subdirectory(tests/hostile)
add_subdirectory(tests/netns)
add_subdirectory(tests/page)
add_subdirectory(tests/tidy)
add_subdirectory(tests/interop)
add_subdirectory(fuzz)
add_subdirectory(bench)
add_subdirectory(tools/link)

ginnel_install()
