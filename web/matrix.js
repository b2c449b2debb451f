// Round-trip time and loss for each pair of nodes. The table has as many nodes as fit. If there are
// more, a picture of the whole matrix shows where the table is, and a click on it moves the table.
import { ARROWS, byId, clamp, h, patch } from "./dom.js";
import { grade, isRelay, pairKey } from "./network.js";
import { cut, milliseconds, percent, qualityText } from "./words.js";

const NAME_PX = 84;
const CELL_PX = 36;
const OVERVIEW_PX = 240;
const GRADES = ["unknown", "fast", "fair", "slow", "bad"]; // the worst is painted last

function describe(a, b, link) {
  if (a === b) return a.name;
  const away = [a, b].find((node) => node.state !== "online");
  const without = away ? `${away.name} is ${away.state}` : "no link is reported";
  return `${a.name} ↔ ${b.name}: ${link ? `${link.kind}, ${qualityText(link)}` : without}`;
}

function cell(a, b, link, attributes) {
  const empty = a === b ? "same" : a.state === "online" && b.state === "online" ? "none" : "away";
  const style = link ? `${grade(link)}${isRelay(link.kind) ? " relayed" : ""}` : empty;
  const text = describe(a, b, link);
  return h("td", { class: style, title: text, "aria-label": text, ...attributes },
    link && (link.rtt == null ? "idle" : milliseconds(link.rtt)),
    link?.loss > 0 && h("small", {}, percent(link.loss)));
}

const heading = (node, scope) =>
  h("th", { scope, class: node.state, title: node.name }, h("span", {}, cut(node.name, 11)));

function paintOverview(canvas, { nodes, links, size }, [top, left]) {
  const pen = canvas.getContext("2d");
  const colour = (name) => getComputedStyle(canvas).getPropertyValue(`--${name}`);
  const step = OVERVIEW_PX / nodes.length;
  const dot = Math.max(step - 2, 2);
  const place = new Map(nodes.map((node, i) => [node, i * step]));
  pen.clearRect(0, 0, OVERVIEW_PX, OVERVIEW_PX);
  for (const name of GRADES) {
    pen.fillStyle = colour(name);
    for (const { from, to } of [...links.values()].filter((link) => grade(link) === name)) {
      pen.fillRect(place.get(from), place.get(to), dot, dot);
      pen.fillRect(place.get(to), place.get(from), dot, dot);
    }
  }
  pen.strokeStyle = colour("ink");
  pen.lineWidth = 3;
  pen.strokeRect(left * step, top * step, size * step, size * step);
}

export function matrixView({ explain }) {
  const box = byId("matrix");
  let scene;
  let cursor = [0, 1]; // row and column
  let corner = [0, 0]; // of the table in the whole matrix

  function moveTo(place) {
    cursor = place;
    draw();
    box.querySelector("td[tabindex='0']").focus();
  }

  // Only of its own links can this node say why they are so.
  function choose(place) {
    moveTo(place);
    if (place.includes(0)) explain(scene.nodes[place[0] + place[1]].key);
  }

  function onkeydown(event) {
    const { size, nodes: { length } } = scene;
    const jumps = { PageUp: [-size, 0], PageDown: [size, 0], Home: [0, -length], End: [0, length] };
    const step = ARROWS[event.key] ?? jumps[event.key];
    if (step) moveTo(cursor.map((index, axis) => index + step[axis]));
    else if (event.key === "Enter") choose(cursor);
    else return;
    event.preventDefault();
  }

  function jump({ offsetX, offsetY, target }) {
    const place = [offsetY, offsetX].map((px) => Math.floor((px / target.clientWidth) * scene.nodes.length));
    corner = place.map((index) => index - (scene.size >> 1));
    moveTo(place);
  }

  function table({ nodes, links, size }) {
    const [rows, columns] = corner.map((first) => Array.from({ length: size }, (_, i) => first + i));
    const at = (r, c) => cell(nodes[r], nodes[c], links.get(pairKey(nodes[r], nodes[c])),
      { tabindex: r === cursor[0] && c === cursor[1] ? 0 : -1, onclick: () => choose([r, c]) });
    return h("table", { role: "grid", "aria-label": "Round trip and loss of each pair", onkeydown },
      h("thead", {}, h("tr", {}, h("th", {}), columns.map((c) => heading(nodes[c], "col")))),
      h("tbody", {}, rows.map((r) => h("tr", {}, heading(nodes[r], "row"), columns.map((c) => at(r, c))))));
  }

  function draw() {
    const { nodes, links, size } = scene;
    cursor = cursor.map((index) => clamp(index, 0, nodes.length - 1));
    corner = cursor.map((index, axis) => clamp(clamp(corner[axis], index - size + 1, index), 0, nodes.length - size));
    const [a, b] = cursor.map((index) => nodes[index]);
    const isPart = size < nodes.length;
    patch(box, table(scene), h("div", { class: "below" },
      isPart && h("canvas", { width: OVERVIEW_PX, height: OVERVIEW_PX, onclick: jump, "aria-hidden": "true" }),
      h("p", {}, describe(a, b, links.get(pairKey(a, b))),
        isPart && h("small", {}, `${size} of ${nodes.length} nodes. Move by the picture or the arrow keys.`))));
    if (isPart) paintOverview(box.querySelector("canvas"), scene, corner);
  }

  return (network) => {
    const nodes = network.nodes.filter((node) => node.role !== "stock"); // they measure nothing
    const size = clamp(Math.floor((box.clientWidth - NAME_PX) / CELL_PX), 1, nodes.length);
    if (size !== scene?.size) corner = [0, 0];
    scene = { nodes, links: network.links, size };
    draw();
  };
}
