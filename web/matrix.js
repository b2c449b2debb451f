// RTT and packet loss for each pair of nodes. If not all nodes fit, the table is a viewport onto the
// matrix, and a clickable minimap shows its position.
import { ARROWS, byId, clamp, h, patch } from "./dom.js";
import { grade, isRelay, pairKey } from "./network.js";
import { truncate, milliseconds, percent, qualityText } from "./format.js";

const NAME_PX = 84;
const CELL_PX = 36;
const MINIMAP_PX = 240;
const GRADES = ["unknown", "fast", "fair", "slow", "bad"]; // the worst is painted last

function describe(a, b, link) {
  if (a === b) return a.name;
  const offline = [a, b].find((node) => node.state !== "online");
  const noLinkText = offline ? `${offline.name} is ${offline.state}` : "no link reported";
  return `${a.name} ↔ ${b.name}: ${link ? `${link.kind}, ${qualityText(link)}` : noLinkText}`;
}

function cell(a, b, link, attributes) {
  const empty = a === b ? "same" : a.state === "online" && b.state === "online" ? "none" : "offline";
  const style = link ? `${grade(link)}${isRelay(link.kind) ? " relayed" : ""}` : empty;
  const text = describe(a, b, link);
  return h("td", { class: style, title: text, "aria-label": text, ...attributes },
    link && (link.rtt == null ? "idle" : milliseconds(link.rtt)),
    link?.loss > 0 && h("small", {}, percent(link.loss)));
}

const heading = (node, scope) =>
  h("th", { scope, class: node.state, title: node.name }, h("span", {}, truncate(node.name, 11)));

function paintMinimap(canvas, { nodes, links, size }, [top, left]) {
  const context = canvas.getContext("2d");
  const color = (name) => getComputedStyle(canvas).getPropertyValue(`--${name}`);
  const step = MINIMAP_PX / nodes.length;
  const dot = Math.max(step - 2, 2);
  const offsets = new Map(nodes.map((node, i) => [node, i * step]));
  context.clearRect(0, 0, MINIMAP_PX, MINIMAP_PX);
  for (const name of GRADES) {
    context.fillStyle = color(name);
    for (const { from, to } of [...links.values()].filter((link) => grade(link) === name)) {
      context.fillRect(offsets.get(from), offsets.get(to), dot, dot);
      context.fillRect(offsets.get(to), offsets.get(from), dot, dot);
    }
  }
  context.strokeStyle = color("text");
  context.lineWidth = 3;
  context.strokeRect(left * step, top * step, size * step, size * step);
}

export function matrixView({ openDetails }) {
  const container = byId("matrix");
  let scene;
  let cursor = [0, 1]; // row and column
  let origin = [0, 0]; // first visible row and column

  function moveTo(position) {
    cursor = position;
    draw();
    container.querySelector("td[tabindex='0']").focus();
  }

  // Path details exist only for the local node's links (row or column 0).
  function select(position) {
    moveTo(position);
    if (position.includes(0)) openDetails(scene.nodes[position[0] + position[1]].key);
  }

  function onkeydown(event) {
    const { size, nodes: { length } } = scene;
    const jumps = { PageUp: [-size, 0], PageDown: [size, 0], Home: [0, -length], End: [0, length] };
    const step = ARROWS[event.key] ?? jumps[event.key];
    if (step) moveTo(cursor.map((index, axis) => index + step[axis]));
    else if (event.key === "Enter") select(cursor);
    else return;
    event.preventDefault();
  }

  function jump({ offsetX, offsetY, target }) {
    const position = [offsetY, offsetX].map((px) => Math.floor((px / target.clientWidth) * scene.nodes.length));
    origin = position.map((index) => index - (scene.size >> 1));
    moveTo(position);
  }

  function table({ nodes, links, size }) {
    const [rows, columns] = origin.map((first) => Array.from({ length: size }, (_, i) => first + i));
    const cellAt = (r, c) => cell(nodes[r], nodes[c], links.get(pairKey(nodes[r], nodes[c])),
      { tabindex: r === cursor[0] && c === cursor[1] ? 0 : -1, onclick: () => select([r, c]) });
    return h("table", { role: "grid", "aria-label": "RTT and packet loss between nodes", onkeydown },
      h("thead", {}, h("tr", {}, h("th", {}), columns.map((c) => heading(nodes[c], "col")))),
      h("tbody", {}, rows.map((r) => h("tr", {}, heading(nodes[r], "row"), columns.map((c) => cellAt(r, c))))));
  }

  function draw() {
    const { nodes, links, size } = scene;
    cursor = cursor.map((index) => clamp(index, 0, nodes.length - 1));
    origin = cursor.map((index, axis) => clamp(clamp(origin[axis], index - size + 1, index), 0, nodes.length - size));
    const [a, b] = cursor.map((index) => nodes[index]);
    const isPartial = size < nodes.length;
    patch(container, table(scene), h("div", { class: "matrix-footer" },
      isPartial && h("canvas", { width: MINIMAP_PX, height: MINIMAP_PX, onclick: jump, "aria-hidden": "true" }),
      h("p", {}, describe(a, b, links.get(pairKey(a, b))),
        isPartial && h("small", {}, `${size} of ${nodes.length} nodes. Use the minimap or arrow keys to scroll.`))));
    if (isPartial) paintMinimap(container.querySelector("canvas"), scene, origin);
  }

  return (network) => {
    // WireGuard clients report no link stats.
    const nodes = network.nodes.filter((node) => node.role !== "wg-client" && node.state !== "down");
    const size = clamp(Math.floor((container.clientWidth - NAME_PX) / CELL_PX), 1, nodes.length);
    if (size !== scene?.size) origin = [0, 0];
    scene = { nodes, links: network.links, size };
    draw();
  };
}
