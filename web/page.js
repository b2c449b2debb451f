// Entry point of the web UI: live.js receives updates, network.js builds the model, and views render
// it.
import { showAdminViews } from "./admin.js";
import { byId, patch } from "./dom.js";
import { renderLists } from "./lists.js";
import { subscribe } from "./live.js";
import { mapView } from "./map.js";
import { matrixView } from "./matrix.js";
import { buildNetwork } from "./network.js";
import { nodesView } from "./nodes.js";
import { renderOverview } from "./overview.js";
import { pagedTable } from "./paging.js";
import { peerDetailsView } from "./peer_details.js";

const state = { events: [], clockOffset: 0, disconnectedAt: null };
const filter = byId("filter");
const peerDetails = peerDetailsView();
const pages = pagedTable(state, redraw);
const views = [mapView, matrixView, nodesView]
  .map((view) => view({ redraw, openDetails: peerDetails.open, turnTo: pages.turnTo }));
let frame = 0;

// Coalesces updates into one render per animation frame.
function redraw() {
  frame ||= requestAnimationFrame(draw);
}

function draw() {
  frame = 0;
  const disconnected = state.disconnectedAt &&
    (state.isExpired ? "This URL has expired; run “ginnel status --ui”"
      : `Disconnected since ${state.disconnectedAt.toLocaleTimeString()}; reconnecting`);
  const error = disconnected ?? state.status?.error?.text;
  document.body.classList.toggle("stale", Boolean(error));
  patch(byId("live"), error ?? "live");
  if (state.status?.self) {
    pages.setFilter(filter.value);
    const network = buildNetwork(state, filter.value);
    for (const render of views) render(network, state.map);
    renderOverview(network);
    renderLists(network, state);
    peerDetails.render(network);
  }
  if (error) document.title = "Disconnected · Ginnel";
}

filter.addEventListener("input", redraw);
window.addEventListener("resize", redraw);
window.addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target === filter) return;
  event.preventDefault();
  filter.focus();
});
subscribe(state, redraw);
showAdminViews();
