// Components shared by several views.
import { h } from "./dom.js";
import { rateText } from "./format.js";

const CHART_RATE_MIN = 50e3; // minimum y-axis range in bit/s, so that background traffic looks small

export const stateBadge = (state) => h("span", { class: `state ${state}` }, state);

export const small = (text) => text && h("small", {}, text);
export const tag = (text) => text && h("span", { class: "tag" }, text);
export const colored = (color, text) => h("span", { class: `colored ${color}` }, text);

// Only peers have a path, and thus details to open.
export const nameCell = ({ name, role, addresses, path, ephemeral }) => [
  h(path ? "button" : "b", {}, name),
  role !== "peer" && tag(role === "hub" ? "hub" : "WireGuard"),
  ephemeral && tag("ephemeral"),
  small(addresses[0]),
];

export const stat = (name, ...value) => h("div", {}, h("dt", {}, name), h("dd", {}, value));

// Plots the last five minutes of throughput: received as an area, sent as a line.
export function chart({ rx = [0, 0], tx = [0, 0] } = {}) {
  const peak = Math.max(...rx, ...tx);
  const y = (rate) => (29 - (rate / Math.max(peak, CHART_RATE_MIN)) * 27).toFixed(1);
  const points = (rates) => rates.map((rate, i) => `${i},${y(rate)}`).join(" ");
  const box = { viewBox: `0 0 ${rx.length - 1} 30`, preserveAspectRatio: "none" };
  return h("svg", { class: peak ? "chart" : "chart idle", role: "img", ...box },
    h("title", {}, peak ? `up to ${rateText(peak)} in the last five minutes` : "idle for five minutes"),
    h("path", { class: "area", d: `M0,29 ${points(rx)}V29Z` }),
    h("path", { class: "rx", d: `M${points(rx)}` }),
    h("path", { class: "tx", d: `M${points(tx)}` }));
}

export const ratePair = (rx, tx) => [
  h("span", { class: "rx", title: "received" }, `↓ ${rateText(rx)}`),
  h("span", { class: "tx", title: "sent" }, `↑ ${rateText(tx)}`),
];
