// Tests the web UI of programs/large_ui.cc in Chromium. Arguments: the output directory and the URL.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { execSync } from "node:child_process";
import { createRequire } from "node:module";

const DOCUMENT_BYTES_MAX = 400e3;
const ELEMENTS_MAX = 6000;
const [outputDir, url] = process.argv.slice(2);
const { chromium } = createRequire(`${outputDir}/`)("playwright-core");
const browser = await chromium.launch({ executablePath: execSync("command -v chromium").toString().trim() });
const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
page.setDefaultTimeout(120000);
const [errors, sizes] = [[], []];
page.on("pageerror", (error) => errors.push(error.stack));
const network = await page.context().newCDPSession(page);
await network.send("Network.enable");
network.on("Network.eventSourceMessageReceived", ({ data }) => sizes.push(data.length));

const texts = (selector) => page.locator(selector).allTextContents();
const names = () => texts("#nodes td.col-name > :first-child");
const shows = (selector, text) => page.locator(selector, { hasText: text }).first().waitFor();

await page.goto(url);
await shows("h1", "9499 peers reachable, 500 offline, 100 unhealthy");
await shows(".pager", "1–50 of 10000");
deepEqual(await texts("#nodes-note"), ["9500 of 10000 online"]);
await shows("#map-note", "501 nodes");
equal((await texts(".base .node.hub")).length, 3);
const elements = await page.locator("*").count();
ok(elements < ELEMENTS_MAX, `${elements} elements`);
await page.screenshot({ path: `${outputDir}/large.png`, fullPage: true });

await page.click(".pager :text('Next')");
await shows(".pager", "51–100 of 10000");
deepEqual((await names()).sort(), Array.from({ length: 50 }, (_, i) => `node-00${50 + i}`));

// The event stream has neither of these nodes.
await page.fill("#filter", "node-9998");
await shows("#nodes-note", "1 of 1 online");
match((await texts("#nodes td")).join("|"), /^node-9998.*\|online\|direct.*\|99\sms\|.*\|ok\|site=s38\|/);
await page.waitForSelector(".base [aria-label^=node-9998]");
await page.click("#nodes td button");
deepEqual(await texts("dialog[open] h2"), ["node-9998"]);
await page.keyboard.press("Escape");
await page.fill("#filter", "node-9999");
await shows("#nodes td.col-state", "offline");

await page.fill("#filter", "unhealthy");
await shows(".pager", "1–50 of 100by");
await page.click(".pager :text('Next')");
await shows(".pager", "51–100 of 100by");
equal((await names()).at(-1), "node-9950");
deepEqual(new Set(await texts("#nodes td.col-health")), new Set(["disk"]));
await page.screenshot({ path: `${outputDir}/large-search.png`, fullPage: true });

deepEqual(errors, []);
ok(sizes.length > 0 && Math.max(...sizes) < DOCUMENT_BYTES_MAX, sizes.join());
console.log(`10,000 nodes: ${elements} elements, largest update ${Math.max(...sizes)} bytes`);
await browser.close();
