// The documents of /v1/enroll. See docs/reference/local-api.md.
#pragma once
#include "local_api/doc/codec.h"

namespace ginnel::doc {

// All that the enroll role can choose.
struct EnrollRequest {
  std::string owner;
  std::string id;  // of the device to extend
  GINNEL_FIELDS(owner, (id, omit_empty))
};

struct EnrollToken {
  std::string token;
  std::string name;
  std::string expires;
  std::string end;
  GINNEL_FIELDS(token, name, expires, end)
};

struct EnrollClient {
  std::string name;
  std::string end;
  std::string private_key;  // base64
  std::vector<std::string> addresses;
  std::optional<std::size_t> mtu;
  std::vector<std::string> dns;
  std::string gateway_key;
  std::string endpoint;
  std::vector<std::string> allowed_ips;
  GINNEL_FIELDS(name, end, private_key, addresses, mtu, dns, gateway_key, endpoint, allowed_ips)
};

struct EnrollDevice {
  std::string id;
  std::string name;
  std::string role;
  std::string end;
  bool extendable = false;
  GINNEL_FIELDS(id, name, role, (end, or_null), extendable)
};

struct EnrollDevices {
  std::vector<EnrollDevice> devices;
  GINNEL_FIELDS(devices)
};

}  // namespace ginnel::doc
