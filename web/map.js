// The map. The node under the pointer or the focus is drawn again with its links in a second layer,
// so that pointing never repaints a large map.
import { ARROWS, byId, h, patch } from "./dom.js";
import { layout } from "./layout.js";
import { grade, isRoutine } from "./network.js";
import { counted, cut, qualityText } from "./words.js";

const AREA_PER_NAME = 7000; // px²; with less for each node, only hubs and this node have names
const NAME_ROOM_PX = 45;
const LABELS_MAX = 40; // more would hide the map
const SHAPES = {
  hub: "M-7-12H7q5 0 5 5V7q0 5-5 5H-7q-5 0-5-5V-7q0-5 5-5z",
  peer: "M-9 0a9 9 0 1 0 18 0a9 9 0 1 0-18 0",
  stock: "M0-10L10 0L0 10L-10 0z",
};

const touches = (link, node) => link.from === node || link.to === node;

function line({ at }, link, weight = "") {
  const style = `link ${link.kind} ${grade(link)} ${weight}`;
  return h("path", { "data-key": link.key, class: style, d: `M${at(link.from)}L${at(link.to)}` });
}

// Each label takes the first free spot along its line. Without one it is left out.
function labels({ at }, links, nodes) {
  const taken = nodes.map(at).flatMap(([x, y]) => [[x, y - 4, 16], [x, y + 20, 28]]);
  return links.filter((link) => link.rtt != null).slice(0, LABELS_MAX).map((link) => {
    const text = qualityText(link);
    const [[x0, y0], [x1, y1], half] = [at(link.from), at(link.to), 3.1 * text.length];
    const isFree = ([x, y]) => taken.every(([u, v, w]) => Math.abs(x - u) > w + half || Math.abs(y - v) > 16);
    const spot = [0.55, 0.7, 0.4, 0.8, 0.25].map((t) => [x0 + t * (x1 - x0), y0 + t * (y1 - y0)]).find(isFree);
    if (!spot) return null;
    taken.push([...spot, half]);
    return h("text", { class: `label ${grade(link)}`, x: spot[0], y: spot[1] + 4 }, text);
  });
}

function symbol({ at, self, status, height }, node, isNamed, attributes = {}) {
  const isLarge = isNamed || node === self || node.role === "hub";
  const look = node === self ? "self" : isLarge || node.state !== "online" ? "" : `dot ${grade(node)}`;
  const style = `node ${node.role} ${node.state} ${look}`;
  const transform = `translate(${at(node)})${isLarge ? "" : ` scale(${look ? 0.35 : 0.55})`}`;
  const mark = node.state !== "online" ? "×" : node.key === status.master?.id && "★";
  return h("g", { "data-key": node.key, class: style, transform, ...attributes },
    node === self && h("circle", { class: "halo", r: 19 }),
    h("path", { d: SHAPES[node.role] }),
    isLarge && mark && h("text", { class: "mark", y: 4 }, mark),
    isLarge && h("text", { y: at(node)[1] < height / 4 ? -19 : 27 }, cut(node.name, 16)));
}

function baseLayer(scene, controls) {
  const { self, nodes, links, isCrowded } = scene;
  const weight = (link) => (!isCrowded && touches(link, self) ? "" : isRoutine(link) ? "faint" : "thin");
  const drawn = isCrowded ? links.filter((link) => !isRoutine(link)) : links;
  const labelled = links.filter((link) => touches(link, self) || links.length <= 12);
  return [
    h("g", {}, drawn.map((link) => line(scene, link, weight(link)))),
    h("g", {}, !isCrowded && labels(scene, labelled, nodes)),
    h("g", {}, nodes.map((node) => symbol(scene, node, !isCrowded, controls(node)))),
  ];
}

function focusLayer(scene, node) {
  const links = scene.links.filter((link) => touches(link, node));
  const others = links.map((link) => (link.from === node ? link.to : link.from));
  const isFew = links.length <= LABELS_MAX;
  const distance = (a, b) => Math.hypot(...scene.at(a).map((value, axis) => value - scene.at(b)[axis]));
  const hasRoom = (a) => !scene.isCrowded || [node, ...others].every((b) => a === b || distance(a, b) > NAME_ROOM_PX);
  return [
    links.map((link) => line(scene, link, isFew ? "" : "faint")),
    isFew && labels(scene, links, [node, ...others]),
    others.map((other) => symbol(scene, other, isFew && hasRoom(other))),
    h("circle", { class: "ring", r: 17, transform: `translate(${scene.at(node)})` }),
    symbol(scene, node, true),
  ];
}

function noteOf({ nodes, links, isCrowded }, map) {
  if (map?.error) return `only this node's links: ${map.error.text}`;
  const size = `${counted(nodes.length, "node")}, ${map?.has_more ? "the first " : ""}${counted(links.length, "link")}`;
  return `${size} · point at a node for ${isCrowded ? "all its links" : "its figures"}`;
}

export function mapView({ redraw, explain }) {
  const box = byId("map");
  patch(box, h("svg", { class: "base", role: "group", "aria-label": "Map; arrow keys go from node to node" }),
    h("svg", { class: "focus", "aria-hidden": "true" }));
  const [base, top] = box.children;
  const placesOf = layout(redraw);
  let scene, pointed;

  function point(key) {
    pointed = key;
    const node = scene.nodes.find((one) => one.key === key);
    box.classList.toggle("pointed", Boolean(node));
    patch(top, node && focusLayer(scene, node));
  }

  const keyAt = (event) => event.target.closest(".node")?.dataset.key;
  for (const name of ["pointerover", "focusin"]) box.addEventListener(name, (event) => scene && point(keyAt(event)));
  for (const name of ["pointerleave", "focusout"]) box.addEventListener(name, () => scene && point());
  box.onclick = (event) => explain(keyAt(event));
  box.onkeydown = (event) => {
    const [down, right] = ARROWS[event.key] ?? [];
    const { previousSibling, nextSibling, parentNode } = event.target;
    if (down + right < 0) (previousSibling ?? parentNode.lastChild).focus();
    else if (down + right > 0) (nextSibling ?? parentNode.firstChild).focus();
    else if (event.key === "Enter" || event.key === " ") explain(keyAt(event));
    else return;
    event.preventDefault();
  };

  // The whole map is one stop of the Tab key.
  const controls = (node) => ({
    role: "button",
    tabindex: node === scene.self ? 0 : -1,
    "aria-label": `${node.name}, ${node.role}, ${node.state}`,
  });

  return (network, map) => {
    const [width, height, all] = [box.clientWidth, box.clientHeight, [...network.links.values()]];
    const places = placesOf(network.nodes, all, Boolean(map));
    const nodes = network.nodes.filter((node) => places.has(node.key));
    const links = all.filter(({ from, to }) => places.has(from.key) && places.has(to.key));
    const at = ({ key }) => {
      const [x, y] = places.get(key);
      return [Math.round(48 + x * (width - 96)), Math.round(34 + y * (height - 68))];
    };
    scene = { ...network, nodes, links, at, height, isCrowded: nodes.length * AREA_PER_NAME > width * height };
    patch(base, baseLayer(scene, controls));
    patch(byId("map-note"), noteOf(scene, map));
    point(pointed);
  };
}
