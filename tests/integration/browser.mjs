// Tests alice's web UI in Chromium. test_web_ui_browser.py starts it and passes the lab as JSON.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { execFileSync, execSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";

const TIMEOUT_MS = 60000;
const HOSTILE = "<img src=x onerror=window.hacked=1>";
const lab = JSON.parse(process.argv[2]);
const { chromium } = createRequire(`${lab.outputDir}/`)("playwright-core");
const ginnel = (name, ...args) => execFileSync(lab.ginnel, ["--dir", lab.nodes[name].dir, ...args], { stdio: "pipe" });
const query = (...args) => JSON.parse(ginnel("alice", "--json", ...args));
const adminUrl = () => query("status", "--ui").url.slice(0, -1);
let url = adminUrl();

const browser = await chromium.launch({ executablePath: execSync("command -v chromium").toString().trim() });
const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
const [requests, errors, results] = [[], [], []];
page.on("request", (request) => requests.push(request.url()));
page.on("pageerror", (error) => errors.push(error.stack));
// Only hubs and admins' nodes have the audit log.
page.on("console", (message) => message.type() === "error" && !message.location().url.endsWith("/v1/audit") &&
  errors.push(message.text()));

const texts = (selector) => page.locator(selector).allTextContents();
const values = (selector, name) => page.$$eval(selector, (all, key) => all.map((one) => one.getAttribute(key)), name);
const focused = () => page.evaluate(() => document.activeElement.ariaLabel ?? document.activeElement.textContent);
const screenshot = (name, fullPage = true) => page.screenshot({ path: `${lab.outputDir}/${name}.png`, fullPage });
const press = async (...keys) => {
  for (const key of keys) await page.keyboard.press(key);
};

// Retries an assertion, because the UI and the CLI sample a changing network at different times.
async function eventually(assertion) {
  for (const end = Date.now() + TIMEOUT_MS; ; await sleep(200)) {
    try {
      return await assertion();
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

async function check(text, body) {
  const [passed, detail] = await body().then((summary) => [true, summary], (error) => [false, error.stack]);
  results.push(passed);
  console.log(`${passed ? "ok     " : "FAILED "} ${text}${detail ? `: ${detail}` : ""}`);
}

// Asserts that `text` starts with `value * factor`, allowing for rounding.
function assertDisplays(text, value, factor) {
  const [shown, expected] = [parseFloat(text), value * factor];
  ok(value == null ? isNaN(shown) : Math.abs(shown - expected) <= (expected < 9.9 ? 0.051 : 0.51), `${text} for ${value}`);
}

// Proxies the node's static files, but replaces the event stream with `frames`, one per second.
async function replay(frames) {
  const server = createServer(async (request, response) => {
    if (request.url.startsWith("/v1/why")) return response.end(JSON.stringify(frames[0].why ?? {}));
    if (request.url !== "/v1/live") {
      const file = await fetch(url + request.url);
      return response.writeHead(file.status, Object.fromEntries(file.headers)).end(await file.text());
    }
    response.writeHead(200, { "Content-Type": "text/event-stream" });
    for (let i = 0; !response.destroyed; i++, await sleep(1000)) {
      for (const [topic, value] of Object.entries(frames[i % frames.length])) {
        response.write(`event: ${topic}\ndata: ${JSON.stringify(value)}\n\n`);
      }
    }
  });
  await new Promise((done) => server.listen(0, "127.0.0.1", done));
  await page.goto(`http://127.0.0.1:${server.address().port}`);
}

await page.goto(`${url}/`);

await check("the headline summarizes the peers", () => eventually(async () => {
  deepEqual(await texts("h1"), ["8 peers reachable, 1 relayed, 2 offline"]);
  deepEqual(await texts("h1 .bad"), []);
  deepEqual(query("status").peers.map((peer) => peer.state).sort(), ["down", "down", ...Array(8).fill("online")]);
}));

await check("table, map and matrix agree with status --json", async () => {
  const { self } = query("status");
  const peers = query("status").peers.filter(({ state }) => state !== "down");
  equal((await texts("#matrix tbody tr")).length, peers.length + 1);
  deepEqual((await texts("#nodes td.col-name > :first-child")).sort(),
    [self, ...query("status").peers].map(({ name }) => name).sort());
  equal((await texts("main table")).length, 2); // with the matrix
  for (const { name } of peers) await eventually(async () => {
    const { id, state, path, rtt, loss, repair, addresses } = query("status").peers.find((peer) => peer.name === name);
    const cells = await texts(`#nodes [data-key="${id ?? name}"] td`);
    ok(cells[0].startsWith(name) && cells[0].endsWith(addresses[0]) && cells[1].startsWith(state), cells.join());
    assertDisplays(cells[3], rtt, 1000);
    assertDisplays(cells[4], repair.mode === "on" ? repair.loss : loss, 100);
    equal((await texts(`.base .node.${state}[data-key="${id ?? name}"]`)).length, 1);
    ok(cells[2].startsWith(path.kind));
    equal((await texts(`.base .link.${path.kind}[data-key="${[id, self.id].sort().join(" ")}"]`)).length, 1);
    assertDisplays((await values(`#matrix [title^="alice ↔ ${name}: ${path.kind},"]`, "title"))[0].split(", ")[1], rtt, 1000);
  });
});

await check("links between other nodes agree with map --json", () => eventually(async () => {
  await sleep(1000); // hubs answer one map request per second
  const { nodes, links } = query("map");
  const name = (id) => nodes.find((node) => node.id === id).name;
  const others = links.filter(({ from, to }) => ![from, to].some((id) => ["alice", "laptop"].includes(name(id))));
  ok(others.length >= 20, `${others.length} links`);
  for (const { from, to, path, rtt } of others) {
    equal((await texts(`.base .link.${path}[data-key="${[from, to].sort().join(" ")}"]`)).length, 1);
    assertDisplays(await page.$eval(`#matrix [title^="${name(from)} ↔ ${name(to)}: ${path},"]`, (cell) => cell.innerText), rtt, 1000);
  }
  return `${others.length} links`;
}));

await check("Master, members, events and rate history", () => eventually(async () => {
  ok((await texts("#hubs header"))[0].includes(`${query("status").master.name} is Master`));
  match((await texts("#nodes"))[0], /app=postgres/);
  match((await texts("#uplinks li"))[0], /sent .*B, received .*B/);
  match((await texts("#events"))[0], /bob is online/);
  match((await texts("#nodes tr:has-text('nas') .chart"))[0], /up to .*bit/);
}));

const machineRow = (name) => texts(`#nodes tr:has(:text-is("${name}")) td`).then((cells) => cells.join("|"));

await check("a peer lists machines with tags, routes and expiry", () => eventually(async () => {
  match(await machineRow("db"), /\|online\|.*\|role=db.*routes 172\.30\.0\.0\/24\|–\|in 8\d\sd/);
  match(await machineRow("laptop"), /\|offline\d+\s\w+ ago\|/);
}));

await check("light and dark themes, and no overflow at 360 px", async () => {
  await screenshot("light");
  await page.emulateMedia({ colorScheme: "dark" });
  await screenshot("dark");
  await page.screenshot({ path: `${lab.outputDir}/readme.png`, clip: { x: 0, y: 0, width: 1280, height: 698 } });
  await page.emulateMedia({ colorScheme: "light" });
  await page.setViewportSize({ width: 360, height: 740 });
  await eventually(async () => deepEqual(await page.$$eval("html, .card", (all) =>
    all.filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.textContent)), []));
  await screenshot("narrow");
  await page.setViewportSize({ width: 1280, height: 800 });
});

await check("peer details agree with why --json", async () => {
  await page.click(".base [aria-label^='ship'] path");
  await eventually(async () => {
    const { attempts } = query("why", "ship");
    deepEqual(await texts("dialog ul:not(.comparison) li .state"), attempts.map(({ result }) => result));
    ok((await texts("dialog .fix")).includes(attempts.find(({ fix }) => fix).fix));
  });
  await screenshot("why", false);
  await press("Escape");
  await page.mouse.move(0, 0);
});

await check("peer details compare paths", async () => {
  const comparison = [{ via: null, rtt: 0.24, loss: 0.15, cost: 0.459, age: 40 },
    { via: "hub-a", rtt: 0.06, loss: 0, cost: 0.06, selected: true }];
  await page.route("**/v1/why/*", (route) => route.fulfill({ json: { comparison } }));
  await page.click("#nodes button:text-is('ship')");
  await eventually(async () =>
    match((await texts(".comparison li")).join(), /direct.*15% loss.*cost 459 ms, measured .*via hub-a.*selected/s));
  await press("Escape");
  await page.unroute("**/v1/why/*");
});

await check("peer details list ACL denials", async () => {
  const file = `${lab.nodes.alice.dir}/ginnel.toml`;
  const before = readFileSync(file, "utf8");
  const configure = (text) => {
    writeFileSync(file, text);
    ginnel("alice", "config", "reload");
  };
  configure(`${before}\n[[allow]]\nfrom = ["alice"]\nto = ["db"]\nwhat = ["tcp/5432"]\n`);
  await page.click("#nodes button:text-is('nas')");
  await eventually(async () => ok((await texts("dialog"))[0].includes(query("why", "nas").refused[0].text)));
  await sleep(3000);
  await eventually(async () => match((await texts("h1"))[0], /^8 peers reachable/)); // our pings still pass
  configure(before);
  await press("Escape");
});

await check("keyboard navigation works, and updates preserve the focus", async () => {
  const assertOpens = async (name) => {
    const before = (await focused()).split(":")[0];
    await press("Enter");
    deepEqual(await texts("dialog[open] h2"), [name]);
    await press("Escape");
    await sleep(1500);
    equal((await focused()).split(":")[0], before);
  };
  await press("/", "n", "a", "s");
  await eventually(async () => deepEqual(await texts("#nodes td button"), ["nas"]));
  await press("Escape");
  await eventually(async () => equal((await texts(".base .node")).length, 9));
  await press("Tab", ...Array(4).fill("ArrowRight"));
  await assertOpens("bob");
  await screenshot("focus", false);
  await press("Tab", "ArrowRight");
  await assertOpens("hub-b");
  await press("Tab", "Tab", "Tab", "Tab", "Enter");
  await eventually(async () => equal((await texts("#nodes td button"))[0], "ship")); // the longest RTT
  await press(...Array(7).fill("Tab"));
  await assertOpens("ship");
  const stops = [];
  while (stops.length < 50 && stops.at(-1) !== "Metrics") stops.push(await press("Tab").then(focused));
  deepEqual(stops.slice(-7), ["Events", "Hubs", "Uplinks", "Routes", "Policy", "JSON", "Metrics"]);
});

await check("HTML in tags and events is escaped", async () => {
  ginnel("bob", "tags", `note=${HOSTILE}`);
  ginnel("bob", "event", HOSTILE);
  await eventually(async () => ok((await texts("#nodes, #events")).every((text) => text.includes(HOSTILE))));
  deepEqual(await texts("main img"), []);
});

await check("a hub shows other nodes' problems, but no policy or audit log to a remote viewer", async () => {
  const address = `${query("status", "hub-a").peer.addresses[0]}:7780`;
  ginnel("hub-a", "config", "set", "http.listen", address);
  ginnel("hub-a", "config", "set", "http.public", "true");
  ginnel("hub-a", "config", "reload");
  ginnel("db", "config", "set", "tun.open_firewall", "no");
  ginnel("db", "config", "reload");
  const setPolicy = (policy) => execSync(`nsenter -n -t ${lab.nodes.db.pid} iptables -P FORWARD ${policy}`);
  const hubPage = await browser.newPage({ viewport: page.viewportSize() });
  await hubPage.goto(`http://${address}`);
  const assertHealth = (text) => eventually(async () =>
    equal(await hubPage.textContent('#nodes tr:has(:text-is("db")) .col-health'), text));
  await assertHealth("ok");
  setPolicy("DROP");
  await assertHealth("forwarding");
  match(await hubPage.textContent("#health"), /db: the host firewall drops/);
  match(await hubPage.textContent("#overview"), /1 unhealthy.*1 problem/);
  equal((await hubPage.textContent("#admin")).trim(), "");
  await hubPage.screenshot({ path: `${lab.outputDir}/hub.png`, fullPage: true });
  setPolicy("ACCEPT");
  await assertHealth("ok");
  await hubPage.close();
});

await check("a local admin sees the policy and the audit log", async () => {
  ginnel("alice", "admin", "add", "--root-key", `${lab.nodes["hub-a"].dir}/state/root.key`);
  await eventually(async () => query("audit"));
  await page.reload();
  await eventually(async () => {
    deepEqual(await texts("#policy pre"), [query("policy", "show").toml]);
    deepEqual(await values("#audit li", "data-key"), query("audit").records.map(({ id }) => id).reverse());
    ok((await texts("#audit ins")).some((text) => text.includes("db")));
  });
  await screenshot("admin");
});

for (const [name, what] of [["carol", "an idle peer"], ["nas", "a busy peer"], ["hub-c", "a hub"]]) {
  await check(`${what} is killed`, async () => {
    const { id } = query("status", name).peer;
    const shown = (state) => page.waitForFunction((selector) => document.querySelector(selector) && Date.now(),
      `#nodes [data-key="${id}"] ${state}`, { polling: 20 }).then((time) => time.jsonValue());
    await shown(".online");
    const killed = Date.now();
    process.kill(lab.nodes[name].pid, "SIGKILL");
    const times = [(await shown(".unresponsive")) - killed, (await shown(".offline")) - killed];
    deepEqual(await texts(`#matrix th[title="${name}"], h1 .bad`), []);
    return `unresponsive after ${times[0]} ms, offline after ${times[1]} ms`;
  });
}

await check("health hints agree with status --json", () => eventually(async () => {
  const fixes = query("status").health.map(({ fix }) => fix);
  ok(fixes.length > 0);
  deepEqual(await texts("#health .fix"), fixes);
  await page.evaluate(() => scrollTo(0, 0));
  await screenshot("unhealthy");
}));

await check("no external requests, CSP violations or script errors", async () => {
  deepEqual([...requests.filter((one) => !one.startsWith(`${url}/`)), ...errors], []);
  return `${requests.length} requests`;
});

await check("the UI reports a lost connection and an expired token, and reconnects", async () => {
  for (const [key, value, text] of [["listen", "off", /Disconnected/], ["listen", "auto", /expired/], ["public", "true", /^live$/]]) {
    ginnel("alice", "config", "set", `http.${key}`, value);
    ginnel("alice", "config", "reload");
    await eventually(async () => match((await texts("#live"))[0], text));
  }
  url = adminUrl();
  await page.goto(`${url}/`);
  errors.length = 0;
});

await check("a hidden tab receives no updates", async () => {
  const sent = () => execSync("ss -Htni state established sport = :7780").toString().match(/bytes_sent:\d+/g);
  await page.evaluate(() => Object.defineProperty(document, "hidden", { value: true })
    .dispatchEvent(new Event("visibilitychange")));
  await eventually(async () => deepEqual(sent(), await sleep(3000).then(sent)));
});

await check("a hub lists its whole registry, and 270 offline machines raise no alarm", async () => {
  const [status, nodes] = ["status", "nodes"].map((command) => JSON.parse(ginnel("hub-a", "--json", command)));
  const [peer, entry] = [status.peers, nodes.nodes].map((all) => all.find(({ name }) => name === "laptop"));
  const jobs = Array.from({ length: 270 }, (_, i) => ({ id: `C${i}`, name: `runner-${i}` }));
  status.peers.push(...jobs.map((job) => ({ ...peer, ...job })));
  nodes.nodes.push(...jobs.map((job) => ({ ...entry, ...job })),
    { ...entry, id: "Cold", name: "attic", state: "expired", until: "2020-01-01T00:00:00Z", tags: { note: HOSTILE } });
  await replay([{ status: { ...status, health: [] }, nodes }]);
  await page.fill("#filter", "attic");
  await eventually(async () => match(await machineRow("attic"), /\|note=<img.*\|expired2020-01-01$/));
  await page.fill("#filter", "");
  await page.waitForSelector("#nodes .more");
  await screenshot("machines");
  deepEqual(await texts("h1 .bad, #matrix [title^=runner], .base [aria-label^=runner]"), []);
  await page.fill("#filter", "role=db");
  await eventually(async () => deepEqual(await texts("#nodes td button"), ["db"]));
  deepEqual(await texts("#nodes td.col-version"), [status.self.version]);
});

// Certificates cannot contain such names, so inject them into captured responses.
await check("HTML in names is escaped everywhere", async () => {
  const real = JSON.stringify({ status: query("status"), members: query("members"), why: query("why", "ship") });
  const keys = ["name", "network", "via", "endpoint", "text", "fix", "remote"];
  await replay([JSON.parse(real, (key, value) => (value && keys.includes(key) ? HOSTILE : value))]);
  await page.click("#nodes td button");
  await page.waitForSelector("dialog li");
  deepEqual(await texts("dialog h2, #node-name b"), [HOSTILE, HOSTILE]);
  deepEqual([await values("img", "src"), await page.evaluate(() => window.hacked), errors], [["icon.svg"], undefined, []]);
});

await check("500 nodes from the simulator", async () => {
  await replay(readFileSync(`${lab.outputDir}/crowd.jsonl`, "utf8").trim().split("\n").map((line) => JSON.parse(line)));
  await eventually(async () => equal((await texts(".base .node")).length, 500));
  const drawn = await page.evaluate(() => performance.now());
  await screenshot("crowd");
  await page.focus(".base .self");
  const measured = page.evaluate(async () => {
    const times = [];
    while (times.length < 600) times.push(await new Promise(requestAnimationFrame));
    return times.slice(1).map((time, i) => Math.round(time - times[i])).sort((a, b) => a - b);
  });
  for (let i = 0; i < 40; i++, await sleep(200)) await (i < 25 ? press("ArrowLeft") : page.mouse.wheel(0, 60));
  const gaps = await measured;
  const [note] = await texts("#map-note");
  await page.fill("#filter", "node-499");
  await eventually(async () => deepEqual(await texts("#nodes td button"), ["node-499"]));
  deepEqual(errors, []);
  return `${note.split(" ·")[0]} drawn after ${Math.round(drawn)} ms; frame times during typing, scrolling and updates: ` +
    `median ${gaps[300]} ms, 95% ${gaps[569]} ms, longest ${gaps.at(-1)} ms`;
});

await browser.close();
const failed = results.filter((passed) => !passed).length;
console.log(`${results.length - failed} passed, ${failed} failed`);
process.exit(failed ? 1 : 0);
