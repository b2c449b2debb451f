# A standalone project with one example per protocol core, built against an installed Ginnel:
#
#   cmake -S examples/cores -B /tmp/cores -DCMAKE_PREFIX_PATH=P    # P: Ginnel's install prefix
#   cmake --build /tmp/cores && /tmp/cores/kcp
#
# -DCORES=kcp builds only that example and requires only its dependencies.
cmake_minimum_required(VERSION 3.25...4.4)  # also shipped in the Debian package
project(ginnel_cores LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

set(CORES base crypto kcp path relay stun swim wire wireguard CACHE STRING "Examples to build")
find_package(ginnel REQUIRED COMPONENTS ${CORES})

foreach(source IN ITEMS base.cc wire.cc crypto.cc kcp.cc path.cc relay.cc stun.cc swim.cc wireguard.cc)
  cmake_path(GET source STEM core)
  if(core IN_LIST CORES)
    add_executable(${core} ${source})
    target_link_libraries(${core} PRIVATE ginnel::${core})
  endif()
endforeach()
