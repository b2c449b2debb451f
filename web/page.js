// The page of a node: live.js brings documents, network.js joins them, and the views show that.
import { byId, patch } from "./dom.js";
import { showLists } from "./lists.js";
import { follow } from "./live.js";
import { mapView } from "./map.js";
import { matrixView } from "./matrix.js";
import { networkOf } from "./network.js";
import { peersView } from "./peers.js";
import { showVerdict } from "./verdict.js";
import { whyView } from "./why.js";

const state = { events: [], clockAhead: 0, lostAt: null };
const filter = byId("filter");
const why = whyView();
const views = [mapView, matrixView, peersView].map((view) => view({ redraw, explain: why.open }));
let frame = 0;

// Many changes cause one drawing.
function redraw() {
  frame ||= requestAnimationFrame(draw);
}

function draw() {
  frame = 0;
  const lost = state.lostAt && `No contact since ${state.lostAt.toLocaleTimeString()}; trying again`;
  const trouble = lost ?? state.status?.error?.text;
  document.body.classList.toggle("stale", Boolean(trouble));
  patch(byId("live"), trouble ?? "live");
  if (state.status?.self) {
    const network = networkOf(state, filter.value);
    for (const show of views) show(network, state.map);
    showVerdict(network);
    showLists(network, state);
    why.show(network);
  }
  if (trouble) document.title = "No contact · Ginnel";
}

filter.addEventListener("input", redraw);
window.addEventListener("resize", redraw);
window.addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target === filter) return;
  event.preventDefault();
  filter.focus();
});
follow(state, redraw);
