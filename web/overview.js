// The overview at the top of the page: a one-line network summary and the health problems.
import { byId, h, patch } from "./dom.js";
import { chart, stat, ratePair } from "./components.js";
import { pluralize, duration } from "./format.js";

const REMOTE_PROBLEMS_MAX = 5; // the node table has the rest

// [class, text] for each part of "14 peers reachable, 2 relayed, 1 offline". Machines are often
// switched off, so red is reserved for problems that the health section explains.
function headlineParts(peers, { health, omitted }) {
  if (!peers.length) return [["unknown", "No peers yet"]];
  const [online, unresponsive, connecting, down] = ["online", "unresponsive", "connecting", "down"].map(
    (state) => peers.filter((peer) => peer.state === state).length + (omitted?.states[state] ?? 0));
  const relayed = peers.filter((peer) => peer.state === "online" && peer.relayed).length + (omitted?.relayed ?? 0);
  return [
    [online || !health.length ? "plain" : "bad", `${pluralize(online, "peer")} reachable`],
    relayed && ["slow", `${relayed} relayed`],
    connecting && ["slow", `${connecting} connecting`],
    unresponsive && ["slow", `${unresponsive} unresponsive`],
    down && ["unknown", `${down} offline`],
  ].filter(Boolean);
}

function traffic(peers, histories, omitted) {
  const sum = (items, value) => items.reduce((total, item) => total + value(item), 0);
  const rate = (key) => sum([...peers, omitted], (peer) => peer?.[key] ?? 0);
  const series = (direction) =>
    histories[0]?.[direction].map((_, i) => sum(histories, (history) => history[direction][i]));
  return h("div", { class: "traffic" },
    h("p", {}, ratePair(rate("rx_rate"), rate("tx_rate"))),
    chart({ rx: series("rx"), tx: series("tx") }),
    h("p", { class: "axis" }, h("span", {}, "5 min ago"), h("span", {}, "now")));
}

function stats({ self, hubs, master }, problems) {
  return h("dl", { class: "stats" },
    stat(self.role === "hub" ? "Network health" : "Health of this node", problems ? pluralize(problems, "problem") : "no problems"),
    stat("Hubs", `${hubs.filter((hub) => hub.state === "online").length} of ${hubs.length}`),
    stat("Master", master?.name ?? "none"),
    stat("Address", self.addresses[0]),
    stat("Uptime", duration(self.uptime)),
    stat("Version", self.version));
}

const problem = ({ severity, code, text, fix }) =>
  h("div", { class: `note ${severity}` }, h("p", {}, text, " ", h("code", {}, code)),
    fix && h("p", { class: "fix" }, fix));

export function renderOverview({ status, self, peers, unhealthy, unhealthyCount, histories }) {
  const remote = unhealthy.flatMap(({ name, health }) => health.map((entry) => ({ ...entry, text: `${name}: ${entry.text}` })))
    .sort((a, b) => (b.severity === "error") - (a.severity === "error"));
  const parts = headlineParts(peers, status);
  if (unhealthyCount) parts.push(["slow", `${unhealthyCount} unhealthy`]);
  const problems = remote.length + unhealthyCount - unhealthy.length; // at least one per node that is not listed
  const more = problems - Math.min(remote.length, REMOTE_PROBLEMS_MAX);
  const headline = parts.map(([color, text], i) => [i > 0 && ", ", h("span", { class: color }, text)]);
  document.title = `${self.name}: ${parts.map(([, text]) => text).join(", ")} · Ginnel`;
  patch(byId("node-name"), h("b", {}, self.name), ` in ${status.network}`);
  patch(byId("overview"), h("div", {}, h("h1", {}, headline), stats(status, status.health.length + problems)),
    traffic(peers, histories, status.omitted));
  patch(byId("health"), [...status.health, ...remote.slice(0, REMOTE_PROBLEMS_MAX)].map(problem),
    more > 0 && h("p", { class: "muted" }, `${more} more; search for “unhealthy” to list the nodes`));
}
