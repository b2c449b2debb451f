// Follows the node's stream of documents. A hidden tab closes it, so that the node can rest.

const TOPICS = ["status", "silent", "members", "map", "rates"];
const EVENTS_MAX = 200; // older ones are forgotten
const RETRY_MS = 1500;
const SILENCE_MS = 15000; // then the connection counts as lost

// Fills `state` with the newest document of each topic, and calls `changed` after each.
export function follow(state, changed) {
  let source, timer;
  let eventCount = 0;

  function after(delay, task) {
    clearTimeout(timer);
    timer = setTimeout(task, delay);
  }

  function lost() {
    source.close();
    state.lostAt ??= new Date();
    after(RETRY_MS, connect);
    changed();
  }

  function on(name, take) {
    source.addEventListener(name, ({ data }) => {
      after(SILENCE_MS, lost);
      state.lostAt = null;
      take(JSON.parse(data));
      changed();
    });
  }

  function connect() {
    source?.close();
    clearTimeout(timer);
    if (document.hidden) return;
    source = new EventSource("v1/live");
    source.onopen = () => (state.events = []); // the node sends the recent ones again
    source.onerror = lost;
    after(SILENCE_MS, lost);
    for (const topic of TOPICS) on(topic, (value) => (state[topic] = value));
    on("clock", (time) => (state.clockAhead = Date.parse(time) - Date.now()));
    on("event", (event) => {
      state.events = [{ ...event, number: eventCount++ }, ...state.events].slice(0, EVENTS_MAX);
    });
  }

  document.addEventListener("visibilitychange", connect);
  connect();
}
