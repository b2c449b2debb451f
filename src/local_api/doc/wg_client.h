// The documents of /v1/wg/export. See docs/reference/local-api.md.
#pragma once
#include "local_api/doc/admin.h"

namespace ginnel::doc {

// With `replace`, a field that is empty or false keeps the client's previous setting.
struct WgExportRequest {
  std::string name;
  std::string public_key;          // base64; with `replace`, empty keeps the client's key
  std::optional<std::string> via;  // the gateway, if it is another node
  std::string endpoint;            // "HOST:PORT", or "auto" to detect it
  std::vector<std::string> tags;   // "key=value"
  bool exit = false;               // route all of the client's traffic through the tunnel
  bool replace = false;            // the key and gateway of an existing client
  TenureChange tenure;
  bool no_exit = false;
  bool no_dns = false;                      // the client keeps its own resolvers
  std::vector<std::string> fallback_dns{};  // addresses, or the single entry "none"
  GINNEL_FIELDS(name, public_key, via, (endpoint, or_null), tags, exit, (replace, omit_empty),
                (tenure, flatten), (no_exit, omit_empty), (no_dns, omit_empty),
                (fallback_dns, omit_empty))
};

struct WgGateway {
  std::string name;
  std::string public_key;
  std::string endpoint;
  std::vector<std::string> addresses;
  GINNEL_FIELDS(name, public_key, endpoint, addresses)
};

struct WgExport {
  std::string name;
  std::string public_key;
  std::vector<std::string> addresses;
  std::optional<std::size_t> mtu;
  std::vector<std::string> allowed_ips;
  std::vector<std::string> dns;
  std::string warning;
  WgGateway node;
  std::string config;                // added by the CLI, which has the private key
  std::vector<std::string> notes{};  // consequences of the settings that the admin should know
  GINNEL_FIELDS(name, public_key, addresses, mtu, allowed_ips, (dns, or_null), (warning, or_null),
                node, (config, omit_empty), (notes, omit_empty))
};

}  // namespace ginnel::doc
