// Hubs and Master, routes, members and events.
import { byId, h, patch } from "./dom.js";
import { byName } from "./network.js";
import { stateBadge } from "./parts.js";

const MEMBERS_MAX = 100; // the filter finds the others
const MEMBER_NEWS = {
  join: "is a member", update: "changed its tags", alive: "is alive again", leave: "left",
  reap: "is forgotten", suspect: "is suspected", fail: "failed",
};
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "medium", hourCycle: "h23" });
const day = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric" });

const tag = (text) => text && h("span", { class: "tag" }, text);
const item = (name, details, state) => h("li", {}, h("b", {}, name), h("p", {}, details), stateBadge(state));
const card = (title, note, ...items) => [
  h("header", {}, h("h2", {}, title), h("p", {}, note)),
  h("ul", { class: "list", tabindex: 0, "aria-label": title }, items),
];

function hubsCard({ hubs, witnesses = [], master, provisional }) {
  const without = provisional ? `no Master, ${provisional.name} is provisional` : "no Master";
  const place = (hub) => h("span", { class: "quiet" }, hub.via ? `through ${hub.via}` : hub.endpoint);
  return card("Hubs", master ? `★ ${master.name} is Master` : without,
    [...hubs, ...witnesses].map((hub) => item(hub.name ?? "unknown", [place(hub), tag(hub.role)], hub.state)));
}

const routesCard = (routes) =>
  card("Routes", "", routes.map(({ range, via, state, note }) =>
    item(range, [via && `via ${via}`, h("small", {}, note)], state)));

function membersCard(members, matches) {
  const tags = (member) => Object.entries(member.tags).map((pair) => pair.join("="));
  const isAlive = (member) => member.state === "alive";
  const found = members.filter((member) => matches(member.name, member.state, ...tags(member)))
    .sort((a, b) => isAlive(a) - isAlive(b) || byName(a.name, b.name));
  return card("Members", `${members.filter(isAlive).length} of ${members.length} alive`,
    found.slice(0, MEMBERS_MAX).map((member) => item(member.name, tags(member).map(tag), member.state)),
    found.length > MEMBERS_MAX && h("li", { class: "quiet" }, `and ${found.length - MEMBERS_MAX} more`));
}

function eventText({ text, event, member, name = "" }) {
  return text ?? (member ? `${member.name} ${MEMBER_NEWS[event] ?? event}` : `${event} ${name}`);
}

function eventItem(event) {
  const time = new Date(event.time);
  const format = Date.now() - time < 86400e3 ? clock : day;
  return h("li", { "data-key": event.number, class: event.severity ?? "info" },
    h("time", { title: event.time }, format.format(time)),
    h("p", {}, eventText(event), " ", event.code && h("code", {}, event.code)));
}

export function showLists({ status, matches }, { members, events }) {
  patch(byId("hubs"), hubsCard(status));
  patch(byId("routes"), status.routes?.length > 0 && routesCard(status.routes));
  patch(byId("members"), membersCard(members?.members ?? [], matches));
  patch(byId("events"), events.filter((event) => event.time && matches(eventText(event))).map(eventItem));
}
