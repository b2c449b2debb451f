// The node table: every known node, online or not, with its health and the path to it.
import { byId, h, patch } from "./dom.js";
import { byName, grade } from "./network.js";
import { chart, colored, nameCell, ratePair, small, stateBadge, tag } from "./components.js";
import { DASH, duration, pathText, percent, reasonText, rttText } from "./format.js";
import { PAGE_ROWS } from "./paging.js";
import { descendingBy, nodeTable } from "./table.js";

const EXPIRY_WARNING_SECONDS = 14 * 86400;

const stateCell = ({ state, age, gossipState }) => [
  stateBadge(state),
  state === "online"
    ? gossipState && gossipState !== "alive" && small(`gossip: ${gossipState}`)
    : age != null && small(`${duration(age)} ago`),
];

function healthCell({ health }) {
  if (!health) return DASH;
  if (!health.length) return colored("fast", "ok");
  const byCode = new Map(health.map((problem) => [problem.code, problem]));
  return [...byCode.values()].map(({ code, severity, text }) =>
    h("div", { title: text }, colored(severity, reasonText(code))));
}

const tagsCell = ({ tags, memberTags, routes, owner }) => [
  tags.map(tag),
  memberTags.map((text) => h("span", { class: "tag member", title: "member tag, set by the node itself" }, text)),
  routes.map((route) => small(`routes ${route}`)),
  owner && small(`owner ${owner}`),
];

function expiryCell({ until, remaining, ephemeral }) {
  if (!until) return DASH;
  const text = remaining > 0 ? `in ${duration(remaining)}` : "expired";
  return [colored(remaining < EXPIRY_WARNING_SECONDS && !ephemeral ? "slow" : "plain", text), small(until.slice(0, 10))];
}

// Sorts by `text`, with empty cells last.
const textColumn = (title, text, cell) =>
  ({ title, ascending: true, compare: (a, b) => !text(a) - !text(b) || byName(text(a), text(b)), cell });
const ifReachable = (cell) => (node) => node.reachable && cell(node);
const trafficColumn = (title, value, cell) =>
  ({ title, compare: descendingBy((node) => (node.reachable ? value(node) : null)), cell: ifReachable(cell) });

const COLUMNS = [
  { title: "Name", ascending: true, compare: () => 0, cell: nameCell },
  { title: "State", compare: descendingBy(({ state, age }) => (state === "online" ? -1 : age ?? 0)), cell: stateCell },
  textColumn("Path", (node) => node.reachable && node.path.kind,
    ifReachable(({ path }) => [h("span", {}, pathText(path)), small(reasonText(path.reason) || path.endpoint)])),
  trafficColumn("RTT", ({ rtt }) => rtt, ({ rtt }) => colored(grade({ rtt }), rttText(rtt))),
  trafficColumn("Loss", ({ loss }) => loss, ({ loss, repair }) => [
    colored(grade({ loss }), percent(loss)),
    repair.mode === "on" && small(`repair +${percent(repair.overhead)}`),
  ]),
  trafficColumn("Traffic", (node) => node.rx_rate + node.tx_rate,
    (node) => h("div", {}, chart(node.history), h("p", {}, ratePair(node.rx_rate, node.tx_rate)))),
  { title: "Health", compare: descendingBy(({ health }) => health?.length), cell: healthCell },
  textColumn("Tags", ({ tags }) => tags.join(), tagsCell),
  textColumn("Version", ({ version }) => version, ({ version }) => version ?? DASH),
  textColumn("Expires", ({ until }) => until, expiryCell),
];

function pager({ offset, total, machines }, turnTo) {
  const button = (text, to) => h("button",
    { class: "pill", "aria-disabled": to < 0 || to >= total ? "true" : null, onclick: () => to >= 0 && to < total && turnTo(to) }, text);
  return (offset > 0 || total > PAGE_ROWS) && h("nav", { class: "pager", "aria-label": "Pages" },
    button("Previous", offset - PAGE_ROWS),
    h("p", {}, `${offset + 1}–${offset + machines.length} of ${total}`, small("by name; columns sort this page")),
    button("Next", offset + PAGE_ROWS));
}

export function nodesView(actions) {
  const table = nodeTable(COLUMNS, actions);
  return ({ machines, self, peers, page }) => {
    const online = machines.filter(({ state }) => state === "online").length + (page?.omitted?.states.online ?? 0);
    patch(byId("nodes-note"), `${online} of ${page?.total ?? machines.length} online`,
      self.role !== "hub" && " · hubs and admins' nodes have every node's health and version");
    patch(byId("nodes"), table(machines, page?.error?.text ?? "No matching nodes.", Boolean(page)),
      page && pager(page, actions.turnTo),
      !peers.length && h("p", { class: "empty" }, "To add a node, run “ginnel invite” on a node with an admin key."));
  };
}
