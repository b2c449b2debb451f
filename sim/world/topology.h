// The network topology: a tree of zones rooted at the internet. Each LAN connects to its parent
// zone through a box (NAT, firewall or router).
//
//   Topology net(rng);
//   const BoxId box = net.add_lan(nat_config, {.outside = {public_address}});
//   net.attach_machine(net.box(box).inside, machine, {Address::v4(192, 168, 1, 2)});
//
//   machine --up/down-- LAN --- box --up/down-- internet --up/down-- box --- LAN ---- machine
//                    (switch)  (TTL -1)     (router, TTL -1)       (TTL -1)
//
// pair_link() adds a link between two attachments of a zone, for example to model distance. Objects
// are ordered by ID, never by pointer, for determinism.
#pragma once
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <unordered_map>
#include <vector>

#include "sim/world/ids.h"
#include "sim/world/link.h"
#include "sim/world/nat/nat_box.h"

namespace ginnel::sim {

struct Attachment {
  ZoneId zone;
  std::optional<MachineId> machine;  // owner; exactly one of `machine` and `box` is set
  std::optional<BoxId> box;
  std::vector<Address> addresses;
  Link up;    // egress
  Link down;  // ingress
  bool connected = true;
};

struct Zone {
  std::optional<BoxId> gateway;  // nullopt for the internet
  // An unordered map is deterministic here, because it is never iterated.
  std::unordered_map<Address, AttachmentId> routes;
};

struct Box {
  NatBox nat;
  ZoneId inside;
  AttachmentId outside;
};

struct LanOptions {
  ZoneId parent;                 // the internet is zone 0
  std::vector<Address> outside;  // the first IPv4 address is used for NAT
  LinkPair wan;
};

class Topology {
 public:
  explicit Topology(Rng rng);
  Topology(const Topology&) = delete;
  Topology& operator=(const Topology&) = delete;

  static constexpr ZoneId kInternet{0};
  static constexpr std::size_t kCutsMax = 256;

  BoxId add_lan(const NatConfig& nat, const LanOptions& options);
  AttachmentId attach_machine(ZoneId zone, MachineId machine, std::vector<Address> addresses,
                              const LinkPair& links = {});
  // Permanently disconnects an interface and removes its routes.
  void detach(AttachmentId attachment);
  // Changes a NAT's external address, dropping its mappings and the old route.
  void set_outside(BoxId box, const Address& address);

  // Returns the extra link between two attachments of one zone, creating an ideal one on first use.
  Link& pair_link(AttachmentId from, AttachmentId to);
  Link* find_pair_link(AttachmentId from, AttachmentId to);
  // Blocks traffic in one direction; a full partition takes two calls. At kCutsMax, evicts the
  // block that expires first.
  void block(Instant now, std::span<const AttachmentId> from, std::span<const AttachmentId> to,
             Instant until = kForever);
  bool is_blocked(Instant now, AttachmentId from, AttachmentId to) const;
  // Removes all blocks and link impairments.
  void heal();

  // Returns the internet-facing attachment upstream of this one.
  AttachmentId wan_of(AttachmentId attachment) const;
  // Returns the ancestors of `a` and `b` in their lowest common zone.
  std::pair<AttachmentId, AttachmentId> common_zone_attachments(AttachmentId a,
                                                                AttachmentId b) const;

  std::size_t attachments() const { return attachments_.size(); }
  std::size_t boxes() const { return boxes_.size(); }
  Attachment& attachment(AttachmentId id) { return attachments_[id.value()]; }
  const Attachment& attachment(AttachmentId id) const { return attachments_[id.value()]; }
  Zone& zone(ZoneId id) { return zones_[id.value()]; }
  const Zone& zone(ZoneId id) const { return zones_[id.value()]; }
  Box& box(BoxId id) { return boxes_[id.value()]; }
  const Box& box(BoxId id) const { return boxes_[id.value()]; }

 private:
  // A traffic block created by block(). Its bit sets are indexed by attachment ID, so attachments
  // added later are unaffected.
  struct Cut {
    Instant until;
    std::vector<bool> from;
    std::vector<bool> to;
  };

  AttachmentId add(Attachment attachment);
  // All attachments on the path up to the internet, beginning with this one.
  std::vector<AttachmentId> path_to_internet(AttachmentId attachment) const;
  // Adds or removes routes to `address`. Global addresses propagate upward until a NAT is reached.
  void set_routes(AttachmentId attachment, const Address& address, bool add);

  Rng rng_;
  std::deque<Attachment> attachments_;
  std::vector<Zone> zones_;
  std::deque<Box> boxes_;
  std::map<std::pair<AttachmentId, AttachmentId>, Link> pair_link_;
  std::vector<Cut> cuts_;  // may include expired ones
  Instant cuts_end_{};     // latest expiry
};

}  // namespace ginnel::sim
