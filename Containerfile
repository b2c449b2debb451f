# See docs/guides/container.md.
ARG BASE=docker.io/library/debian:13-slim
ARG MICROMAMBA=docker.io/mambaorg/micromamba:2

FROM ${MICROMAMBA} AS micromamba

FROM ${BASE} AS build
WORKDIR /src
COPY --from=micromamba /usr/bin/micromamba /usr/local/bin/
COPY dev ./
COPY packaging/deps.txt packaging/gcc packaging/
COPY tools/install-toolchain tools/
RUN ./dev deps build busybox ca-certificates netbase tini \
 && tools/install-toolchain "$(gcc -dumpmachine)"
COPY . .
# Parallel compile jobs (default: one per core). Allow 2 GiB of memory for each.
ARG JOBS=""
# The commit that `ginnel version` reports.
ARG COMMIT=""
RUN export CC="$(gcc -dumpmachine)-gcc" CXX="$(gcc -dumpmachine)-g++" \
 && packaging/stock-runtime build/runtime \
 && cmake --preset distro -DGINNEL_WITH_SYSTEMD=OFF -DGINNEL_COMMIT="${COMMIT}" \
 && cmake --build build/distro --parallel "${JOBS:-$(nproc)}" \
 && cmake --install build/distro --component program
RUN packaging/container/make-rootfs /rootfs

FROM scratch
LABEL org.opencontainers.image.title="Ginnel" \
      org.opencontainers.image.description="Mesh VPN node"
COPY --from=build /rootfs/ /
ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin GINNEL_DIR=/var/lib/ginnel
VOLUME /var/lib/ginnel
HEALTHCHECK --timeout=10s --start-period=30s CMD ["ginnel", "wait", "--timeout", "5"]
# PID 1 ignores signals that it does not handle, so without tini joining could not be interrupted.
# Status 143 (SIGTERM) counts as a clean stop.
ENTRYPOINT ["tini", "-s", "-g", "-e", "143", "--", "/usr/local/bin/entrypoint"]
