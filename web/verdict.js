// The top of the page: how the network is in one sentence, and what is wrong with this node.
import { byId, h, patch } from "./dom.js";
import { chart, fact, ratePair } from "./parts.js";
import { counted, duration } from "./words.js";

// [class, text] for each part of "14 peers reachable, 2 relayed, 1 down for 2 h".
function clauses(peers) {
  if (!peers.length) return [["unknown", "No peers yet"]];
  const [online, silent, connecting, down] = ["online", "silent", "connecting", "down"].map(
    (state) => peers.filter((peer) => peer.state === state));
  const relayed = online.filter((peer) => peer.relayed);
  const latest = Math.min(...down.map((peer) => peer.age ?? Infinity));
  const since = latest >= 60 && latest < Infinity ? ` for ${duration(latest)}${down.length > 1 ? " or more" : ""}` : "";
  return [
    [online.length ? "plain" : "bad", `${counted(online.length, "peer")} reachable`],
    relayed.length && ["slow", `${relayed.length} relayed`],
    connecting.length && ["slow", `${connecting.length} connecting`],
    silent.length && ["bad", `${silent.length} silent`],
    down.length && ["bad", `${down.length} down${since}`],
  ].filter(Boolean);
}

function traffic(peers) {
  const sum = (rows, value) => rows.reduce((total, row) => total + value(row), 0);
  const busy = peers.map((peer) => peer.history).filter((history) => history?.rx);
  const steps = (way) => busy[0]?.[way].map((_, i) => sum(busy, (history) => history[way][i]));
  return h("div", { class: "traffic" },
    h("p", {}, ratePair(sum(peers, (peer) => peer.rx_rate), sum(peers, (peer) => peer.tx_rate))),
    chart({ rx: steps("rx"), tx: steps("tx") }),
    h("p", { class: "axis" }, h("span", {}, "5 min ago"), h("span", {}, "now")));
}

function facts({ self, hubs, master, health }) {
  return h("dl", { class: "facts" },
    fact("Health", health.length ? counted(health.length, "problem") : "no problems"),
    fact("Hubs", `${hubs.filter((hub) => hub.state === "online").length} of ${hubs.length}`),
    fact("Master", master?.name ?? "none"),
    fact("Address", self.addresses[0]),
    fact("Running", duration(self.uptime)),
    fact("Version", self.version));
}

const problem = ({ severity, code, text, fix }) =>
  h("div", { class: `note ${severity}` }, h("p", {}, text, " ", h("code", {}, code)),
    fix && h("p", { class: "fix" }, fix));

export function showVerdict({ status, self, peers }) {
  const parts = clauses(peers);
  const sentence = parts.map(([tone, text], i) => [i > 0 && ", ", h("span", { class: tone }, text)]);
  document.title = `${self.name}: ${parts.map(([, text]) => text).join(", ")} · Ginnel`;
  patch(byId("who"), h("b", {}, self.name), ` in ${status.network}`);
  patch(byId("verdict"), h("div", {}, h("h1", {}, sentence), facts(status)), traffic(peers));
  patch(byId("health"), status.health.map(problem));
}
