// The network map. The hovered or focused node and its links are drawn in an overlay, so that
// highlighting never repaints the whole map.
import { ARROWS, byId, h, patch } from "./dom.js";
import { layout } from "./layout.js";
import { grade, isBackgroundLink } from "./network.js";
import { pluralize, truncate, qualityText } from "./format.js";

const AREA_PER_NAME = 7000; // px² per node; below this, only hubs and the local node are labeled
const NAME_SPACING_PX = 45;
const LABELS_MAX = 40; // more would obscure the map
const SHAPES = {
  hub: "M-7-12H7q5 0 5 5V7q0 5-5 5H-7q-5 0-5-5V-7q0-5 5-5z",
  peer: "M-9 0a9 9 0 1 0 18 0a9 9 0 1 0-18 0",
  "wg-client": "M0-10L10 0L0 10L-10 0z",
};

const touches = (link, node) => link.from === node || link.to === node;

function line({ position }, link, weight = "") {
  const style = `link ${link.kind} ${grade(link)} ${weight}`;
  return h("path", { "data-key": link.key, class: style, d: `M${position(link.from)}L${position(link.to)}` });
}

// Places each label at the first free position along its link, or omits it if there is none.
function labels({ position }, links, nodes) {
  const occupied = nodes.map(position).flatMap(([x, y]) => [[x, y - 4, 16], [x, y + 20, 28]]);
  return links.filter((link) => link.rtt != null).slice(0, LABELS_MAX).map((link) => {
    const text = qualityText(link);
    const [[x0, y0], [x1, y1], halfWidth] = [position(link.from), position(link.to), 3.1 * text.length];
    const isFree = ([x, y]) => occupied.every(([u, v, w]) => Math.abs(x - u) > w + halfWidth || Math.abs(y - v) > 16);
    const spot = [0.55, 0.7, 0.4, 0.8, 0.25].map((t) => [x0 + t * (x1 - x0), y0 + t * (y1 - y0)]).find(isFree);
    if (!spot) return null;
    occupied.push([...spot, halfWidth]);
    return h("text", { class: `label ${grade(link)}`, x: spot[0], y: spot[1] + 4 }, text);
  });
}

function symbol({ position, self, status, height }, node, showName, attributes = {}) {
  const isLarge = showName || node === self || node.role === "hub";
  const variant = node === self ? "self" : isLarge || node.state !== "online" ? "" : `dot ${grade(node)}`;
  const style = `node ${node.role} ${node.state} ${variant}`;
  const transform = `translate(${position(node)})${isLarge ? "" : ` scale(${variant ? 0.35 : 0.55})`}`;
  const mark = node.state !== "online" ? "×" : node.key === status.master?.id && "★";
  return h("g", { "data-key": node.key, class: style, transform, ...attributes },
    node === self && h("circle", { class: "halo", r: 19 }),
    h("path", { d: SHAPES[node.role] }),
    isLarge && mark && h("text", { class: "mark", y: 4 }, mark),
    isLarge && h("text", { y: position(node)[1] < height / 4 ? -19 : 27 }, truncate(node.name, 16)));
}

function baseLayer(scene, ariaAttributes) {
  const { self, nodes, links, isDense } = scene;
  const weight = (link) => (!isDense && touches(link, self) ? "" : isBackgroundLink(link) ? "faint" : "thin");
  const drawn = isDense ? links.filter((link) => !isBackgroundLink(link)) : links;
  const labeled = links.filter((link) => touches(link, self) || links.length <= 12);
  return [
    h("g", {}, drawn.map((link) => line(scene, link, weight(link)))),
    h("g", {}, !isDense && labels(scene, labeled, nodes)),
    h("g", {}, nodes.map((node) => symbol(scene, node, !isDense, ariaAttributes(node)))),
  ];
}

function focusLayer(scene, node) {
  const links = scene.links.filter((link) => touches(link, node));
  const others = links.map((link) => (link.from === node ? link.to : link.from));
  const showLabels = links.length <= LABELS_MAX;
  const distance = (a, b) => Math.hypot(...scene.position(a).map((value, axis) => value - scene.position(b)[axis]));
  const hasSpace = (a) => !scene.isDense || [node, ...others].every((b) => a === b || distance(a, b) > NAME_SPACING_PX);
  return [
    links.map((link) => line(scene, link, showLabels ? "" : "faint")),
    showLabels && labels(scene, links, [node, ...others]),
    others.map((other) => symbol(scene, other, showLabels && hasSpace(other))),
    h("circle", { class: "ring", r: 17, transform: `translate(${scene.position(node)})` }),
    symbol(scene, node, true),
  ];
}

function caption({ nodes, links, isDense, status }, map) {
  if (map?.error) return `showing local links only: ${map.error.text}`;
  const size = `${pluralize(nodes.length, "node")}, ${map?.has_more ? "first " : ""}${pluralize(links.length, "link")}`;
  if (status.omitted) return `${size} · only hubs and the busiest peers; search for others`;
  return `${size} · hover over a node for ${isDense ? "all its links" : "link stats"}`;
}

export function mapView({ redraw, openDetails }) {
  const container = byId("map");
  patch(container,
    h("svg", { class: "base", role: "group", "aria-label": "Network map; use the arrow keys to move between nodes" }),
    h("svg", { class: "focus", "aria-hidden": "true" }));
  const [base, overlay] = container.children;
  const getPositions = layout(redraw);
  let scene, highlightedKey;

  function highlight(key) {
    highlightedKey = key;
    const node = scene.nodes.find((candidate) => candidate.key === key);
    container.classList.toggle("highlighted", Boolean(node));
    patch(overlay, node && focusLayer(scene, node));
  }

  const keyAt = (event) => event.target.closest(".node")?.dataset.key;
  for (const name of ["pointerover", "focusin"]) {
    container.addEventListener(name, (event) => scene && highlight(keyAt(event)));
  }
  for (const name of ["pointerleave", "focusout"]) container.addEventListener(name, () => scene && highlight());
  container.onclick = (event) => openDetails(keyAt(event));
  container.onkeydown = (event) => {
    const [down, right] = ARROWS[event.key] ?? [];
    const { previousSibling, nextSibling, parentNode } = event.target;
    if (down + right < 0) (previousSibling ?? parentNode.lastChild).focus();
    else if (down + right > 0) (nextSibling ?? parentNode.firstChild).focus();
    else if (event.key === "Enter" || event.key === " ") openDetails(keyAt(event));
    else return;
    event.preventDefault();
  };

  // The map is a single tab stop.
  const ariaAttributes = (node) => ({
    role: "button",
    tabindex: node === scene.self ? 0 : -1,
    "aria-label": `${node.name}, ${node.role}, ${node.state}`,
  });

  return (network, map) => {
    const [width, height, all] = [container.clientWidth, container.clientHeight, [...network.links.values()]];
    const positions = getPositions(network.nodes, all, Boolean(map));
    const nodes = network.nodes.filter((node) => positions.has(node.key));
    const links = all.filter(({ from, to }) => positions.has(from.key) && positions.has(to.key));
    const position = ({ key }) => {
      const [x, y] = positions.get(key);
      return [Math.round(48 + x * (width - 96)), Math.round(34 + y * (height - 68))];
    };
    scene = { ...network, nodes, links, position, height, isDense: nodes.length * AREA_PER_NAME > width * height };
    patch(base, baseLayer(scene, ariaAttributes));
    patch(byId("map-note"), caption(scene, map));
    highlight(highlightedKey);
  };
}
