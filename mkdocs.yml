# Build with `./dev docs`, which first assembles docs_dir from docs/ and the generated reference pages.
site_name: Ginnel
docs_dir: build/docs/source
site_dir: build/docs/site
strict: true
use_directory_urls: false # lets the site be browsed without a web server
theme:
  name: readthedocs
markdown_extensions:
  - toc:
      permalink: true
nav:
  - index.md
  - Guides:
      - guides/install.md
      - guides/two-hosts.md
      - guides/ssh-and-a-database.md
      - guides/site-behind-a-router.md
      - guides/dns.md
      - guides/wireguard-clients.md
      - guides/administration.md
      - guides/admin-keys.md
      - guides/fleets.md
      - guides/runbooks.md
      - guides/access-rules.md
      - guides/several-hubs.md
      - guides/etcd.md
      - guides/no-root.md
      - guides/no-udp.md
      - guides/bad-link.md
      - guides/relays.md
      - guides/uplinks.md
      - guides/container.md
      - guides/monitoring.md
      - guides/troubleshooting.md
      - guides/moving.md
      - guides/messages.md
      - guides/library.md
      - guides/job-queue.md
      - guides/kv.md
      - guides/durable-send.md
      - guides/gossip.md
      - guides/serf.md
  - Reference:
      - reference/cli.md
      - reference/configuration.md
      - reference/errors.md
      - C++ API: reference/api/annotated.html
      - C API: reference/api/ginnel__c_8h.html
      - reference/python.md
      - reference/local-api.md
      - reference/metrics.md
      - reference/limits.md
      - protocol.md
      - glossary.md
  - Design:
      - ARCHITECTURE.md
      - design/authority.md
      - design/identity.md
      - design/hubs.md
      - design/paths.md
      - design/transport.md
      - design/dataplane.md
      - design/messaging.md
      - design/gossip.md
      - design/election.md
      - design/kv.md
      - design/acl.md
      - design/host-network.md
      - design/userspace.md
      - design/runtime.md
      - design/testing.md
  - Project:
      - features.md
      - benchmarks.md
      - SECURITY.md
      - CONTRIBUTING.md
      - CHANGELOG.md
