// A UDP NAT or firewall. Rewrites a packet's endpoints or returns the reason for dropping it.
//
//   NatBox box({.mapping = Mapping::kAddressAndPortDependent}, outside_address, rng);
//   Flow flow{.source = inside, .target = remote};
//   box.outbound(now, flow);   // on kForward, flow.source is the external endpoint
//
// Entries expire lazily on lookup and are swept whenever the table doubles.
#pragma once
#include <map>
#include <optional>
#include <vector>

#include "base/address.h"
#include "base/rng.h"
#include "sim/world/nat/nat_config.h"

namespace ginnel::sim {

struct Flow {
  Endpoint source;
  Endpoint target;
};

enum class NatVerdict : std::uint8_t {
  kForward,    // forward with the rewritten flow
  kHairpin,    // both endpoints rewritten: back to the inside
  kNoMapping,  // this verdict and all below drop the packet
  kFiltered,
  kBlocked,
  kNoHairpin,
  kFull,   // out of ports or entries, or a rejected port conflict
  kLocal,  // consumed by the NAT itself (Unsolicited::kAccept)
};

class NatBox {
 public:
  NatBox(const NatConfig& config, const Address& outside, Rng rng);

  NatVerdict outbound(Instant now, Flow& flow);
  NatVerdict inbound(Instant now, Flow& flow);

  // Forwards an external port permanently, in both directions.
  void forward(std::uint16_t port, const Endpoint& inside) { forwarded_[port] = inside; }
  // Drops all mappings, as on a reboot.
  void flush();
  // Changes the external address and drops all mappings.
  void set_outside(const Address& outside);

  const Address& outside() const { return outside_; }
  const NatConfig& config() const { return config_; }
  // Returns true if this address family is translated.
  bool translates(const Address& address) const;
  // Table size, including expired entries.
  std::size_t entries() const { return by_outside_.size(); }

  static constexpr std::size_t kEntriesMax = 65'536;
  static constexpr std::uint16_t kSequentialFirst = 30'000;
  static constexpr std::uint16_t kSequentialPorts = 4096;

 private:
  // Two endpoints as numbers, for fast ordered lookup.
  struct Key {
    std::array<std::uint64_t, 5> words{};
    friend auto operator<=>(const Key&, const Key&) = default;
  };
  struct Entry {
    Endpoint inside;  // unspecified for the NAT's own entries (kAccept)
    Endpoint outside;
    Key inside_key;  // key in outside_of_
    Instant created_at;
    Instant refreshed_at;
    bool seen_reply = false;
  };
  using Entries = std::map<Key, Entry>;

  static Key key_of(const Endpoint& a, const Endpoint& b);
  bool is_transparent(const Address& inside) const;
  Filtering filtering(const Address& address) const;
  Key inside_key(const Endpoint& inside, const Endpoint& remote) const;
  Key outside_key(const Endpoint& outside, const Endpoint& remote) const;
  Key permission_key(const Entry& entry, const Endpoint& remote) const;
  bool is_alive(const Entry& entry, Instant now) const;
  bool is_recent(const Entry& entry, Instant since, Instant now) const;

  // Finds or creates the entry for an outbound packet. Returns null if the table is full.
  Entry* mapping(Instant now, const Flow& flow);
  Entry* find(Entries::iterator it, Instant now);
  Entry* find_outside(Instant now, const Endpoint& outside, const Endpoint& remote);
  Entry* create_mapping(Instant now, const Flow& flow);
  void erase(Entries::iterator it);
  void sweep(Instant now);
  bool is_permitted(Instant now, const Entry& entry, const Endpoint& remote) const;

  std::optional<std::uint16_t> choose_port(Instant now, const Flow& flow);
  std::optional<std::uint16_t> resolve_conflict(Instant now, const Flow& flow);
  std::optional<std::uint16_t> random_port(Instant now, const Endpoint& remote);
  std::optional<std::uint16_t> next_port(Instant now, const Endpoint& remote);
  bool is_free(Instant now, std::uint16_t port, const Endpoint& remote);

  NatConfig config_;
  Address outside_;
  Rng rng_;
  std::map<std::uint16_t, Endpoint> forwarded_;
  Entries by_outside_;
  std::map<Key, Key> outside_of_;       // inside key -> key in by_outside_
  std::map<Key, Instant> permissions_;  // (external endpoint, remote) -> last sent
  std::uint16_t sequential_ = 0;        // offset of the next sequential port
  std::size_t sweep_at_ = 1024;         // size that triggers the next sweep
};

}  // namespace ginnel::sim
