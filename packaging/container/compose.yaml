# Serves a web site to a Ginnel network, without publishing a port on the host.
#
#   GINNEL_TOKEN=... docker compose up -d
#
# Only the first start needs the token. See docs/guides/container.md.
name: ginnel

services:
  ginnel:
    image: localhost/ginnel
    build:
      context: ../..
      dockerfile: Containerfile
    environment:
      GINNEL_TOKEN: # passed through from your environment
      GINNEL_NAME: web
    volumes:
      - state:/var/lib/ginnel
    cap_drop: [ALL]
    # The daemon keeps only NET_ADMIN. The others let the entrypoint run it as its own user.
    cap_add: [NET_ADMIN, CHOWN, DAC_OVERRIDE, FOWNER, KILL, SETGID, SETUID]
    devices:
      - /dev/net/tun:/dev/net/tun
    healthcheck: # without its TUN device, the node would be online but the site unreachable
      test: ginnel wait --timeout 5 && test -e /sys/class/net/ginnel0
    restart: unless-stopped

  # Shares the node's network namespace, so peers reach it at the node's overlay address.
  web:
    image: docker.io/library/nginx:alpine
    network_mode: service:ginnel
    depends_on:
      ginnel:
        condition: service_started
        restart: true
    restart: unless-stopped

volumes:
  state:
