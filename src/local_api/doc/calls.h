// The requests and responses of calls that are too small for a file of their own.
#pragma once
#include "local_api/doc/errors.h"
#include "local_api/doc/status.h"

namespace ginnel::doc {

// GET /v1/kind
struct Kind {
  std::string kind;  // "node" or "gossip"
  GINNEL_FIELDS(kind)
};

// POST /v1/wait
struct WaitRequest {
  std::string peer;
  std::string condition = "online";
  std::vector<std::string> at;  // endpoints, at one of which a hub must be online
  std::optional<Nanoseconds> timeout;
  GINNEL_FIELDS((peer, omit_empty), (condition, as_is, "for"), (at, omit_empty),
                (timeout, omit_null))
};

struct WaitResult {
  std::optional<Hub> hub;
  GINNEL_FIELDS((hub, omit_null))
};

// GET /v1/resolve
struct Resolved {
  Id id;
  std::optional<CallError> error;
  std::optional<Nanoseconds> timeout;  // how long an unknown name is worth waiting for
  std::string wait_reason;
  std::string service_tag;  // set if the name is that of a service
  GINNEL_FIELDS((id, omit_null), (error, omit_null), (timeout, omit_null),
                (wait_reason, omit_empty), (service_tag, omit_empty))
};

// POST /v1/served
struct ServedRequest {
  std::string channel;
  GINNEL_FIELDS(channel)
};

struct Served {
  bool served = false;
  GINNEL_FIELDS(served)
};

// POST /v1/ui
struct WebUiLink {
  std::string url;
  GINNEL_FIELDS(url)
};

// POST /v1/config/reload
struct Reloaded {
  std::vector<std::string> changed;
  std::vector<std::string> restart;
  GINNEL_FIELDS(changed, restart)
};

// POST /v1/connect
struct ConnectRequest {
  std::string host;
  std::uint16_t port = 0;
  GINNEL_FIELDS(host, port)
};

// POST /v1/msg
struct MessageRequest {
  std::vector<std::string> peers;
  bool udp = false;
  bool all = false;
  Payload payload;
  GINNEL_FIELDS(peers, udp, all, (payload, flatten))
};

struct MessageResult {
  std::vector<Failed> failed;
  GINNEL_FIELDS(failed)
};

// POST /v1/respond
struct RespondRequest {
  std::string ticket;
  Payload payload;
  GINNEL_FIELDS(ticket, (payload, flatten))
};

}  // namespace ginnel::doc
