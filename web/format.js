// Formatting of numbers and codes. Unknown values are shown as a dash.

export const DASH = "–";

const rounded = (value) => value.toFixed(value < 9.95 ? 1 : 0);

export const milliseconds = (seconds) => rounded(seconds * 1000);
export const rttText = (seconds) => (seconds == null ? DASH : `${milliseconds(seconds)} ms`);
export const percent = (ratio) => (ratio == null ? DASH : `${ratio && rounded(ratio * 100)}%`);
export const pluralize = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;
export const truncate = (text, maxLength) =>
  text.length <= maxLength ? text : `${text.slice(0, maxLength - 4)}…${text.slice(-3)}`;

function scaled(value, unit) {
  let step = 0;
  for (; value >= 999.5 && step < 4; step++) value /= 1000;
  return `${step ? rounded(value) : Math.round(value)} ${["", "k", "M", "G", "T"][step]}${unit}`;
}
export const rateText = (bits) => scaled(bits, "bit/s");
export const bytesText = (bytes) => scaled(bytes, "B");

export function duration(seconds) {
  const units = [[86400, "d"], [3600, "h"], [60, "min"]];
  const [size, unit] = units.find(([threshold]) => seconds >= threshold) ?? [1, "s"];
  return `${Math.max(0, Math.floor(seconds / size))}\u00a0${unit}`;
}

// "R_SYMMETRIC_NAT" becomes "symmetric NAT".
export function reasonText(code) {
  const words = (code ?? "").replace(/^[RE]_/, "").replaceAll("_", " ").toLowerCase();
  return words.replace(/\b(nat|cgnat|tun|udp|tcp|mtu)\b/g, (word) => word.toUpperCase());
}

export const pathText = ({ kind, via }) => (kind === "none" ? DASH : via ? `${kind} via ${via}` : kind);

export const qualityText = ({ rtt, loss }) => rttText(rtt) + (loss ? ` · ${percent(loss)} loss` : "");
