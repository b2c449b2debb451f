# See docs/guides/container.md.
ARG BASE=docker.io/library/debian:13-slim

FROM ${BASE} AS build
WORKDIR /src
COPY dev ./
COPY packaging/deps.txt packaging/
RUN ./dev deps build busybox netbase tini
COPY . .
# Parallel compile jobs (default: one per core). Allow 2 GiB of memory for each.
ARG JOBS=""
# The commit that `ginnel version` reports.
ARG COMMIT=""
RUN cmake -B build/release -G Ninja -DGINNEL_DISTRO_TOOLCHAIN=ON -DGINNEL_WITH_SYSTEMD=OFF \
    -DGINNEL_COMMIT="${COMMIT}" \
 && cmake --build build/release --parallel "${JOBS:-$(nproc)}" \
 && cmake --install build/release --component program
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
