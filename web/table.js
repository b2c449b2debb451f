// A table of nodes that sorts by a column and renders long lists in steps.
import { h } from "./dom.js";

const INITIAL_ROWS = 25;

export const descendingBy = (value) => (a, b) => (value(b) ?? -1) - (value(a) ?? -1);

const classOf = (column) => `col-${column.title.toLowerCase().replace(" ", "-")}`;

// Each column has `title`, `cell` and `compare`, and `ascending` if that is the order of `compare`.
export function nodeTable(columns, { redraw, openDetails }) {
  let sortColumn = columns[0];
  let rowsMax = INITIAL_ROWS;

  function heading(column) {
    const direction = column.ascending ? "ascending" : "descending";
    const onclick = () => {
      sortColumn = column;
      redraw();
    };
    return h("th", { scope: "col", class: classOf(column), "aria-sort": column === sortColumn ? direction : null },
      h("button", { onclick }, column.title));
  }

  function showMore() {
    rowsMax *= 4;
    redraw();
  }

  const row = (node) => h("tr", { "data-key": node.key, onclick: () => openDetails(node.key) },
    columns.map((column) => h("td", { class: classOf(column), "data-title": column.title }, column.cell(node))));

  return (nodes, emptyText, isPage) => !nodes.length ? h("p", { class: "empty" }, emptyText) : [
    h("table", {}, h("thead", {}, h("tr", {}, columns.map(heading))),
      h("tbody", {}, [...nodes].sort(sortColumn.compare).slice(0, isPage ? Infinity : rowsMax).map(row))),
    !isPage && nodes.length > rowsMax &&
      h("button", { class: "pill more", onclick: showMore }, `Show more (${rowsMax} of ${nodes.length})`),
  ];
}
