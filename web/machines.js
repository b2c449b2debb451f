// The machine list: every known node, online or not.
import { byId, h, patch } from "./dom.js";
import { byName } from "./network.js";
import { colored, nameCell, small, stateBadge, tag } from "./components.js";
import { DASH, duration } from "./format.js";
import { descendingBy, nodeTable } from "./table.js";

const EXPIRY_WARNING_SECONDS = 14 * 86400;

const lastSeen = ({ state, age }) => [stateBadge(state), state !== "online" && age != null && small(`${duration(age)} ago`)];

function expiry({ until, remaining, ephemeral }) {
  if (!until) return DASH;
  const text = remaining > 0 ? `in ${duration(remaining)}` : "expired";
  return [colored(remaining < EXPIRY_WARNING_SECONDS && !ephemeral ? "slow" : "plain", text), small(until.slice(0, 10))];
}

// Sorts by the text of `values`, with empty cells last.
const listColumn = (title, values, render) => ({
  title,
  ascending: true,
  compare: (a, b) => !values(a).length - !values(b).length || byName(values(a).join(), values(b).join()),
  cell: (machine) => (values(machine).length ? values(machine).map(render) : DASH),
});

const line = (text) => h("div", {}, text);

const COLUMNS = [
  { title: "Name", ascending: true, compare: () => 0, cell: nameCell },
  { title: "Last seen", compare: descendingBy(({ state, age }) => (state === "online" ? -1 : age ?? 0)), cell: lastSeen },
  listColumn("Tags", ({ tags }) => tags, tag),
  listColumn("Routes", ({ routes }) => routes, line),
  listColumn("Version", ({ version }) => (version ? [version] : []), line),
  { ...listColumn("Expires", ({ until }) => (until ? [until] : [])), cell: expiry },
];

export function machinesView(actions) {
  const table = nodeTable(COLUMNS, actions);
  return ({ machines, self }) => {
    const count = `${machines.filter(({ state }) => state === "online").length} of ${machines.length} online`;
    patch(byId("machines-note"), count, self.role !== "hub" && " · a hub's web UI has all machines and their versions");
    patch(byId("machines"), table(machines, "No matching machines."));
  };
}
