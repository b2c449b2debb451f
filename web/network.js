// Merges the node's JSON documents into the network model that all views render.

export const byName = new Intl.Collator("en", { numeric: true }).compare;
export const pairKey = (a, b) => (a.key < b.key ? `${a.key} ${b.key}` : `${b.key} ${a.key}`);
export const isRelay = (kind) => kind.startsWith("relay");
// Every node has links to all hubs and idle links for gossip. Neither indicates application traffic.
export const isBackgroundLink = ({ from, to, rtt }) =>
  to.role !== "wg-client" && (rtt == null || (from.role === "hub") !== (to.role === "hub"));

// Returns the CSS class for a link's quality. Keep the thresholds in sync with the legend in
// index.html.
export function grade({ rtt, loss }) {
  if (rtt >= 0.3 || loss >= 0.05) return "bad";
  if (rtt >= 0.1 || loss >= 0.01) return "slow";
  if (rtt == null) return "unknown";
  return rtt >= 0.02 ? "fair" : "fast";
}

const secondsSince = (time, clockOffset) => (time ? (Date.now() + clockOffset - Date.parse(time)) / 1000 : null);

function buildPeer(entry, { silent, rates, clockOffset }) {
  const key = entry.id ?? entry.name;
  return {
    ...entry,
    key,
    role: !entry.id ? "wg-client" : entry.id.startsWith("S") ? "hub" : "peer",
    state: entry.state === "online" && silent?.peers.includes(key) ? "unresponsive" : entry.state,
    // Link repair measures loss on every packet; without it, loss is estimated from pings.
    loss: entry.repair.mode === "on" ? entry.repair.loss : entry.loss,
    // Exclude idle peers, which have not tried a direct path, and WireGuard clients, which cannot.
    relayed: Boolean(entry.id) && isRelay(entry.path.kind) && entry.path.reason !== "R_IDLE",
    age: secondsSince(entry.last_seen, clockOffset),
    history: rates?.peers[key],
  };
}

// Local links come from `status`, which is more recent than the link reports collected by the hub.
function buildLinks(self, nodes, reported) {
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
    const gateway = peer.role === "wg-client" && peer.path.via;
    if (gateway) add(nodes.find((node) => node.name === gateway), peer, "direct", {});
    else add(self, peer, peer.path.kind, peer);
  }
  return links;
}

function advertisedRoutes(name, { routes = [] }) {
  const advertised = routes.filter(({ via, state }) => via === name && state !== "waiting");
  return [...new Set(advertised.map(({ range }) => (range.endsWith("/0") ? "exit node" : range)))];
}

// Joins the nodes in `status` with the entries in `nodes`. On hubs and admin nodes, those
// include machines that `status` lacks. Elsewhere, they have only tags and expiry.
function buildMachines(known, { status, nodes, members, clockOffset }) {
  const gossip = new Map((members?.members ?? []).map((member) => [member.name, member]));
  const pairs = (tags = {}) => Object.entries(tags).map((pair) => pair.join("="));
  const isGone = ({ state, ephemeral, stopped }) => state === "revoked" || state === "left" || (ephemeral && stopped);
  const entries = new Map((nodes?.nodes ?? []).filter((entry) => !isGone(entry))
    .map((entry) => [entry.id ?? entry.name, entry]));
  const all = new Map(known.map((node) => [node.key, node]));
  for (const [key, { name, role, address }] of entries) {
    if (name && !all.has(key)) all.set(key, { key, name, role, addresses: address ? [address] : [], state: "down" });
  }
  return [...all.values()].map((node) => {
    const { state, tags, version, until, ephemeral, last_seen, health, owner } = entries.get(node.key) ?? {};
    // Only a hub knows the state of a node that is not among the peers.
    const offlineState = state && (state !== "online" || !node.path) ? state : "offline";
    return {
      ...node,
      state: node.state === "down" ? offlineState : node.state,
      age: secondsSince(last_seen, clockOffset) ?? node.age,
      reachable: Boolean(node.path) && node.state !== "down",
      health: node.health ?? health,
      tags: pairs(tags),
      memberTags: pairs(gossip.get(node.name)?.tags).filter((text) => text !== `role=${node.role}`),
      gossipState: gossip.get(node.name)?.state,
      owner,
      routes: advertisedRoutes(node.name, status),
      version: node.version ?? version,
      until,
      remaining: -secondsSince(until, clockOffset),
      ephemeral,
    };
  }).sort((a, b) => (b.reachable || b.state === "online") - (a.reachable || a.state === "online") || byName(a.name, b.name));
}

// The rows of `state.table`. Their peers are added to those in `status`, which are more recent.
function buildPage(self, listed, state) {
  const { nodes, peers: entries, omitted, offset, error } = state.table;
  const keys = new Set(nodes.map(({ id, name }) => id ?? name));
  const peers = [...new Map([...entries.map((entry) => buildPeer(entry, state)), ...listed]
    .map((peer) => [peer.key, peer])).values()];
  const known = [self, ...peers].filter(({ key }) => keys.has(key));
  const machines = buildMachines(known, { ...state, nodes: state.table, members: state.table });
  return { machines, peers, offset, error, total: nodes.length + (omitted?.count ?? 0), omitted };
}

export function buildNetwork(state, filter) {
  const { status, map } = state;
  const terms = filter.toLowerCase().split(/\s+/).filter(Boolean);
  const matches = (...texts) =>
    !terms.length || terms.some((term) => texts.join(" ").toLowerCase().includes(term));
  const compare = (a, b) => (b.role === "hub") - (a.role === "hub") || byName(a.name, b.name);
  const self = { ...status.self, key: status.self.id, state: "online", health: status.health };
  const peers = status.peers.map((entry) => buildPeer(entry, state)).sort(compare);
  const all = buildMachines([self, ...peers], state);
  const unhealthy = all.filter(({ key, health }) => key !== self.key && health?.length);
  const unhealthyCount = unhealthy.length + (state.nodes?.omitted?.unhealthy ?? 0);
  const problems = { groups: state.nodes?.problems ?? [], omitted: state.nodes?.omitted_problems ?? 0 };
  const page = state.table && buildPage(self, peers, state);
  const machines = page?.machines ?? all.filter((machine) => matches(machine.name, ...machine.addresses,
    machine.state, machine.path?.kind, ...machine.tags, ...machine.routes, machine.version,
    ...machine.memberTags, machine.owner, ...(machine.health ?? []).map(({ code, subject }) => `${code} ${subject} unhealthy`)));
  const matching = new Set(machines.map(({ key }) => key));
  const isShown = (peer) => peer.state !== "down" && (!terms.length || matching.has(peer.key));
  const detailed = page?.peers ?? peers;
  const nodes = [self, ...(terms.length ? detailed : peers).filter((peer) => peer.role === "hub" || isShown(peer))];
  const links = buildLinks(self, nodes, map?.links ?? []);
  const histories = Object.values(state.rates?.peers ?? {});
  return { status, self, peers, detailed, problems, unhealthyCount, machines, page, nodes, links, histories, matches };
}
