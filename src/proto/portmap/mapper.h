// Asks the router of a LAN to forward one UDP port, and keeps that mapping (README.md).
//
//   Mapper mapper({.lan = lan, .nonce = nonce}, now);
//   while (auto request = mapper.poll_request()) send(*request);
//   mapper.handle_datagram(now, from, bytes);   // and handle_http, handle_timeout
//   if (const auto& lease = mapper.status().lease) offer(lease->external);
//
// Pure; one thread. It allocates.
#pragma once
#include <deque>

#include "base/instant.h"
#include "proto/portmap/pcp.h"
#include "proto/portmap/upnp.h"

namespace ginnel::portmap {

struct Request {
  Endpoint to;
  ByteVector bytes;
  bool is_http = false;  // true: on a new TCP connection, which replaces the last one
};

class Mapper {
 public:
  struct Options {
    Lan lan;
    Nonce nonce{};
    std::uint32_t lease_seconds = 600;
    bool only_search = false;  // true: it finds Status::offers, and maps nothing
  };
  // A renewal also restores a mapping that the router has lost without saying so.
  static constexpr Nanoseconds kRenewMax = 2min;
  // No answer and no announcement makes the next attempt begin sooner than this.
  static constexpr Nanoseconds kPauseMin = 2s;
  // The pause after an attempt that failed doubles up to this.
  static constexpr Nanoseconds kPauseMax = 10min;

  Mapper(const Options& options, Instant now);

  void handle_datagram(Instant now, const Endpoint& from, ConstBytes bytes);
  // A datagram that was sent to kAnnouncements.
  void handle_announcement(Instant now, const Endpoint& from, ConstBytes bytes);
  // The answer to the last HTTP request. nullopt: the connection has failed.
  void handle_http(Instant now, const std::optional<HttpAnswer>& answer);
  void handle_timeout(Instant now);
  // The router may have restarted, so it is asked again soon.
  void check(Instant now);
  // Deletes the mapping. Nothing is mapped after that.
  void release(Instant now);

  std::optional<Request> poll_request();
  // nullopt: the release, or `only_search`, is over.
  std::optional<Instant> next_timeout() const { return due_; }
  const Status& status() const { return status_; }
  const Lan& lan() const { return options_.lan; }

 private:
  enum class Step : std::uint8_t {
    kRest,
    kSearch,
    kDescribe,
    kAskAddress,
    kMap,
    kAskOwner,
    kRelease,
    kOver
  };

  void begin_attempt(Instant now);
  void begin(Instant now, Step step);
  void ask(Instant now);
  void search();
  bool is_by_http() const { return step_ != Step::kSearch && protocol_ == Protocol::kUpnp; }
  ByteVector datagram() const;
  bool try_next_protocol(Instant now);
  void handle_pcp(Instant now, const PcpAnswer& answer);
  bool take_address(const Address& address);
  void granted(Instant now, std::uint32_t seconds);
  void failed(Instant now, std::string why);
  void give_up(Instant now);
  void rest(Instant now, Nanoseconds pause);
  void end();
  // mapper_upnp.cc has these.
  Request http_request() const;
  void handle_description(Instant now, const HttpAnswer& answer);
  void handle_upnp_address(Instant now, const HttpAnswer& answer);
  void handle_upnp_mapping(Instant now, const HttpAnswer& answer);
  void handle_upnp_owner(Instant now, const HttpAnswer& answer);

  // What one attempt has found. A restarted router may be different, so none of it is kept.
  struct Attempt {
    std::set<Protocol> offers;
    std::set<Protocol> tried;
    std::string refusal;
    Url description;
    std::vector<Service> services;  // the first one is in use
    int conflicts = 0;
    bool is_granted = false;
  };

  Options options_;
  Status status_;
  Attempt attempt_;
  Step step_ = Step::kRest;
  int sends_ = 0;  // in this step
  Protocol protocol_ = Protocol::kPcp;
  Wish wish_;
  Address external_;
  std::optional<Instant> due_;
  Instant rests_since_;
  Nanoseconds pause_ = kPauseMin;
  std::deque<Request> requests_;  // of the last ask()
};

}  // namespace ginnel::portmap
