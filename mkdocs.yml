# Build with `./dev docs`, which first assembles docs_dir from docs/ and the generated reference pages.
site_name: Ginnel
docs_dir: build/docs/source
site_dir: build/docs/site
strict: true
use_directory_urls: false # lets the site be browsed without a web server
theme:
  name: material
  font: false # the default is fetched from Google
  features: [toc.integrate] # leaves more width for diagrams and tables
markdown_extensions:
  - codehilite:
      css_class: highlight
      guess_lang: false
  - toc:
      permalink: true
nav:
  - index.md
  - Start here:
      - how-it-works.md
      - comparison.md
      - guides/install.md
      - guides/two-hosts.md
  - Tutorials:
      - tutorials/servers-in-several-countries.md
      - tutorials/small-company.md
      - tutorials/vehicle.md
      - tutorials/service.md
  - Connect services and devices:
      - guides/ssh-and-a-database.md
      - guides/site-behind-a-router.md
      - guides/exit-node.md
      - guides/wireguard-clients.md
      - guides/dns.md
      - guides/public-site.md
      - guides/multicast.md
  - Work on difficult hosts and links:
      - guides/no-root.md
      - guides/container.md
      - guides/kubernetes.md
      - guides/no-udp.md
      - guides/bad-link.md
      - guides/uplinks.md
  - Control who has access:
      - guides/administration.md
      - guides/people.md
      - guides/login-page.md
      - guides/fleets.md
      - guides/access-rules.md
      - guides/admin-keys.md
  - Keep a network running:
      - guides/several-hubs.md
      - guides/monitoring.md
      - guides/upgrading.md
      - guides/kv-operations.md
      - guides/runbooks.md
      - guides/troubleshooting.md
  - Write applications:
      - guides/messages.md
      - guides/library.md
      - guides/sockets.md
      - guides/service-names.md
      - guides/go.md
      - guides/durable-send.md
      - guides/kv.md
      - guides/locks.md
      - guides/gossip.md
      - guides/testing.md
  - Reference for operators:
      - reference/limits.md
      - reference/cli.md
      - reference/configuration.md
      - reference/errors.md
      - reference/policy.md
      - reference/administration.md
      - reference/hubs.md
      - reference/connectivity.md
      - reference/routing.md
      - reference/names.md
      - reference/metrics.md
      - reference/platforms.md
      - reference/compatibility.md
      - glossary.md
  - Reference for programmers:
      - reference/library.md
      - C++ API: reference/api/annotated.html
      - C API: reference/api/ginnel__c_8h.html
      - reference/python.md
      - reference/stores.md
      - reference/gossip.md
      - reference/local-api.md
      - protocol.md
  - Design:
      - ARCHITECTURE.md
      - design/authority.md
      - design/compatibility.md
      - design/identity.md
      - design/hubs.md
      - design/directory.md
      - design/paths.md
      - design/transport.md
      - design/dataplane.md
      - design/messaging.md
      - design/gossip.md
      - design/election.md
      - design/kv.md
      - design/acl.md
      - design/host-network.md
      - design/ports.md
      - design/userspace.md
      - design/runtime.md
      - design/testing.md
  - Project:
      - features.md
      - benchmarks.md
      - SECURITY.md
      - CONTRIBUTING.md
      - CHANGELOG.md
