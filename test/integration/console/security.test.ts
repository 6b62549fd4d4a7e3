/** Attacks on the console's server. The head of cli/console/server.ts has the rules. */
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type ConsoleCall, type ConsoleClient, startConsole } from "./console-client.ts";
import { type ConsoleFolder, startConsoleFolder } from "./console-folder.ts";
import { eventually } from "../../support/eventually.ts";
import { repository } from "../../support/running-folder.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

let up: ConsoleFolder;
let client: ConsoleClient;
/** A ready job that no attack may cancel. */
let id: string;

beforeAll(async () => {
  up = await startConsoleFolder();
  client = up.client;
  ({ id } = await up.call("web-0", "/v1/demands/thumbnails/jobs", { width: 1 }));
});
afterAll(() => up.remove());

const reads = (): ConsoleCall[] =>
  [
    ...["target", "overview", "demand?name=thumbnails", "jobs", "search?text=a", "workers"],
    "counts?demand=thumbnails",
    ...["tenants?demand=thumbnails&view=managed", "tenant?demand=thumbnails&name=acme"],
    ...["tiers", "sessions?tier=carts&tag=a", `job?id=${id}`, `payloads?id=${id}`],
  ].map((name) => ({ path: `/api/${name}` }));

const changes = (): ConsoleCall[] =>
  Object.entries({
    "change-jobs": { action: "cancel", ids: [id] },
    "cancel-parent": { id },
    "change-matching": { action: "redrive", demand: "thumbnails", code: "BAD", limit: 1 },
    "set-paused": { demand: "thumbnails", isPaused: false },
    "pause-tenant": { demand: "thumbnails", tenant: "acme", reason: "unpaid" },
    "resume-tenant": { demand: "thumbnails", tenant: "acme" },
    "end-sessions": { tier: "carts", tag: "a" },
  }).map(([name, body]) => ({ method: "POST", path: `/api/${name}`, body: JSON.stringify(body) }));

const everyRoute = (): ConsoleCall[] => [...reads(), ...changes()];

async function expectRefused(calls: readonly ConsoleCall[], status: number, by = client) {
  for (const call of calls) {
    const response = await by.call(call);
    expect(response.status, JSON.stringify(call)).toBe(status);
    expect(Object.keys(JSON.parse(response.text))).toEqual(["kind", "message"]);
  }
  expect(await up.call("web-0", `/v1/jobs/${id}`)).toMatchObject({ state: "ready" });
}

const withHeaders = (calls: readonly ConsoleCall[], ...variants: ConsoleCall["headers"][]) =>
  variants.flatMap((headers) => calls.map((call) => ({ ...call, headers })));

test("the unmodified requests succeed (control for the attack tests)", async () => {
  for (const call of [...reads(), ...changes().slice(2)]) {
    expect((await client.call(call)).status, call.path).toBe(200);
  }
});

test("every route refuses a missing, wrong or misplaced token", async () => {
  const { token } = client;
  const wrong = `${token.startsWith("A") ? "B" : "A"}${token.slice(1)}`;
  const values = [undefined, "Bearer", `Bearer ${wrong}`, `Bearer ${token}A`, token, "Bearer é"];
  const variants = values.map((authorization) => ({ authorization }));
  const inCookie = { authorization: undefined, cookie: `token=${token}` };
  await expectRefused(withHeaders(everyRoute(), ...variants, inCookie), 401);
  const disguised = [{ path: `/api/overview?token=${token}` }, { path: "/%61pi/overview" }];
  await expectRefused(withHeaders(disguised, { authorization: undefined }), 401);
});

test("a wrong Host is refused, even with the token and for the page", async () => {
  const { port } = client.url;
  const hosts = ["evil.example", "localhost", "127.0.0.1.evil.example"].map(
    (it) => `${it}:${port}`,
  );
  const variants = [...hosts, "127.0.0.1", "127.0.0.1:1"].map((host) => ({ host }));
  await expectRefused(withHeaders([{ path: "/" }, ...everyRoute()], ...variants), 403);
});

test("a page of another origin is refused, also one on another port", async () => {
  const { origin: own, port } = client.url;
  const origins = ["http://127.0.0.1:8080", `http://localhost:${port}`, `${own}0`, "null", ""];
  await expectRefused(withHeaders(everyRoute(), ...origins.map((origin) => ({ origin }))), 403);
});

test("a change needs POST, Origin and JSON", async () => {
  const types = ["text/plain", "text/plain; application/json", "multipart/form-data", undefined];
  const variants = [{ origin: undefined }, ...types.map((type) => ({ "content-type": type }))];
  await expectRefused(withHeaders(changes(), ...variants), 403);
  const other = (method: string) => changes().map(({ path }) => ({ path, method }));
  await expectRefused([...other("GET"), ...other("PUT")], 404);
});

test("a change with a query is refused", async () => {
  const calls = changes().map((call) => ({ ...call, path: `${call.path}?kind=digest` }));
  await expectRefused(calls, 400);
});

test("bad input is refused, and the console keeps running", async () => {
  const tooMany = JSON.stringify({ action: "cancel", ids: Array(101).fill(id) });
  const bodies = ["{", "null", '{"__proto__":{}}', tooMany];
  const paths = ["jobs?state=x", "jobs?cursor=x", "job?id=../x", "sessions?tier=carts"];
  await expectRefused(
    [
      ...bodies.map((body) => ({ method: "POST", path: "/api/change-jobs", body })),
      ...paths.map((path) => ({ path: `/api/${path}` })),
    ],
    400,
  );
});

test("every response has the content security policy, and no CORS headers or cookies", async () => {
  const preflight = { origin: "http://127.0.0.1:8080", "access-control-request-method": "POST" };
  for (const call of [
    ...["/", "/page.js", "/nowhere", "/jobs/%", "/api/overview"].map((path) => ({ path })),
    { path: "/api/overview", headers: { authorization: undefined } },
    { path: "/api/change-jobs", method: "OPTIONS", headers: preflight },
  ]) {
    const { headers } = await client.call(call);
    expect(headers, call.path).toMatchObject({
      "content-security-policy": "default-src 'self'; frame-ancestors 'none'",
      "cache-control": "no-store",
      "referrer-policy": "no-referrer",
      "x-content-type-options": "nosniff",
    });
    expect(Object.keys(headers).join()).not.toMatch(/access-control|set-cookie/);
  }
});

test("the page's own paths need no token, and no other path is served or forwarded", async () => {
  const index = readFileSync(join(repository, "dist/console/index.html"), "utf8");
  const views = ["/", "/demands/a.b", "/jobs?state=dead", "/workers", "/sessions"];
  views.push("/demands/a/tenants", "/demands/a/tenant?name=..");
  for (const path of [...views, `/jobs/${"A".repeat(256)}`, "/jobs/..%2F..%2Fpackage.json"]) {
    const response = await client.call({ path, headers: { authorization: undefined } });
    expect(response, path).toMatchObject({ status: 200, text: index });
  }
  const paths = [
    ...["/index.html", "/../../package.json", "/..%2Fcli%2Fmain.js", "/page.js/../../cli/main.js"],
    ...["//etc/passwd", "/jobs/%", "/v1/demands", "/api/v1/demands", "/api/constructor"],
  ];
  await expectRefused(
    paths.map((path) => ({ path })),
    404,
  );
});

test("the console listens only on 127.0.0.1", async () => {
  // A listener on all addresses would accept this one too.
  const other = connect(Number(client.url.port), "127.0.0.2");
  await expect(once(other, "connect")).rejects.toMatchObject({ code: "ECONNREFUSED" });
});

test("no response has a sidecar's token, or the console's", async () => {
  const sidecarToken = /\d+\.[-\w]{43}/;
  expect((await up.call("web-0", "/v1/ops-tokens", {})).token).toMatch(sidecarToken);
  for (const call of [{ path: "/" }, ...reads(), ...changes().slice(2)]) {
    const whole = JSON.stringify(await client.call(call));
    expect(whole, call.path).not.toMatch(sidecarToken);
    expect(whole, call.path).not.toContain(client.token);
  }
});

/** Starts the command with an `xdg-open` that records its arguments, or without any. */
async function startInTerminal(flags: readonly string[], hasBrowser = true) {
  const bin = temporaryFolder();
  const opened = join(bin, "opened");
  const script = `#!/bin/sh\necho "$@" > ${opened}\n`;
  if (hasBrowser) writeFileSync(join(bin, "xdg-open"), script, { mode: 0o700 });
  const asTerminal = ["--import", "data:text/javascript,process.stdout.isTTY=true"];
  const env = { ...process.env, PATH: bin };
  const main = join(repository, "dist/cli/main.js");
  const running = await startConsole([up.folder, ...flags], env, [...asTerminal, main]);
  onTestFinished(async () => void (await running.stop()));
  return { ...running, opened };
}

test("--read-only refuses every change in the server, and each run has its own token", async () => {
  // It has no browser either, which is not an error.
  const readOnly = await startInTerminal(["--read-only"], false);
  await expectRefused(changes(), 403, readOnly.client);
  expect(await readOnly.client.read("target", {})).toMatchObject({ isReadOnly: true });
  expect(Buffer.from(readOnly.client.token, "base64url")).toHaveLength(32);
  const authorization = `Bearer ${client.token}`;
  await expectRefused(withHeaders(reads(), { authorization }), 401, readOnly.client);
  expect(await readOnly.stop()).toBe(0);
});

test("the browser gets the token through a private file, and no command line has it", async () => {
  const { client: own, opened, stop } = await startInTerminal([]);
  const file = await eventually(() => readFileSync(opened, "utf8").trim() || undefined);
  expect(readFileSync(file, "utf8")).toContain(own.url.href);
  expect([file, dirname(file)].map((it) => statSync(it).mode & 0o777)).toEqual([0o600, 0o700]);
  const commandLines = readdirSync("/proc").map((pid) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, "utf8");
    } catch {
      return "";
    }
  });
  expect([file, ...commandLines].filter((line) => line.includes(own.token))).toEqual([]);
  await stop();
  expect(existsSync(file)).toBe(false);
});

function connectAsStranger() {
  const socket = connect(Number(client.url.port), "127.0.0.1");
  onTestFinished(() => void socket.destroy());
  return socket.on("error", () => undefined);
}

test("an unauthenticated client that pipelines requests is disconnected after a few", async () => {
  const socket = connectAsStranger();
  let responses = "";
  socket.setEncoding("latin1").on("data", (text: string) => (responses += text));
  const host = client.url.host;
  socket.write(`GET /icon.svg HTTP/1.1\r\nHost: ${host}\r\n\r\n`.repeat(1_000));
  await eventually(() => socket.closed);
  expect(responses.split("HTTP/1.1 200").length).toBeLessThan(10);
});

test("an unauthenticated client cannot hold hundreds of connections or lock the user out", async () => {
  const sockets = Array.from({ length: 400 }, () => connectAsStranger().resume());
  const isMostlyClosed = () => sockets.filter(({ closed }) => closed).length > 200;
  await eventually(isMostlyClosed);
  expect((await client.call({ path: "/api/overview" })).status).toBe(200);
});
