// The overview at the top of the page: a one-line network summary and the health problems.
import { byId, h, patch } from "./dom.js";
import { chart, stat, ratePair } from "./components.js";
import { pluralize, duration } from "./format.js";
import { findCauses } from "./problems.js";

const REMOTE_CAUSES_MAX = 5; // the node table has the rest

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

function stats({ self, hubs, master }, ownCount, remoteCount) {
  const [title, problems] = self.role === "hub" ? ["Network health", ownCount + remoteCount] : ["Health of this node", ownCount];
  return h("dl", { class: "stats" },
    stat(title, problems ? pluralize(problems, "problem") : "no problems"),
    stat("Hubs", `${hubs.filter((hub) => hub.state === "online").length} of ${hubs.length}`),
    stat("Master", master?.name ?? "none"),
    stat("Address", self.addresses[0]),
    stat("Uptime", duration(self.uptime)),
    stat("Version", self.version));
}

function reporters({ nodes, count }) {
  return nodes.join(", ") + (count > nodes.length ? ` and ${count - nodes.length} more` : "");
}

function note(cause) {
  const { subject, reports, count, isOwn } = cause;
  const severity = reports.some((report) => report.severity === "error") ? "error" : "warning";
  return h("div", { class: `note ${severity}` },
    subject && h("p", {}, h("b", {}, subject)),
    reports.flatMap(({ node, code, text, fix }) => [
      h("p", {}, node && `${node}: `, text, " ", h("code", {}, code)),
      fix && h("p", { class: "fix" }, fix)]),
    (count > 1 || (subject && !isOwn)) && h("p", { class: "muted" }, `Reported by ${reporters(cause)}`));
}

export function renderOverview({ status, self, peers, problems, unhealthyCount, histories }) {
  const { own, remote } = findCauses(status, problems.groups);
  const remoteCount = remote.length + problems.omitted;
  const more = remoteCount - Math.min(remote.length, REMOTE_CAUSES_MAX);
  const parts = headlineParts(peers, status);
  if (unhealthyCount) parts.push(["slow", `${unhealthyCount} unhealthy`]);
  const headline = parts.map(([color, text], i) => [i > 0 && ", ", h("span", { class: color }, text)]);
  document.title = `${self.name}: ${parts.map(([, text]) => text).join(", ")} · Ginnel`;
  patch(byId("node-name"), h("b", {}, self.name), ` in ${status.network}`);
  patch(byId("overview"), h("div", {}, h("h1", {}, headline), stats(status, own.length, remoteCount)),
    traffic(peers, histories, status.omitted));
  patch(byId("health"), [...own, ...remote.slice(0, REMOTE_CAUSES_MAX)].map(note),
    more > 0 && h("p", { class: "muted" }, `${more} more; search for “unhealthy” to list the nodes`));
}
