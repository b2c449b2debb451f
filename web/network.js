// Joins the node's documents into the one network that all views show.

export const byName = new Intl.Collator("en", { numeric: true }).compare;
export const pairKey = (a, b) => (a.key < b.key ? `${a.key} ${b.key}` : `${b.key} ${a.key}`);
export const isRelay = (kind) => kind.startsWith("relay");
// Every node has links to all hubs, and idle ones for gossip. They do not show who works with whom.
export const isRoutine = ({ from, to, rtt }) =>
  to.role !== "stock" && (rtt == null || (from.role === "hub") !== (to.role === "hub"));

// The class that gives a link its colour. index.html has the same limits in its legend.
export function grade({ rtt, loss }) {
  if (rtt >= 0.3 || loss >= 0.05) return "bad";
  if (rtt >= 0.1 || loss >= 0.01) return "slow";
  if (rtt == null) return "unknown";
  return rtt >= 0.02 ? "fair" : "fast";
}

function peerOf(row, { silent, rates, clockAhead }) {
  const key = row.id ?? row.name;
  return {
    ...row,
    key,
    role: !row.id ? "stock" : row.id.startsWith("S") ? "hub" : "peer",
    state: row.state === "online" && silent?.peers.includes(key) ? "silent" : row.state,
    // Repair counts every packet, other paths only pings.
    loss: row.repair.mode === "on" ? row.repair.loss : row.loss,
    // An idle pair has not looked for a direct path, and a stock client cannot.
    relayed: Boolean(row.id) && isRelay(row.path.kind) && row.path.reason !== "R_IDLE",
    age: row.last_seen && (Date.now() + clockAhead - Date.parse(row.last_seen)) / 1000,
    history: rates?.peers[key],
  };
}

// Our own links come from `status`, which is fresher than what the hub was told.
function linksOf(self, nodes, reported) {
  const byKey = new Map(nodes.map((node) => [node.key, node]));
  const links = new Map();
  const add = (from, to, kind, { rtt, loss }) => {
    if (from?.state !== "online" || to?.state !== "online" || kind === "none" || from === to) return;
    const key = pairKey(from, to);
    links.set(key, { key, from, to, kind, rtt, loss });
  };
  for (const link of reported) {
    if (link.from === self.key || link.to === self.key) continue;
    add(byKey.get(link.from), byKey.get(link.to), link.path, link);
  }
  for (const peer of nodes.filter((node) => node !== self)) {
    const gateway = peer.role === "stock" && peer.path.via;
    if (gateway) add(nodes.find((node) => node.name === gateway), peer, "direct", {});
    else add(self, peer, peer.path.kind, peer);
  }
  return links;
}

export function networkOf(state, filter) {
  const { status, map } = state;
  const words = filter.toLowerCase().split(/\s+/).filter(Boolean);
  const matches = (...texts) =>
    !words.length || words.some((word) => texts.join(" ").toLowerCase().includes(word));
  const order = (a, b) => (b.role === "hub") - (a.role === "hub") || byName(a.name, b.name);
  const self = { ...status.self, key: status.self.id, state: "online" };
  const peers = status.peers.map((row) => peerOf(row, state)).sort(order);
  const isFound = (peer) => matches(peer.name, ...peer.addresses, peer.state, peer.path.kind);
  const nodes = [self, ...peers.filter((peer) => peer.role === "hub" || isFound(peer))];
  const links = linksOf(self, nodes, map?.links ?? []);
  return { status, self, peers, found: peers.filter(isFound), nodes, links, matches };
}
