/*! Includes d3-force, d3-quadtree, d3-timer, d3-dispatch and d3-collection: Copyright Mike Bostock,
    BSD-3-Clause. */
// Finds a place for each node of the map. The map stands still until the set of nodes changes.
import { forceCollide, forceLink, forceManyBody, forceSimulation, forceX, forceY } from "d3-force";
import { isRoutine } from "./network.js";

const SLICE_MS = 8; // of each frame, so that the page stays fluid meanwhile
const TICKS = 80;
const WHEEL_NODES_MAX = 16;

// A small network is a wheel around this node, so that each of its links has room for a label.
function wheel([self, ...others]) {
  const place = (node, i) => {
    const angle = 2 * Math.PI * (i / others.length - 0.36);
    return [node.key, [0.5 + 0.47 * Math.cos(angle), 0.5 + 0.5 * Math.sin(angle)]];
  };
  return new Map([[self.key, [0.5, 0.5]], ...others.map(place)]);
}

// Hubs stand on a small circle in the middle. The others begin on a spiral, in the order of their
// names, because nodes with like names often belong together.
function pointsOf(nodes) {
  const hubs = nodes.filter((node) => node.role === "hub");
  const radius = hubs.length > 1 ? 25 + 9 * Math.sqrt(nodes.length) : 0;
  return nodes.map((node, i) => {
    const [far, turn] = [2 * radius + 35 * Math.sqrt(i), Math.sqrt(i)];
    if (node.role !== "hub") return { key: node.key, room: 24, x: far * Math.cos(turn), y: far * Math.sin(turn) };
    const angle = (2 * Math.PI * hubs.indexOf(node)) / hubs.length + 0.3;
    const [x, y] = [radius * Math.cos(angle), radius * Math.sin(angle)];
    return { key: node.key, room: 36 + 4 * Math.sqrt(nodes.length), x, y, fx: x, fy: y };
  });
}

function simulate(nodes, links) {
  const springs = links.filter((link) => !isRoutine(link))
    .map(({ from, to }) => ({ source: from.key, target: to.key }));
  return forceSimulation(pointsOf(nodes)).stop().alphaDecay(1 - 0.001 ** (1 / TICKS))
    .force("links", forceLink(springs).id((point) => point.key).distance(45))
    .force("apart", forceManyBody().strength(-300).theta(1.2))
    .force("room", forceCollide((point) => point.room))
    .force("x", forceX()).force("y", forceY());
}

// key -> [x, y], each from 0 to 1.
function normalized(points) {
  const [x, y] = ["x", "y"].map((axis) => {
    const values = points.map((point) => point[axis]);
    const [low, high] = [Math.min(...values), Math.max(...values)];
    return (point) => 0.5 + (point[axis] - (low + high) / 2) / Math.max(high - low, 180);
  });
  return new Map(points.map((point) => [point.key, [x(point), y(point)]]));
}

// Returns a function that gives the places known so far. `done` is called when there are new ones.
export function layout(done) {
  let places = new Map();
  let subject, simulation;

  function work() {
    const isOver = () => simulation.alpha() < simulation.alphaMin();
    for (const end = performance.now() + SLICE_MS; !isOver() && performance.now() < end;) {
      simulation.tick();
    }
    if (!isOver()) return requestAnimationFrame(work);
    places = normalized(simulation.nodes());
    simulation = null;
    done();
  }

  return (nodes, links, hasAllLinks) => {
    if (nodes.length <= WHEEL_NODES_MAX) return wheel(nodes);
    const wanted = [hasAllLinks, ...nodes.map((node) => node.key)].join();
    if (wanted !== subject && (!simulation || !places.size)) {
      if (!simulation) requestAnimationFrame(work);
      subject = wanted;
      simulation = simulate(nodes, links);
    }
    return places;
  };
}
