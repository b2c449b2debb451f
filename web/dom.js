// Views describe elements with h(), and patch() changes only what differs. So focus, selection and
// scroll positions survive each update. Strings become text nodes and are never parsed as HTML.

const SVG = "http://www.w3.org/2000/svg";
const described = new WeakMap(); // node -> what it was last made from

const flat = (children) => children.flat(Infinity).filter((child) => child || child === 0);

export const byId = (id) => document.getElementById(id);

// The attribute `data-key` ties an element to its row when rows move. Functions become handlers.
export const h = (tag, attributes, ...children) => ({ tag, attributes, children });

function create(parent, { tag }) {
  if (!tag) return document.createTextNode("");
  return document.createElementNS(tag === "svg" ? SVG : parent.namespaceURI, tag);
}

function update(node, wanted, before = {}) {
  if (!wanted.tag) {
    if (node.data !== String(wanted)) node.data = wanted;
    return;
  }
  for (const name in { ...before, ...wanted.attributes }) {
    const value = wanted.attributes[name];
    if (value === before[name]) continue;
    if (name.startsWith("on")) node[name] = value;
    else if (value == null) node.removeAttribute(name);
    else node.setAttribute(name, value);
  }
  patch(node, wanted.children);
}

export function patch(parent, ...children) {
  const keyOf = (child, index) => `${child.tag} ${child.attributes?.["data-key"] ?? index}`;
  const wanted = new Map(flat(children).map((child, index) => [keyOf(child, index), child]));
  const kept = new Map();
  for (const node of [...parent.childNodes]) {
    const key = described.get(node)?.key;
    if (wanted.has(key)) kept.set(key, node);
    else node.remove();
  }
  let next = parent.firstChild;
  for (const [key, child] of wanted) {
    const node = kept.get(key) ?? create(parent, child);
    update(node, child, described.get(node)?.attributes);
    described.set(node, { key, attributes: child.attributes });
    // A node that is moved loses the focus, so the others are moved around it.
    if (node === next || node.contains(document.activeElement)) next = node.nextSibling;
    else parent.insertBefore(node, next);
  }
}

// [down, right] for each arrow key.
export const ARROWS = { ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1] };

export const clamp = (value, low, high) => Math.max(low, Math.min(high, value));
