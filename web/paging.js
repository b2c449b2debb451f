// In a network that exceeds one page, the event stream has only the first nodes. The table then shows
// pages that the node selects and searches.
export const PAGE_ROWS = 50;
const POLL_INTERVAL_MS = 30000; // each request makes the node visit every member
const TYPING_DELAY_MS = 300;
const RETRY_MS = 3000;

// Stores the current page in `state.table`. Returns the functions that select it.
export function pagedTable(state, onChange) {
  let search = null; // while the event stream has every node
  let offset = 0;
  let timer, latest;

  async function load() {
    const request = (latest = { offset });
    const query = new URLSearchParams({ search, offset, limit: PAGE_ROWS });
    const page = document.hidden ? null : await fetch(`v1/table?${query}&hide=revoked&hide=left&hide=stopped`)
      .then((response) => response.json()).catch(() => null);
    if (request !== latest) return;
    timer = setTimeout(load, page?.nodes ? POLL_INTERVAL_MS : RETRY_MS);
    if (!page) return;
    state.table = { nodes: [], peers: [], ...page, ...request };
    onChange();
  }

  function select(newSearch, newOffset, delay) {
    [search, offset, latest] = [newSearch, newOffset, null];
    clearTimeout(timer);
    if (search == null) state.table = null;
    else timer = setTimeout(load, delay);
  }

  return {
    setFilter(filter) {
      const wanted = state.status?.omitted || state.nodes?.omitted ? filter : null;
      if (wanted !== search) select(wanted, 0, TYPING_DELAY_MS);
    },
    turnTo: (newOffset) => select(search, newOffset, 0),
  };
}
