// The peer details panel. It shows the same data as `ginnel why` and polls for updates while open.
import { byId, h, patch } from "./dom.js";
import { chart, stat, ratePair, stateBadge } from "./components.js";
import { DASH, bytesText, duration, pathText, percent, qualityText, reasonText, rttText } from "./format.js";

const POLL_INTERVAL_MS = 2000;

function summary({ state, role, age, path }, diagnosis) {
  const lastSeen = age ? ` Last seen ${duration(age)} ago.` : "";
  const reporter = diagnosis?.away?.reported_by;
  if (state === "unresponsive") return "The peer is not responding, but no hub has reported it offline yet.";
  if (state === "down") return `The peer is offline${reporter ? ` (reported by ${reporter})` : ""}.${lastSeen}`;
  if (role === "wg-client") return `This WireGuard client connects through ${path.via ?? "this node"}.`;
  if (path.kind === "none") return "No path yet. One is established when the first packet is sent.";
  if (path.via) return `Traffic is relayed by ${path.via}${path.reason ? `: ${reasonText(path.reason)}` : ""}.`;
  return `Traffic is sent directly to ${path.endpoint}.`;
}

const stats = (peer) => h("dl", { class: "stats" },
  stat("Path", pathText(peer.path)),
  stat("RTT", rttText(peer.rtt)),
  stat("Loss", percent(peer.loss)),
  stat("Link repair", peer.repair.mode === "on" ? `${peer.repair.repaired} packets recovered` : "off"),
  stat("MTU", peer.path.mtu ?? DASH),
  stat("Received", bytesText(peer.rx_bytes)),
  stat("Sent", bytesText(peer.tx_bytes)),
  stat("Addresses", peer.addresses.join(", ")),
  peer.id && stat("Id", peer.id));

const attempt = ({ kind, local, remote, result, reason }) => h("li", {},
  h("b", {}, kind),
  h("p", {}, local && `${local} → `, remote, reason !== "R_OK" && h("small", {}, reasonText(reason))),
  stateBadge(result));

function suggestions({ attempts = [], error }, { path, state }) {
  if (error) return h("p", { class: "note error" }, error.text);
  if (state === "online" && !path.reason) return null; // the path is already direct
  const fixes = [...new Set(attempts.map(({ fix }) => fix).filter(Boolean))];
  return fixes.map((fix) => h("p", { class: "note fair fix" }, fix));
}

const aclDenials = ({ refused = [] }) => refused.map(({ at, text }) =>
  h("p", { class: "note warning" }, text, h("small", {}, `denied at ${new Date(at).toLocaleTimeString()}`)));

const problems = ({ health }) => health?.map(({ severity, text, code }) =>
  h("p", { class: `note ${severity}` }, text, " ", h("code", {}, code)));

const dropList = ({ drops = [] }) => drops.length > 0 && [
  h("h3", {}, "Packets that this node dropped, for all peers"),
  h("ul", { class: "list" }, drops.map(({ packets, text, at }) =>
    h("li", {}, h("b", {}, packets), h("p", {}, text, h("small", {}, `last at ${new Date(at).toLocaleString()}`))))),
];

const attemptList = ({ attempts = [] }) =>
  attempts.length > 0 && [h("h3", {}, "Path attempts"), h("ul", { class: "list" }, attempts.map(attempt))];

const ageNote = ({ age }) => (age >= 5 ? `, measured ${duration(age)} ago` : "");

const comparedPath = (path) => h("li", {},
  h("b", {}, path.via ? `via ${path.via}` : "direct"),
  h("p", {}, qualityText(path),
    h("small", {}, `cost ${rttText(path.cost)}${path.carries_less ? ", lower throughput" : ""}${ageNote(path)}`)),
  path.selected && stateBadge("selected"));

const comparisonList = ({ comparison = [] }) => comparison.length > 1 &&
  [h("h3", {}, "Path comparison"), h("ul", { class: "list comparison" }, comparison.map(comparedPath))];

export function peerDetailsView() {
  const dialog = byId("peer-details");
  let peers = [];
  let peer, diagnosis, timer;

  function draw() {
    patch(dialog, h("div", {},
      h("header", {}, h("h2", { id: "peer-name" }, peer.name), stateBadge(peer.state),
        h("button", { class: "pill", onclick: () => dialog.close() }, "Close")),
      h("p", { class: "summary" }, summary(peer, diagnosis)),
      diagnosis && [problems(diagnosis), suggestions(diagnosis, peer), aclDenials(diagnosis)],
      h("div", { class: "traffic" }, h("p", {}, ratePair(peer.rx_rate, peer.tx_rate)), chart(peer.history)),
      stats(peer),
      diagnosis && comparisonList(diagnosis),
      diagnosis && [attemptList(diagnosis), dropList(diagnosis)]));
  }

  async function poll() {
    const { id } = peer;
    if (!dialog.open || !id) return;
    const result = document.hidden ? diagnosis : await fetch(`v1/why/${id}`).then((response) => response.json())
      .catch(() => ({ error: { text: "The node is not responding." } }));
    if (id !== peer.id) return;
    diagnosis = result;
    draw();
    clearTimeout(timer);
    timer = setTimeout(poll, POLL_INTERVAL_MS);
  }

  // Only a click on the backdrop has the dialog itself as its target.
  dialog.addEventListener("click", ({ target }) => target === dialog && dialog.close());

  return {
    open(key) {
      const selected = peers.find((candidate) => candidate.key === key);
      if (!selected) return;
      [peer, diagnosis] = [selected, null];
      draw();
      dialog.showModal();
      poll();
    },
    render(network) {
      peers = network.detailed;
      if (!dialog.open) return;
      peer = peers.find((candidate) => candidate.key === peer.key) ?? { ...peer, state: "down" };
      draw();
    },
  };
}
