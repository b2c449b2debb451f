// The table of peers: the rows of `ginnel status`, with five minutes of rates.
import { byId, h, patch } from "./dom.js";
import { byName, grade } from "./network.js";
import { chart, ratePair, stateBadge } from "./parts.js";
import { DASH, duration, pathText, percent, reasonText, rttText } from "./words.js";

const ROWS_AT_FIRST = 25;

const most = (value) => (a, b) => (value(b) ?? -1) - (value(a) ?? -1);
const small = (text) => text && h("small", {}, text);
const toned = (tone, text) => h("span", { class: `toned ${tone}` }, text);

const COLUMNS = [
  {
    title: "Name",
    order: () => 0,
    cell: ({ name, role, addresses }) => [
      h("button", {}, name),
      role !== "peer" && h("span", { class: "tag" }, role === "hub" ? "hub" : "WireGuard"),
      small(addresses[0]),
    ],
  },
  {
    title: "State",
    order: most((peer) => peer.state !== "online"),
    cell: ({ state, age }) => [stateBadge(state), state === "down" && age > 0 && small(`for ${duration(age)}`)],
  },
  {
    title: "Path",
    order: (a, b) => byName(b.path.kind, a.path.kind),
    cell: ({ path }) => [h("span", {}, pathText(path)), small(reasonText(path.reason) || path.endpoint)],
  },
  { title: "RTT", order: most((peer) => peer.rtt), cell: ({ rtt }) => toned(grade({ rtt }), rttText(rtt)) },
  {
    title: "Loss",
    order: most((peer) => peer.loss),
    cell: ({ loss, repair }) => [
      toned(grade({ loss }), percent(loss)),
      repair.mode === "on" && small(`repair +${percent(repair.overhead)}`),
    ],
  },
  {
    title: "Traffic",
    order: most((peer) => peer.rx_rate + peer.tx_rate),
    cell: (peer) => h("div", {}, chart(peer.history),
      h("p", {}, peer.state === "down" ? DASH : ratePair(peer.rx_rate, peer.tx_rate))),
  },
];

const classOf = (column) => `col-${column.title.toLowerCase()}`;

export function peersView({ redraw, explain }) {
  let sorted = COLUMNS[0];
  let rowsMax = ROWS_AT_FIRST;

  function heading(column) {
    const direction = column === COLUMNS[0] ? "ascending" : "descending";
    const onclick = () => {
      sorted = column;
      redraw();
    };
    return h("th", { scope: "col", class: classOf(column), "aria-sort": column === sorted ? direction : null },
      h("button", { onclick }, column.title));
  }

  function showMore() {
    rowsMax *= 4;
    redraw();
  }

  const row = (peer) => h("tr", { "data-key": peer.key, onclick: () => explain(peer.key) },
    COLUMNS.map((column) => h("td", { class: classOf(column) }, column.cell(peer))));

  return ({ found, peers }) => {
    const nobody = peers.length ? "No peer matches." : "On a hub, “ginnel invite” makes a token for the next node.";
    if (!found.length) return patch(byId("peers"), h("p", { class: "empty" }, nobody));
    patch(byId("peers"),
      h("table", {}, h("thead", {}, h("tr", {}, COLUMNS.map(heading))),
        h("tbody", {}, [...found].sort(sorted.order).slice(0, rowsMax).map(row))),
      found.length > rowsMax &&
        h("button", { class: "pill more", onclick: showMore }, `Show more (${rowsMax} of ${found.length})`));
  };
}
