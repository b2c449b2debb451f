#include "daemon/stock_peers.h"

#include "io/clock.h"
#include "runtime/config/edit.h"
#include "runtime/config_file.h"

namespace ginnel::runtime {
namespace {

Error not_editable(const std::filesystem::path& path, std::string hint) {
  return {Errc::kUsage, path.string() + " has problems, or only a person can edit it",
          std::move(hint)};
}

}  // namespace

Result<void, Error> let_stock_peer_in(Engine& engine, const config::WireguardPeer& peer) {
  node::StockPeer stock;
  stock.name = peer.name;
  stock.key = peer.public_key;
  stock.allowed = peer.allowed_ips;
  stock.is_guest = peer.is_guest;
  stock.tags = peer.tags;
  if (auto checked = engine.node().stock_peers().check(stock); !checked) return checked;
  // Uses the present file, because somebody may have edited it since the start.
  const auto& path = engine.prepared().config.path;
  const auto text = read_config_text(path);
  if (!text) return Fail(text.error());
  const auto edited = config::add_wireguard_peer(*text, peer);
  if (!edited) {
    return Fail(not_editable(path, "ginnel config check; add the [[wireguard.peer]] by hand"));
  }
  if (auto written = write_config_text(path, *edited); !written) return written;
  auto added = engine.node().stock_peers().add(io::now(), std::move(stock));
  if (added) {
    engine.note_let_in(*edited);
    engine.node().routes().review_soon(io::now());
  } else {
    (void)write_config_text(path, *text);
  }
  return added;
}

Result<bool, Error> shut_stock_peer_out(Engine& engine, const std::string& name) {
  if (!engine.node().stock_peers().has(name)) return false;
  const auto& path = engine.prepared().config.path;
  const auto text = read_config_text(path);
  if (!text) return Fail(text.error());
  const auto edited = config::remove_wireguard_peer(*text, name);
  if (!edited) {
    return Fail(not_editable(
        path, "ginnel config check; take the [[wireguard.peer]] out by hand and restart"));
  }
  if (auto written = write_config_text(path, *edited); !written) return Fail(written.error());
  engine.node().stock_peers().remove(name);
  engine.note_shut_out(name);
  engine.node().routes().review_soon(io::now());
  return true;
}

}  // namespace ginnel::runtime
