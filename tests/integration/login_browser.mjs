// Runs an OpenID provider, and uses the login page in Chromium. test_login_browser.py starts it.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { execFileSync, execSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { createRequire } from "node:module";

const lab = JSON.parse(process.argv[2]);
const require = createRequire(`${lab.modulesDir}/`);
const { chromium } = require("playwright-core");
const { Provider } = await import(require.resolve("oidc-provider"));
const SITE = "https://login.example.org/";
const ANN = "ann@example.org";
const shell = (line, input) => execFileSync(lab.shell[0], [...lab.shell.slice(1), line], { input }).toString();
const query = (command) => JSON.parse(shell(`ginnel ${command} --json`));
const devices = () => query(`nodes --owner ${ANN}`).nodes;
const tls = { key: readFileSync(lab.key), cert: readFileSync(lab.cert) };

// Any password works. The login is the email address.
const provider = new Provider("https://id.example.org:8443", {
  clients: [{ client_id: "ginnel", client_secret: "secret", redirect_uris: [`${SITE}callback`] }],
  claims: { email: ["email", "email_verified"] },
  pkce: { required: () => true },
  findAccount: (_, sub) => ({
    accountId: sub,
    claims: () => ({ sub, email: sub, email_verified: sub.startsWith("silent") ? undefined : !sub.startsWith("unverified") }),
  }),
});
createServer(tls, provider.callback()).listen(8443);
createServer(tls, (_, response) => response.setHeader("Content-Type", "text/html").end(
  `<form method=post action=${SITE}><button name=action value=token>Win</button></form><iframe src=${SITE}></iframe>`)).listen(9443);

const browser = await chromium.launch({
  executablePath: execSync("command -v chromium").toString().trim(),
  args: ["--host-resolver-rules=MAP * 127.0.0.1", "--no-proxy-server"],
});

async function signIn(email, extraHTTPHeaders = {}) {
  const page = await (await browser.newContext({ ignoreHTTPSErrors: true, extraHTTPHeaders })).newPage();
  page.setDefaultTimeout(120000);
  await page.goto(SITE);
  await page.fill("[name=login]", email);
  await page.fill("[name=password]", "any");
  await page.click("button:text('Sign-in')");
  await page.click("button:text('Continue')");
  await page.waitForURL(SITE);
  return page;
}

async function check(text, body) {
  await body();
  console.log(`ok  ${text}`);
}

const ann = await signIn("Ann@example.org", { OIDC_CLAIM_email: "ben@example.org", "OIDC-CLAIM-email": "ben@example.org" });

await check("the owner comes from the provider, not from a header", async () => equal(await ann.textContent("b"), ANN));

await check("a node joins with the token", async () => {
  await ann.click("text=Get a token");
  const token = await ann.textContent("#token");
  const join = (await ann.textContent("pre")).match(/ginnel join[^&]*/)[0];
  shell(`GINNEL_DIR=/var/lib/laptop ${join} --no-tun`, `${token}\n`);
  deepEqual(devices().map(({ role, tags }) => [role, tags]), [["peer", { role: "staff" }]]);
});

await check("the QR code on the screen and the download both have the configuration", async () => {
  await ann.click("text=Back");
  await ann.click("text=Get a WireGuard");
  const config = await ann.textContent("#config");
  match(config, /^PrivateKey = /m);
  const image = `${lab.modulesDir}/client.png`;
  await ann.screenshot({ path: image, fullPage: true });
  equal(execFileSync("zbarimg", ["-q", "--raw", "--nodbus", image]).toString().trim(), config.trim());
  const [download] = await Promise.all([ann.waitForEvent("download"), ann.click("text=download the file")]);
  equal(readFileSync(await download.path(), "utf8"), config);
});

await check("a device can be extended until an admin shortens its access", async () => {
  shell(`ginnel wg export phone --owner ${ANN} --tag role=staff --until 1d`);
  await ann.click("text=Back");
  await ann.click("tr:has-text('phone') button");
  await ann.waitForSelector("[role=status]");
  ok(Date.parse(devices().find(({ name }) => name === "phone").end) > Date.now() + 29 * 86400e3);
  shell("ginnel nodes set phone --until 2d");
  await ann.click("text=Back");
  match(await ann.textContent("tr:has-text('phone')"), /Set by an admin/);
  await ann.screenshot({ path: `${lab.modulesDir}/devices.png` });
});

await check("other sites can neither submit the form nor frame the page", async () => {
  const before = query("audit");
  // The first is on the same site, so its request has the session's cookie.
  for (const host of ["wiki.example.org", "evil.example"]) {
    await ann.goto(`https://${host}:9443/`);
    equal(await ann.frames()[1].locator("button").count(), 0);
    await ann.click("text=Win");
    await ann.waitForURL(SITE);
    if (host === "wiki.example.org") match(await ann.textContent("[role=alert]"), /did not come from this page/);
  }
  deepEqual(query("audit"), before);
});

await check("unverified, foreign and offboarded people are refused", async () => {
  shell(`ginnel revoke --owner ${ANN}`);
  for (const [email, reason] of [["unverified@example.org", /not verified/], ["silent@example.org", /not verified/],
    ["eve@evil.example", /must end in/], [ANN, /offboarded/]]) {
    const page = await signIn(email);
    match(await page.textContent("[role=alert]"), reason);
    await page.context().close();
  }
});

await browser.close();
process.exit(0);
