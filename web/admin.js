// The policy and the audit log. The node serves them only to local admins, so they are polled rather
// than part of the shared event stream.
import { byId, h, patch } from "./dom.js";
import { tag } from "./components.js";
import { duration } from "./format.js";

const POLL_INTERVAL_MS = 10000;
const FORBIDDEN = 403;

const header = (title, note) => h("header", {}, h("h2", {}, title), h("p", {}, note));
const timeText = (time) => new Date(time).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" });

const policyCard = ({ toml, signed, trial_left }) => [
  header("Policy", signed ? `applied ${timeText(signed)}` : "none has been applied"),
  trial_left != null && h("p", { class: "note warning" }, `Reverts in ${duration(trial_left)} unless it is confirmed.`),
  h("pre", { tabindex: 0, "aria-label": "Policy" }, toml),
];

const changeLine = (change) => h("small", {}, `${change.field}: `,
  change.old != null && h("del", {}, change.old), " ", change.new != null && h("ins", {}, change.new));

const recordItem = (record) => h("li", { "data-key": record.id },
  h("p", {}, h("b", {}, record.admin), " ", record.what, record.void && tag("void"), record.changes.map(changeLine)),
  record.time && h("time", { title: record.time }, timeText(record.time)));

const auditCard = ({ records, truncated }) => [
  header("Audit log", truncated ? `the newest ${records.length}; see “ginnel audit --all”` : "newest first"),
  h("ol", { class: "list", tabindex: 0, "aria-label": "Audit log" }, [...records].reverse().map(recordItem)),
];

async function poll(name, card) {
  const response = document.hidden ? null : await fetch(`v1/${name}`).catch(() => null);
  if (response?.status === FORBIDDEN) return patch(byId(name));
  setTimeout(poll, POLL_INTERVAL_MS, name, card);
  if (response?.ok) patch(byId(name), card(await response.json()));
}

export function showAdminViews() {
  poll("policy", policyCard);
  poll("audit", auditCard);
}
