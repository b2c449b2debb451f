#!/usr/bin/env bash
# Uses the library in every supported way, on a fresh system (see tools/debian-root) that has none
# of the daemon's dependencies.
set -euo pipefail
export CMAKE_GENERATOR=Ninja CMAKE_CXX_COMPILER_LAUNCHER=ccache

# consume METHOD [CMAKE_OPTION...]. Reusing the directory name lets ccache serve later builds.
consume() {
  echo "== consumer: $*"
  rm -rf build/consumer
  cmake -S tests/packaging/consumer -B build/consumer -DMETHOD="$1" "${@:2}" >/dev/null
  cmake --build build/consumer
  ctest --test-dir build/consumer --output-on-failure --no-tests=error
}

# This comes first, while the system has only the packages that gossip needs.
./dev deps memberlist
start=$SECONDS
consume FetchContent -DLIBRARY=memberlist -DCMAKE_BUILD_TYPE=Release
strip build/consumer/memberlist
size=$(stat -c %s build/consumer/memberlist)
echo "static memberlist program: $size bytes, $((SECONDS - start)) s"
[ "$size" -le 2000000 ]
consume FetchContent -DLIBRARY=memberlist -DCMAKE_BUILD_TYPE=Release -DBUILD_SHARED_LIBS=ON
for shared in ON OFF; do
  prefix=/opt/memberlist-shared-$shared
  cmake -B build/memberlist -DGINNEL_BUILD_NODE=OFF -DBUILD_SHARED_LIBS=$shared >/dev/null
  cmake --build build/memberlist
  rm -rf $prefix && cmake --install build/memberlist --prefix $prefix >/dev/null
  consume find_package -DLIBRARY=memberlist -DCMAKE_PREFIX_PATH=$prefix
  consume find_package -DLIBRARY=memberlist_static -DCMAKE_PREFIX_PATH=$prefix
done

./dev deps library
for shared in ON OFF; do
  prefix=/opt/shared-$shared start=$SECONDS
  cmake -B build/library -DGINNEL_BUILD_DAEMON=OFF -DBUILD_SHARED_LIBS=$shared >/dev/null
  cmake --build build/library
  echo "library-only build: $((SECONDS - start)) s"
  cmake --install build/library --prefix /opt/staging >/dev/null
  rm -rf $prefix && mv /opt/staging $prefix # the installation must be relocatable
  [ "$(find $prefix -type f -name 'lib*.a' | wc -l)" -eq 2 ]
  consume find_package -DCMAKE_PREFIX_PATH=$prefix
  consume find_package -DLIBRARY=ginnel_static -DCMAKE_PREFIX_PATH=$prefix
  # shellcheck disable=SC2046
  cc tests/packaging/consumer/main.c -o build/main-c \
    $(PKG_CONFIG_PATH=$prefix/lib/pkgconfig pkg-config --cflags --libs ginnel)
  LD_LIBRARY_PATH=$prefix/lib build/main-c
done
consume add_subdirectory
consume FetchContent -DBUILD_SHARED_LIBS=ON
