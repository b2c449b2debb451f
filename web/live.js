// Subscribes to the node's server-sent events. Hidden tabs disconnect to avoid loading the node.

const TOPICS = ["status", "silent", "members", "map", "rates", "nodes"];
const EVENTS_MAX = 200; // older events are discarded
const RETRY_MS = 1500;
const IDLE_TIMEOUT_MS = 15000;

// Stores the latest document of each topic in `state`, and calls `onChange` after every update.
export function subscribe(state, onChange) {
  let source, timer;
  let eventCount = 0;

  function schedule(delay, task) {
    clearTimeout(timer);
    timer = setTimeout(task, delay);
  }

  function onDisconnect() {
    // The browser closes the source after an HTTP error, but does not reveal the status.
    if (source.readyState === EventSource.CLOSED) {
      fetch(".", { method: "HEAD" }).then(({ status }) => (state.isExpired = status === 403), () => {});
    }
    source.close();
    state.disconnectedAt ??= new Date();
    schedule(RETRY_MS, connect);
    onChange();
  }

  function on(name, handler) {
    source.addEventListener(name, ({ data }) => {
      schedule(IDLE_TIMEOUT_MS, onDisconnect);
      state.disconnectedAt = null;
      handler(JSON.parse(data));
      onChange();
    });
  }

  function connect() {
    source?.close();
    clearTimeout(timer);
    if (document.hidden) return;
    source = new EventSource("v1/live");
    source.onopen = () => (state.events = []); // the node replays recent events
    source.onerror = onDisconnect;
    schedule(IDLE_TIMEOUT_MS, onDisconnect);
    for (const topic of TOPICS) on(topic, (value) => (state[topic] = value));
    on("clock", (time) => (state.clockOffset = Date.parse(time) - Date.now()));
    on("event", (event) => {
      state.events = [{ ...event, number: eventCount++ }, ...state.events].slice(0, EVENTS_MAX);
    });
  }

  document.addEventListener("visibilitychange", connect);
  connect();
}
