// The hub, route and event lists.
import { byId, h, patch } from "./dom.js";
import { small, stateBadge, tag } from "./components.js";
import { bytesText } from "./format.js";

const MEMBER_EVENT_TEXT = {
  join: "joined", update: "changed its tags", alive: "recovered", leave: "left",
  reap: "was removed", suspect: "is suspected of failure", fail: "failed",
};
const timeFormat = new Intl.DateTimeFormat(undefined, { timeStyle: "medium", hourCycle: "h23" });
const dateFormat = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric" });

const item = (name, details, state) => h("li", {}, h("b", {}, name), h("p", {}, details), stateBadge(state));
const card = (title, note, ...items) => [
  h("header", {}, h("h2", {}, title), h("p", {}, note)),
  h("ul", { class: "list", tabindex: 0, "aria-label": title }, items),
];

function hubsCard({ hubs, witnesses = [], master, provisional }) {
  const noMasterText = provisional ? `no Master, ${provisional.name} is provisional` : "no Master";
  const address = (hub) => h("span", { class: "muted" }, hub.via ? `via ${hub.via}` : hub.endpoint);
  return card("Hubs", master ? `★ ${master.name} is Master` : noMasterText,
    [...hubs, ...witnesses].map((hub) => item(hub.name ?? "unknown", [address(hub), tag(hub.role)], hub.state)));
}

const uplinksCard = (uplinks) =>
  card("Uplinks", "bytes of all programs", uplinks.map(({ name, state, metered, rx_bytes, tx_bytes, reason }) =>
    item(name, [
      tx_bytes != null && `sent ${bytesText(tx_bytes)}, received ${bytesText(rx_bytes)}`,
      metered && tag("metered"),
      small(reason),
    ], state)));

const routesCard = (routes) =>
  card("Routes", "", routes.map(({ range, via, state, note }) =>
    item(range, [via && `via ${via}`, h("small", {}, note)], state)));

function eventText({ text, event, member, name = "" }) {
  return text ?? (member ? `${member.name} ${MEMBER_EVENT_TEXT[event] ?? event}` : `${event} ${name}`);
}

function eventItem(event) {
  const time = new Date(event.time);
  const format = Date.now() - time < 86400e3 ? timeFormat : dateFormat;
  return h("li", { "data-key": event.number, class: event.severity ?? "info" },
    h("time", { title: event.time }, format.format(time)),
    h("p", {}, eventText(event), " ", event.code && h("code", {}, event.code)));
}

export function renderLists({ status, matches }, { events }) {
  patch(byId("hubs"), hubsCard(status));
  patch(byId("uplinks"), status.uplinks?.length > 0 && uplinksCard(status.uplinks));
  patch(byId("routes"), status.routes?.length > 0 && routesCard(status.routes));
  patch(byId("events"), events.filter((event) => event.time && matches(eventText(event))).map(eventItem));
}
