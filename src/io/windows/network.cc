// The host's network, through the IP Helper API.
#include <algorithm>
#include <atomic>

#include "io/interface_counters.h"
#include "io/network_monitor.h"
#include "io/network_reader.h"
#include "io/sockets/native.h"
#include "io/system_error.h"
#include "io/wakeup.h"

namespace ginnel::io {
namespace {

using TableOwner = std::unique_ptr<void, decltype(&::FreeMibTable)>;

Error table_error(DWORD status, const char* operation) {
  return system_error(errno_from_native(static_cast<int>(status)), Errc::kInternal, operation);
}

Address address_of(const SOCKADDR_INET& name) {
  return name.si_family == AF_INET ? to_address(name.Ipv4.sin_addr)
                                   : to_address(name.Ipv6.sin6_addr);
}

// Converts a prefix length to the 128-bit form. Windows reports an unknown one as 255.
std::uint8_t mapped_length(const SOCKADDR_INET& name, int bits) {
  return static_cast<std::uint8_t>(
      std::min(bits + (name.si_family == AF_INET ? kV4Offset : 0), 128));
}

Interface to_interface(const IP_ADAPTER_ADDRESSES& adapter) {
  const bool is_up = adapter.OperStatus == IfOperStatusUp;
  const IFTYPE type = adapter.IfType;
  return {.index = InterfaceIndex(adapter.IfIndex != 0 ? adapter.IfIndex : adapter.Ipv6IfIndex),
          .name = to_utf8(adapter.FriendlyName),
          .mtu_bytes = std::min<std::uint32_t>(adapter.Mtu, 65'536),  // loopback has no limit
          .up = is_up,
          .running = is_up,
          .loopback = type == IF_TYPE_SOFTWARE_LOOPBACK,
          .point_to_point = type == IF_TYPE_PPP,
          .tunnel = type == IF_TYPE_TUNNEL || type == IF_TYPE_PROP_VIRTUAL,  // such as Wintun
          .broadcast = type == IF_TYPE_ETHERNET_CSMACD || type == IF_TYPE_IEEE80211,
          .lower_up = is_up};
}

// Windows lists routes for multicast and the limited broadcast on every interface.
bool is_group_address(const Address& address) {
  return address.is_v4() ? address.v4_value() >> 24 >= 224 : address.bytes[0] == 0xff;
}

class IpHelperReader final : public NetworkReader {
 public:
  Result<std::vector<Interface>, Error> interfaces() override {
    constexpr ULONG kFlags =
        GAA_FLAG_SKIP_ANYCAST | GAA_FLAG_SKIP_MULTICAST | GAA_FLAG_SKIP_DNS_SERVER;
    std::vector<IP_ADAPTER_ADDRESSES> buffer;
    ULONG size = 32 << 10;
    ULONG status = ERROR_BUFFER_OVERFLOW;
    for (int attempt = 0; attempt < 4 && status == ERROR_BUFFER_OVERFLOW; ++attempt) {
      buffer.resize(size / sizeof buffer[0] + 1);
      status = ::GetAdaptersAddresses(AF_UNSPEC, kFlags, nullptr, buffer.data(), &size);
    }
    if (status != NO_ERROR) return Fail(table_error(status, "list interfaces"));
    std::vector<Interface> out;
    for (const auto* adapter = buffer.data(); adapter; adapter = adapter->Next)
      out.push_back(to_interface(*adapter));
    return out;
  }

  Result<std::vector<InterfaceAddress>, Error> addresses() override {
    MIB_UNICASTIPADDRESS_TABLE* table = nullptr;
    if (const DWORD status = ::GetUnicastIpAddressTable(AF_UNSPEC, &table))
      return Fail(table_error(status, "list addresses"));
    const TableOwner owner(table, ::FreeMibTable);
    std::vector<InterfaceAddress> out;
    for (const auto& row : std::span(&table->Table[0], table->NumEntries)) {
      out.push_back({.index = InterfaceIndex(row.InterfaceIndex),
                     .address = address_of(row.Address),
                     .length = mapped_length(row.Address, row.OnLinkPrefixLength),
                     .temporary = row.Address.si_family == AF_INET6 &&
                                  row.SuffixOrigin == IpSuffixOriginRandom,
                     .usable = row.DadState == IpDadStatePreferred,
                     .dynamic = row.ValidLifetime != ULONG_MAX});
    }
    return out;
  }

  Result<std::vector<Route>, Error> routes() override {
    MIB_IPFORWARD_TABLE2* table = nullptr;
    if (const DWORD status = ::GetIpForwardTable2(AF_UNSPEC, &table))
      return Fail(table_error(status, "list routes"));
    const TableOwner owner(table, ::FreeMibTable);
    std::vector<Route> out;
    for (const auto& row : std::span(&table->Table[0], table->NumEntries)) {
      const auto& [target, bits] = row.DestinationPrefix;
      if (is_group_address(address_of(target))) continue;
      const Address gateway = address_of(row.NextHop);
      out.push_back({.target = Prefix::make(address_of(target), mapped_length(target, bits)),
                     .index = InterfaceIndex(row.InterfaceIndex),
                     .gateway = gateway.is_unspecified() ? Address() : gateway,
                     .metric = row.Metric,
                     .dynamic = row.Origin != NlroManual,
                     .protocol = kKernelProtocol});
    }
    return out;
  }

  // Connecting a UDP socket sends nothing. Windows sends through the interface that has the source
  // address (the strong host model of RFC 1122).
  std::optional<Route> look_up(const RouteQuery& query) override {
    const Endpoint discard{query.to, 9};
    const Fd probe = open_socket(socket_family(discard), SOCK_DGRAM);
    if (!probe || !connect_socket(probe.get(), discard)) return std::nullopt;
    const Address source = local_endpoint(probe.get()).address;
    const auto own = addresses();
    if (!own) return std::nullopt;
    const auto found = std::ranges::find(*own, source, &InterfaceAddress::address);
    if (found == own->end()) return std::nullopt;
    return Route{.target = Prefix::host(query.to), .index = found->index, .source = source};
  }

  bool can_select_uplinks() const override { return false; }
};

// A link that goes up or down also changes the state of its addresses.
class IpHelperMonitor final : public NetworkMonitor {
 public:
  // If a registration fails, changes are still found by the scan that follows the loss of a hub.
  explicit IpHelperMonitor(Wakeup wakeup) : wakeup_(std::move(wakeup)) {
    ::NotifyUnicastIpAddressChange(AF_UNSPEC, handle_change, this, FALSE, &addresses_);
    ::NotifyRouteChange2(AF_UNSPEC, handle_change, this, FALSE, &routes_);
  }
  ~IpHelperMonitor() override {
    for (const HANDLE registration : {addresses_, routes_}) {
      if (registration) ::CancelMibChangeNotify2(registration);  // waits for a running callback
    }
  }

  std::optional<NetworkChange> next() override {
    wakeup_.acknowledge();
    if (!has_changed_.exchange(false)) return std::nullopt;
    return MonitorOverflow{};
  }
  int fd() const override { return wakeup_.fd(); }

 private:
  template <class Row>
  static void WINAPI handle_change(void* context, Row, MIB_NOTIFICATION_TYPE) {
    auto& self = *static_cast<IpHelperMonitor*>(context);
    if (!self.has_changed_.exchange(true)) self.wakeup_.notify();
  }

  const Wakeup wakeup_;
  std::atomic<bool> has_changed_{false};
  HANDLE addresses_ = nullptr;
  HANDLE routes_ = nullptr;
};

}  // namespace

Result<std::unique_ptr<NetworkReader>, Error> NetworkReader::open() {
  return std::unique_ptr<NetworkReader>(new IpHelperReader);
}

// Only uplinks are counted, and none are listed here; see can_select_uplinks().
std::map<std::string, InterfaceCounters> read_interface_counters() { return {}; }

Result<std::unique_ptr<NetworkMonitor>, Error> NetworkMonitor::open() {
  auto wakeup = Wakeup::make();
  if (!wakeup) return Fail(wakeup.error());
  return std::unique_ptr<NetworkMonitor>(new IpHelperMonitor(*std::move(wakeup)));
}

}  // namespace ginnel::io
