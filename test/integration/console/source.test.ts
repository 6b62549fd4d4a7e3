import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { type ConsoleSource, openSource } from "../../../cli/console/source.ts";
import { readHostEnvironment } from "../../../cli/host-environment.ts";
import type { Target } from "../../../cli/target.ts";
import { eventually } from "../../support/eventually.ts";
import { FakeClock } from "../../support/fake-clock.ts";
import { fakeNamespace } from "./fake-namespace.ts";
import { demandManifest } from "../../support/manifests.ts";
import { StandaloneNodes } from "../../support/standalone-nodes.ts";
import { repository } from "../../support/running-folder.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { prepareUp } from "../up/up-folder.ts";
import { UpProcess } from "../../support/up-process.ts";

async function open(target: Target, env: Record<string, string> = {}) {
  const clock = new FakeClock();
  const host = readHostEnvironment({ env, argv: [], cwd: "/", isTerminal: false });
  const source = await openSource(target, host, () => clock.nowMs());
  onTestFinished(() => source.close());
  /** Polls as the page does, until the assertions hold. */
  const soon = (check: () => Promise<unknown>) =>
    eventually(async () => {
      clock.advance(5_000);
      await check();
      return true;
    });
  return { source, clock, soon };
}

/** The Demand `mail` in the pod `mail-0`, and `thumbs` in `web-0`. All have responded once. */
async function shop(user?: object) {
  const cluster = await fakeNamespace(user);
  cluster.addDemand("mail", "mail");
  cluster.addDemand("thumbs", "web");
  const mail = await cluster.addPod("mail-0", "mail");
  const web = await cluster.addPod("web-0", "web");
  const opened = await open({
    kind: "cluster",
    namespace: "shop",
    kubeconfig: { path: cluster.kubeconfig },
  });
  const live = () => eventually(async () => (await opened.source.status()).silent.length === 0);
  return { ...cluster, ...opened, mail, web, live };
}

async function rowsOf(source: ConsoleSource): Promise<string[]> {
  const { demands } = await source.status();
  return demands.map(({ name, numbers, counts }) =>
    numbers === "unknown" ? `${name} unknown` : `${name} ${numbers} ${counts.ready}`,
  );
}

describe("a namespace as the console's source", () => {
  test("is listed at most every 5 s, and each pod is queried over one connection", async () => {
    const { source, clock, api, kubelet, live, mail, web } = await shop();
    const lists = () => api.requests.filter(({ url }) => url.includes("/demands")).length;
    await Promise.all([live(), source.status("mail"), source.endpoints()]);
    expect(source.target).toEqual({ kind: "cluster", name: "shop", context: "fake" });
    expect(await rowsOf(source)).toEqual(["mail live 3", "thumbs live 3"]);
    clock.advance(2_000);
    await Promise.all([source.status(), source.status("thumbs"), source.status("thumbs")]);
    await eventually(() => web.reports === 2);
    expect([lists(), mail.reports]).toEqual([1, 1]);
    clock.advance(3_000);
    await source.status();
    expect([lists(), kubelet.requestedForwards.length]).toEqual([2, 2]);
  });

  test("a frozen pod is named, has unknown numbers, and blocks no request", async () => {
    const { source, clock, soon, live, web } = await shop();
    await live();
    web.isFrozen = true;
    clock.advance(5_000);
    // Had it waited for the pod's timeout, it would have no numbers.
    expect(await rowsOf(source)).toEqual(["mail live 3", "thumbs live 3"]);
    await eventually(async () => (await rowsOf(source)).includes("thumbs unknown"));
    const silent = [{ pod: "web-0", reason: "no response within 5000 ms" }];
    expect(await source.status()).toMatchObject({ silent });
    expect(await source.endpoints("thumbs")).toEqual({ endpoints: [], silent });
    expect(await source.endpoints("mail")).toMatchObject({
      endpoints: [{ name: "mail-0" }],
      silent: [],
    });
    web.isFrozen = false;
    await soon(async () => expect(await rowsOf(source)).toContain("thumbs live 3"));
  });

  test("a report from before a long pause is not shown", async () => {
    const { source, clock, live, web } = await shop();
    await live();
    web.isFrozen = true;
    clock.advance(60_000);
    expect(await rowsOf(source)).toContain("thumbs stored 7");
  });

  test("the connection to a deleted pod is closed", async () => {
    const { source, clock, live, web } = await shop();
    await live();
    expect(web.connections).toBe(1);
    web.remove();
    clock.advance(5_000);
    expect((await source.endpoints()).endpoints).toMatchObject([{ name: "mail-0" }]);
    await eventually(() => web.connections === 0);
  });

  test("at most 100 pods are queried, those of the open Demand first", async () => {
    const { source, soon, kubelet, addPod } = await shop();
    for (let index = 0; index < 100; index++) await addPod(`other-${index}`, "other");
    const { endpoints, silent } = await source.endpoints();
    expect([endpoints.length, silent.at(-1)?.pod]).toEqual([100, "web-0"]);
    await soon(async () => expect((await source.status()).silent).toHaveLength(2));
    expect(new Set(kubelet.requestedForwards).size).toBe(100);
    expect((await source.status()).problems.map(({ code }) => code)).toContain("NOT_ALL_ASKED");
    expect((await source.endpoints("thumbs")).endpoints).toMatchObject([{ name: "web-0" }]);
  });

  test("without port forwards, it shows stored numbers, names the permission and retries one pod", async () => {
    const { source, clock, soon, kubelet } = await shop();
    for (const pod of ["mail-0", "web-0"])
      kubelet.refused.set(`shop/${pod}`, { status: 403, body: "" });
    const named = expect.stringContaining("may not create pods/portforward");
    await eventually(async () => (await source.status()).problems.length > 0);
    expect(await source.status()).toMatchObject({
      silent: [],
      problems: [{ code: "NOT_LIVE", text: named }],
    });
    expect(await rowsOf(source)).toEqual(["mail stored 7", "thumbs stored 7"]);
    clock.advance(5_000);
    const [web] = (await source.endpoints("thumbs")).endpoints;
    const call = { method: "GET", path: "/", timeoutMs: 1_000 } as const;
    await expect(web?.request(call)).rejects.toMatchObject({ message: named });
    await soon(() =>
      source.status().then(() => expect(kubelet.requestedForwards.length).toBeGreaterThan(7)),
    );
    // At the start, and as the first pod of `thumbs`.
    expect(
      kubelet.requestedForwards.filter((it) => it.includes("web-0")).length,
    ).toBeLessThanOrEqual(2);
    kubelet.refused.clear();
    await soon(async () => expect(await rowsOf(source)).toEqual(["mail live 3", "thumbs live 3"]));
  });

  test("a lost API server is an error until it is back", async () => {
    const { source, clock, live, api } = await shop();
    await live();
    const failure = { response: "reset", times: 1_000 } as const;
    const heal = api.fail(failure);
    clock.advance(5_000);
    await expect(source.status()).rejects.toMatchObject({ code: "UNREACHABLE" });
    heal();
    clock.advance(5_000);
    await live();
  });

  test("an exec plugin runs again when its token has expired, once for all pods", async () => {
    const [program, runs] = ["plugin.cjs", "runs"].map((it) => join(temporaryFolder(), it)) as [
      string,
      string,
    ];
    writeFileSync(
      program,
      `const fs = require("node:fs");
      fs.appendFileSync(${JSON.stringify(runs)}, "x");
      const token = fs.readFileSync(${JSON.stringify(runs)}, "utf8");
      const expirationTimestamp = token === "x" ? "2020-01-01T00:00:00Z" : "2120-01-01T00:00:00Z";
      console.log(JSON.stringify({ status: { token, expirationTimestamp } }));`,
    );
    const { live, api, kubelet } = await shop({
      exec: { command: process.execPath, args: [program] },
    });
    await live();
    expect(api.requests[0]?.headers.authorization).toBe("Bearer xx");
    expect([kubelet.headers.authorization, readFileSync(runs, "utf8")]).toEqual([
      "Bearer xx",
      "xx",
    ]);
  });
});

test("a folder may start late, lose a sidecar and stop, and tokens are renewed", async () => {
  const places = prepareUp();
  const env = { XDG_RUNTIME_DIR: places.runtimeFolder };
  const { source, soon } = await open({ kind: "folder", folder: places.folder }, env);
  await expect(source.status()).rejects.toMatchObject({ code: "NOT_RUNNING" });
  const sidecar = [process.execPath, join(repository, "dist/sidecar/main.js")];
  const up = new UpProcess({ ...places, sidecar });
  await up.ready();
  const searches = async (): Promise<void> => {
    expect(await rowsOf(source)).toEqual(["thumbnails live 0"]);
    const [web] = (await source.endpoints("thumbnails")).endpoints;
    const body = JSON.stringify({ index: "i", query: "*" });
    const call = { method: "POST", path: "/v1/tiers/none/search", body, timeoutMs: 5_000 } as const;
    expect(await web?.request(call)).toMatchObject({ status: 401 });
    const response = await web?.request({ ...call, needsToken: true });
    expect(response).toMatchObject({ body: { code: "UNKNOWN_TIER" } });
  };
  await soon(searches);

  // The worker stands by, so the queue is silent only when both sidecars are.
  const pids = ["web-0", "worker-0"].map((pod) => up.sidecarPidOf(pod));
  for (const pid of pids) process.kill(pid, "SIGSTOP");
  try {
    await soon(async () => expect(await rowsOf(source)).toEqual(["thumbnails unknown"]));
    const { silent } = await source.status("thumbnails");
    expect(silent.map(({ pod }) => pod)).toContain("web-0");
  } finally {
    for (const pid of pids) process.kill(pid, "SIGCONT");
  }
  process.kill(up.sidecarPidOf("web-0"), "SIGKILL");
  await soon(searches);
  up.child.kill("SIGTERM");
  await up.ended;
  await soon(() => expect(source.status()).rejects.toMatchObject({ code: "NOT_RUNNING" }));
});

test("a node of `spillway run` is read while it runs, and is an error while it does not", async () => {
  const nodes = await StandaloneNodes.create();
  const demand = demandManifest((it) => (it.spec.contract = { json: "words" }));
  writeFileSync(nodes.path("demand.yaml"), JSON.stringify(demand));
  nodes.writeNode("r1", { roles: ["sidecar"], labels: { app: "web" } });
  const { source, soon } = await open({ kind: "node", file: nodes.path("r1.yaml") });
  await expect(source.status()).rejects.toMatchObject({ code: "NOT_RUNNING" });
  await nodes.start(["r1"]);
  await soon(async () => expect(await rowsOf(source)).toEqual(["thumbnails live 0"]));
  const [node] = (await source.endpoints("thumbnails")).endpoints;
  const call = { method: "GET", path: "/v1/queues/jobs", timeoutMs: 5_000 } as const;
  expect(await node?.request({ ...call, needsToken: true })).toMatchObject({ body: { jobs: [] } });
  await nodes.stop(["r1"]);
  await soon(() => expect(source.status()).rejects.toMatchObject({ code: "NOT_RUNNING" }));
});
