# Compiler and linker flags. All are directory-scoped, so none reaches a parent project.
include(CheckCXXCompilerFlag)
include(CheckCXXSymbolExists)
include(CheckPIESupported)

if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set(ginnel_compiler_minimum 22)
else()
  set(ginnel_compiler_minimum 16)
endif()
if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS ginnel_compiler_minimum)
  message(FATAL_ERROR "Ginnel requires GCC 16 or Clang 22, but ${CMAKE_CXX_COMPILER} is version "
    "${CMAKE_CXX_COMPILER_VERSION}. See docs/reference/platforms.md#toolchain. To change the "
    "compiler, first delete ${CMAKE_BINARY_DIR}.")
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and scanning would disable unity builds
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_VISIBILITY_INLINES_HIDDEN ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
check_pie_supported(LANGUAGES CXX)
set(CMAKE_UNITY_BUILD ${GINNEL_UNITY_BUILD})
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)

include_directories(BEFORE ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/include)
include_directories(${PROJECT_SOURCE_DIR})  # sim/ and tools/
add_compile_definitions(_FILE_OFFSET_BITS=64)
add_compile_options(-Wall -Wextra -Wshadow -Wconversion
  -Wno-missing-field-initializers  # designated initializers rely on member defaults
  -fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=
  -ffp-contract=off)  # fused multiply-add would make simulations differ between architectures

# If libstdc++ was configured for glibc before 2.30, as conda-forge's is, its condition variables
# wait on the wall clock. Setting that clock back would then delay our timeouts by as much.
check_cxx_symbol_exists(pthread_cond_clockwait pthread.h GINNEL_HAS_COND_CLOCKWAIT)
if(GINNEL_HAS_COND_CLOCKWAIT)
  add_compile_definitions(_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1)
endif()

if(WIN32)
  add_compile_definitions(_WIN32_WINNT=0x0A00 WIN32_LEAN_AND_MEAN NOGDI NOMINMAX=1)
  add_compile_options(-Wa,-mbig-obj $<$<COMPILE_LANGUAGE:CXX>:-fno-keep-inline-dllexport>)
  if(BUILD_SHARED_LIBS)
    add_compile_definitions(GINNEL_BUILDING_DLL)
  endif()
  # There is no default directory for header-only libraries.
  if(GINNEL_BUILD_NODE)
    include_directories(SYSTEM $<TARGET_PROPERTY:Boost::headers,INTERFACE_INCLUDE_DIRECTORIES>)
  endif()
else()
  add_compile_options(-ffunction-sections)
  add_link_options(LINKER:--gc-sections,--as-needed)
endif()

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # False positives inside std::variant and std::vector; notes about ABI changes in GCC 7 and 10.
  add_compile_options(-Wno-maybe-uninitialized -Wno-stringop-overread -Wno-psabi)
  # Running GCC's garbage collector less often trades memory for compile time.
  cmake_host_system_information(RESULT ginnel_memory_mib QUERY TOTAL_PHYSICAL_MEMORY)
  cmake_host_system_information(RESULT ginnel_cores QUERY NUMBER_OF_LOGICAL_CORES)
  math(EXPR ginnel_ample_memory_mib "(${ginnel_cores} + 2) * 4096")
  if(ginnel_memory_mib GREATER ginnel_ample_memory_mib)
    add_compile_options(--param=ggc-min-expand=400 --param=ggc-min-heapsize=1000000)
  endif()
else()
  add_compile_options(-Wno-sign-conversion)  # implied by -Wconversion in Clang only
  # Clang 22 rejects the way in which fmt 10, that of Debian 13, checks format strings.
  if(fmt_VERSION MATCHES "^10\\.")
    add_compile_definitions(FMT_CONSTEVAL=)
  endif()
endif()

# Tests and the simulator use small 64-bit values as sizes.
if(CMAKE_SIZEOF_VOID_P EQUAL 4)
  set(GINNEL_TEST_CODE_FLAGS -Wno-conversion -Wno-narrowing)
endif()

# Source: OpenSSF, "Compiler Options Hardening Guide for C and C++".
function(ginnel_harden)
  set(CMAKE_REQUIRED_FLAGS -Werror=unused-command-line-argument)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    set(CMAKE_REQUIRED_FLAGS "")
  endif()
  foreach(flag -fstack-protector-strong -fstack-clash-protection
               -fcf-protection=full -mbranch-protection=standard)
    string(MAKE_C_IDENTIFIER "GINNEL_HAS${flag}" supported)
    check_cxx_compiler_flag(${flag} ${supported})
    if(${supported})
      add_compile_options(${flag})
    endif()
  endforeach()
  add_compile_definitions(_GLIBCXX_ASSERTIONS)
  add_link_options(LINKER:-z,relro,-z,now,-z,noexecstack)

  # _FORTIFY_SOURCE requires optimization and hides errors from sanitizers. A level set by the
  # distribution takes precedence.
  foreach(config IN LISTS CMAKE_CONFIGURATION_TYPES ITEMS "${CMAKE_BUILD_TYPE}")
    string(TOUPPER "${config}" upper)
    set(flags "${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_${upper}}")
    if(flags MATCHES "-O[1-3gsz]" AND NOT flags MATCHES "_FORTIFY_SOURCE|-fsanitize"
       AND NOT GINNEL_SANITIZE)
      add_compile_options("$<$<CONFIG:${config}>:SHELL:-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3>")
    endif()
  endforeach()
endfunction()
if(GINNEL_HARDEN AND WIN32)
  add_compile_options(-fstack-protector-strong)
  add_compile_definitions(_GLIBCXX_ASSERTIONS)
  add_link_options(-fstack-protector-strong LINKER:--dynamicbase,--high-entropy-va,--nxcompat)
elseif(GINNEL_HARDEN)
  ginnel_harden()
endif()

if(GINNEL_SANITIZE)
  add_compile_options(-fsanitize=${GINNEL_SANITIZE} -fno-sanitize-recover=all
    -fno-omit-frame-pointer)
  add_link_options(-fsanitize=${GINNEL_SANITIZE})
  if(GINNEL_SANITIZE STREQUAL "thread")
    # ThreadSanitizer does not model fences. Asio's are redundant with the mutexes of its queues.
    add_compile_definitions(BOOST_ASIO_DISABLE_FENCED_BLOCK)
    add_compile_options($<$<CXX_COMPILER_ID:GNU>:-Wno-tsan>)
  endif()
endif()
if(GINNEL_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
  # Tracing comparisons helps a fuzzer through parsers. It only slows other code down.
  set(GINNEL_NON_PARSER_FLAGS -fno-sanitize-coverage=trace-cmp,indirect-calls,stack-depth)
  list(APPEND GINNEL_TEST_CODE_FLAGS ${GINNEL_NON_PARSER_FLAGS})
endif()
