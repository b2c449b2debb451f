// The overview at the top of the page: a one-line network summary and the health problems.
import { byId, h, patch } from "./dom.js";
import { chart, stat, ratePair } from "./components.js";
import { pluralize, duration } from "./format.js";

const REMOTE_PROBLEMS_MAX = 5; // the node table has the rest

// [class, text] for each part of "14 peers reachable, 2 relayed, 1 offline". Machines are often
// switched off, so red is reserved for problems that the health section explains.
function headlineParts(peers, health) {
  if (!peers.length) return [["unknown", "No peers yet"]];
  const [online, unresponsive, connecting, down] = ["online", "unresponsive", "connecting", "down"].map(
    (state) => peers.filter((peer) => peer.state === state));
  const relayed = online.filter((peer) => peer.relayed);
  return [
    [online.length || !health.length ? "plain" : "bad", `${pluralize(online.length, "peer")} reachable`],
    relayed.length && ["slow", `${relayed.length} relayed`],
    connecting.length && ["slow", `${connecting.length} connecting`],
    unresponsive.length && ["slow", `${unresponsive.length} unresponsive`],
    down.length && ["unknown", `${down.length} offline`],
  ].filter(Boolean);
}

function traffic(peers) {
  const sum = (items, value) => items.reduce((total, item) => total + value(item), 0);
  const histories = peers.map((peer) => peer.history).filter((history) => history?.rx);
  const series = (direction) =>
    histories[0]?.[direction].map((_, i) => sum(histories, (history) => history[direction][i]));
  return h("div", { class: "traffic" },
    h("p", {}, ratePair(sum(peers, (peer) => peer.rx_rate), sum(peers, (peer) => peer.tx_rate))),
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

export function renderOverview({ status, self, peers, unhealthy }) {
  const remote = unhealthy.flatMap(({ name, health }) => health.map((entry) => ({ ...entry, text: `${name}: ${entry.text}` })))
    .sort((a, b) => (b.severity === "error") - (a.severity === "error"));
  const parts = headlineParts(peers, status.health);
  if (unhealthy.length) parts.push(["slow", `${unhealthy.length} unhealthy`]);
  const headline = parts.map(([color, text], i) => [i > 0 && ", ", h("span", { class: color }, text)]);
  document.title = `${self.name}: ${parts.map(([, text]) => text).join(", ")} · Ginnel`;
  patch(byId("node-name"), h("b", {}, self.name), ` in ${status.network}`);
  patch(byId("overview"), h("div", {}, h("h1", {}, headline), stats(status, status.health.length + remote.length)), traffic(peers));
  patch(byId("health"), [...status.health, ...remote.slice(0, REMOTE_PROBLEMS_MAX)].map(problem),
    remote.length > REMOTE_PROBLEMS_MAX && h("p", { class: "muted" }, `and ${remote.length - REMOTE_PROBLEMS_MAX} more`));
}
