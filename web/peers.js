// The peer table: the path to each peer that is not offline, and five minutes of throughput history.
import { byId, h, patch } from "./dom.js";
import { byName, grade } from "./network.js";
import { chart, colored, nameCell, ratePair, small, stateBadge } from "./components.js";
import { pathText, percent, reasonText, rttText } from "./format.js";
import { descendingBy, nodeTable } from "./table.js";

const COLUMNS = [
  { title: "Name", ascending: true, compare: () => 0, cell: nameCell },
  { title: "State", compare: descendingBy((peer) => peer.state !== "online"), cell: ({ state }) => stateBadge(state) },
  {
    title: "Path",
    compare: (a, b) => byName(b.path.kind, a.path.kind),
    cell: ({ path }) => [h("span", {}, pathText(path)), small(reasonText(path.reason) || path.endpoint)],
  },
  { title: "RTT", compare: descendingBy((peer) => peer.rtt), cell: ({ rtt }) => colored(grade({ rtt }), rttText(rtt)) },
  {
    title: "Loss",
    compare: descendingBy((peer) => peer.loss),
    cell: ({ loss, repair }) => [
      colored(grade({ loss }), percent(loss)),
      repair.mode === "on" && small(`repair +${percent(repair.overhead)}`),
    ],
  },
  {
    title: "Traffic",
    compare: descendingBy((peer) => peer.rx_rate + peer.tx_rate),
    cell: (peer) => h("div", {}, chart(peer.history), h("p", {}, ratePair(peer.rx_rate, peer.tx_rate))),
  },
];

export function peersView(actions) {
  const table = nodeTable(COLUMNS, actions);
  return ({ filtered, peers }) => patch(byId("peers"),
    table(filtered, peers.length ? "No matching peer is online." : "To add a node, run “ginnel invite” on a node with an admin key."));
}
