// A connection from its first byte until both prefaces are exchanged.
//
//   who dials:    connect -> [CONNECT at a proxy] -> [TLS, upgrade] -> preface
//   who accepts:  first byte -> [TLS] -> [upgrade] -> preface
//
// Call advance() whenever the descriptor is ready for interest(). Never waits.
#pragma once
#include "io/event_loop.h"
#include "proto/path/reason.h"
#include "proto/transport/http.h"
#include "proto/transport/stream.h"
#include "runtime/carrier/stream.h"

namespace ginnel::carrier {

// One way to dial.
struct Way {
  Endpoint first;     // where TCP goes: to the node, or to the proxy
  std::string place;  // "HOST:PORT" of a hub; empty: it is a peer
  bool with_tls = false;
  std::optional<transport::Proxy> proxy{};
  bool is_to_peer() const { return place.empty(); }
};

class Opening {
 public:
  enum class State : std::uint8_t { kWaiting, kOpen, kFailed };

  Opening(io::TcpStream dialled, Way way, const transport::Preface& own);
  // `takes_http`: with or without TLS. Only hubs do.
  Opening(io::TcpStream accepted, bool takes_http);

  State advance(Tls& tls);
  io::Interest interest() const;
  // Why it has failed; while it waits, what it would mean if its time ran out now.
  path::Reason failure() const { return failure_; }
  const std::optional<Way>& way() const { return way_; }          // nullopt: it was accepted
  const transport::Preface& preface() const { return preface_; }  // of the side that dialled
  Stream& stream() { return stream_; }

 private:
  enum class Step : std::uint8_t {
    kConnect,
    kProxyAnswer,
    kUpgradeAnswer,
    kFirstByte,
    kRequest,
    kPreface,
    kOpen,
    kFailed
  };
  // nullopt: it has to wait.
  std::optional<Step> take_step(Tls& tls);
  Step connected(Tls& tls);
  Step greet(Tls& tls);
  std::optional<Step> look_at_first_byte(Tls& tls);
  std::optional<Step> read_head(Tls& tls);
  std::optional<Step> read_preface();
  Stream::Status read(std::size_t up_to);
  Step say(ConstBytes bytes, Step next);

  Stream stream_;
  std::optional<Way> way_;
  transport::Preface preface_;
  bool takes_http_ = false;
  Step step_;
  path::Reason failure_ = path::Reason::kTcpNoAnswer;
  ByteVector in_, out_;
};

}  // namespace ginnel::carrier
