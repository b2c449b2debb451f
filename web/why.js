// The panel about one peer, with what `ginnel why` says. It asks again as long as it is open.
import { byId, h, patch } from "./dom.js";
import { chart, fact, ratePair, stateBadge } from "./parts.js";
import { DASH, bytesText, duration, pathText, percent, reasonText, rttText } from "./words.js";

const ASK_EVERY_MS = 2000;

function summary({ state, role, age, path }, why) {
  const seen = age ? ` It was last seen ${duration(age)} ago.` : "";
  if (state === "silent") return "It has stopped answering this node. No hub has given it up yet.";
  if (state === "down") return `It is away${why?.away?.said_by ? `, says ${why.away.said_by}` : ""}.${seen}`;
  if (role === "stock") return `This WireGuard client comes in through ${path.via ?? "this node"}.`;
  if (path.kind === "none") return "There is no path yet. The first packet to it makes one.";
  if (path.via) return `Packets go through ${path.via}${path.reason ? `: ${reasonText(path.reason)}` : ""}.`;
  return `Packets go straight to ${path.endpoint}.`;
}

const facts = (peer) => h("dl", { class: "facts" },
  fact("Path", pathText(peer.path)),
  fact("Round trip", rttText(peer.rtt)),
  fact("Loss", percent(peer.loss)),
  fact("Repair", peer.repair.mode === "on" ? `${peer.repair.repaired} packets saved` : "off"),
  fact("MTU", peer.path.mtu ?? DASH),
  fact("Received", bytesText(peer.rx_bytes)),
  fact("Sent", bytesText(peer.tx_bytes)),
  fact("Addresses", peer.addresses.join(", ")),
  peer.id && fact("Id", peer.id));

const attempt = ({ kind, local, remote, result, reason }) => h("li", {},
  h("b", {}, kind),
  h("p", {}, local && `${local} → `, remote, reason !== "R_OK" && h("small", {}, reasonText(reason))),
  stateBadge(result));

function advice({ attempts = [], error }, { path, state }) {
  if (error) return h("p", { class: "note error" }, error.text);
  if (state === "online" && !path.reason) return null; // the path is direct already
  const fixes = [...new Set(attempts.map(({ fix }) => fix).filter(Boolean))];
  return fixes.map((fix) => h("p", { class: "note fair fix" }, fix));
}

const refusals = ({ refused = [] }) => refused.map(({ at, text }) =>
  h("p", { class: "note warning" }, text, h("small", {}, `refused at ${new Date(at).toLocaleTimeString()}`)));

const tried = ({ attempts = [] }) =>
  attempts.length > 0 && [h("h3", {}, "What was tried"), h("ul", { class: "list" }, attempts.map(attempt))];

export function whyView() {
  const dialog = byId("why");
  let peers = [];
  let peer, why, timer;

  function draw() {
    patch(dialog, h("div", {},
      h("header", {}, h("h2", { id: "why-name" }, peer.name), stateBadge(peer.state),
        h("button", { class: "pill", onclick: () => dialog.close() }, "Close")),
      h("p", { class: "summary" }, summary(peer, why)),
      why && [advice(why, peer), refusals(why)],
      h("div", { class: "traffic" }, h("p", {}, ratePair(peer.rx_rate, peer.tx_rate)), chart(peer.history)),
      facts(peer),
      why && tried(why)));
  }

  async function ask() {
    const { id } = peer;
    if (!dialog.open || !id) return;
    const answer = document.hidden ? why : await fetch(`v1/why/${id}`).then((reply) => reply.json())
      .catch(() => ({ error: { text: "The node does not answer." } }));
    if (id !== peer.id) return;
    why = answer;
    draw();
    clearTimeout(timer);
    timer = setTimeout(ask, ASK_EVERY_MS);
  }

  // Only a click on the backdrop has the dialog itself as its target.
  dialog.addEventListener("click", ({ target }) => target === dialog && dialog.close());

  return {
    open(key) {
      const chosen = peers.find((one) => one.key === key);
      if (!chosen) return;
      [peer, why] = [chosen, null];
      draw();
      dialog.showModal();
      ask();
    },
    show(network) {
      peers = network.peers;
      if (!dialog.open) return;
      peer = peers.find((one) => one.key === peer.key) ?? { ...peer, state: "down" };
      draw();
    },
  };
}
