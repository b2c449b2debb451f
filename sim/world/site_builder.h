// Builds sites behind the NAT presets and assigns addresses sequentially.
//
//   SiteBuilder sites(world);
//   const Site home = sites.add_site(NatKind::kCgnatpair);
//   sites.attach(alice, home);
//   sites.attach(bob, home, {.home = 1});   // another home behind the same CGNAT
//   sites.attach(hub, sites.add_site(NatKind::kOpen), {.addresses = 2});
//
// Public IPv4 addresses come from 203.0.113.2-250, then 198.18.0.0/16. Every LAN deliberately uses
// 192.168.1.0/24, so private addresses collide. CGNAT uses 100.64.0.0/10, and IPv6 uses
// 2001:db8:SITE::HOST.
#pragma once
#include <vector>

#include "sim/world/nat/nat_config.h"
#include "sim/world/world.h"

namespace ginnel::sim {

struct SiteOptions {
  LinkPair wan;           // internet link of the NAT, or of each machine at an open site
  LinkPair home_wan;      // home router to CGNAT
  LinkPair lan;           // machine to home router
  bool v6 = false;        // dual stack
  std::size_t homes = 2;  // kCgnatpair only
};

struct Site {
  NatKind kind = NatKind::kOpen;
  std::uint16_t number = 0;
  SiteOptions options;
  std::vector<BoxId> homes;  // empty for kOpen
  std::optional<BoxId> carrier;
};

struct Placement {
  std::size_t home = 0;       // index in Site::homes
  std::size_t addresses = 1;  // number of IPv4 addresses
};

class SiteBuilder {
 public:
  explicit SiteBuilder(World& world) : world_(world) {}

  Site add_site(NatKind kind, const SiteOptions& options = {});
  // Adds a site with a custom NAT.
  Site add_site(const NatConfig& home, const SiteOptions& options = {});
  AttachmentId attach(MachineId machine, const Site& site, const Placement& placement = {});
  Address next_public();

 private:
  BoxId add_box(const NatConfig& nat, const LanOptions& options);

  World& world_;
  std::uint32_t public_ = 0;  // public addresses allocated
  std::uint16_t sites_ = 0;
  std::vector<std::uint8_t> last_host_by_zone_;
  std::uint16_t v6_hosts_ = 0;
};

}  // namespace ginnel::sim
