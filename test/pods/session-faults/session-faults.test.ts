/**
 * Shared sessions while pods and nodes are lost, cut off, stopped or full. `CAMPAIGN=real` has the
 * sizes of docs/background/faults.md. Delays here are the lengths of faults, and the pace of a
 * user.
 *
 * The tests of the first group mostly wait, so they run side by side, each with a tier of its own.
 * One of them lets a node die. That node is drained first, and then gets only one relief pod.
 */
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { campaign } from "../fault-table.ts";
import { installChart, optedInNamespace } from "../installed.ts";
import { kubectl, kubectlAside, openedRig, readAside } from "../pod-cluster.ts";
import { cutNode, cutOff, killPod, signalSidecar } from "../pod-faults.ts";
import { type PodObject, readPod } from "../pod-object.ts";
import { apply, applyPrograms } from "../program-pods.ts";
import type { Tally } from "../programs/sessions.ts";
import { frontPod, type RunningLoad, SharedTier, sumUp } from "../shared-tier.ts";

vi.setConfig({ testTimeout: 1_800_000 });

const namespace = "session-faults";
const named = (name: string) => ({ namespace, name });
const namesOf = (prefix: string, length: number) =>
  Array.from({ length }, (_, it) => `${prefix}-${String(it)}`);
const webs = namesOf("web", 4);
const { sessions, awayMs, fronts, idleMs } = campaign.sharing;
const patient = { timeoutMs: 240_000, intervalMs: 2_000 };

const endAll = (loads: readonly RunningLoad[]) => Promise.all(loads.map(({ end }) => end()));

beforeAll(() => {
  installChart();
  optedInNamespace(namespace);
  applyPrograms(namespace);
});

afterAll(() => {
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
});

const surviving = new SharedTier(namespace, "dead-node");
const isolated = new SharedTier(namespace, "isolated");
/** The example's web program uses the tier of this name. */
const revoked = new SharedTier(namespace, "sessions");
const absents = ["cut-off", "stopped"] as const;
let doomedNode = "";

describe.concurrent("session faults (concurrent tests)", () => {
  const tiers = [surviving, isolated, revoked];

  beforeAll(async () => {
    const nodes = kubectl(["get", "nodes", "-o", "jsonpath={.items[*].metadata.name}"]).split(" ");
    doomedNode = nodes.findLast((it) => it !== openedRig().controlNode) ?? "";
    const everything = ["--force", "--ignore-daemonsets", "--delete-emptydir-data"];
    kubectl(["drain", doomedNode, ...everything, "--disable-eviction"]);
    const unreachable = { key: "node.kubernetes.io/unreachable", operator: "Exists" };
    const tolerations = [{ ...unreachable, effect: "NoExecute", tolerationSeconds: 0 }];
    surviving.apply({ pods: { tolerations } });
    // The operator must not move these to the doomed node while that is uncordoned.
    const pods = { nodeSelector: { "kubernetes.io/hostname": openedRig().controlNode } };
    isolated.apply({ pods });
    revoked.apply({ pods });
    apply(namespace, [
      ...webs.map((it) => frontPod(it)),
      ...absents.map((it) => frontPod(it, { onlyOf: revoked.name, hasWeb: true })),
    ]);
    for (const tier of tiers) await tier.ready([...webs, ...absents]);
  });

  afterAll(() => {
    kubectl(["uncordon", doomedNode]);
    for (const tier of tiers) tier.remove();
    kubectl(["-n", namespace, "delete", "pod", ...absents, "--wait=false"]);
  });

  test("a tier recovers by itself when a node dies and a second relief container restarts", async (it) => {
    const [dead = "", restarted = ""] = surviving.reliefs;
    const readDead = () => readAside<PodObject>(["-n", namespace, "pod", dead]);
    kubectl(["uncordon", doomedNode]);
    await kubectlAside(["-n", namespace, "delete", "pod", dead]);
    await surviving.ready();
    kubectl(["cordon", doomedNode]);
    const { metadata, spec } = await readDead();
    expect(spec.nodeName).toBe(doomedNode);
    const before = { to: 500 };
    const after = { from: 500, to: 1_000 };
    await writeAll(surviving, before);
    const user = await surviving.begin("web-1", { ...before, verb: "use", perSecond: 10 });
    // Its pod runs on, which is the harder case.
    const rejoin = cutNode(doomedNode);
    it.onTestFinished(rejoin);
    await eventually(async () => (await readDead()).metadata.deletionTimestamp, patient);
    signalSidecar(named(restarted), "SIGKILL");
    await writeAll(surviving, after);
    expect(await surviving.statuses("web-2", { verb: "read", to: 1_000 })).toEqual({ 200: 1_000 });
    expect((await readDead()).metadata.uid, "works before the replacement").toBe(metadata.uid);
    await eventually(async () => (await readDead()).metadata.uid !== metadata.uid, patient);
    await surviving.ready();
    await rejoin();
    const events = ["get", "events", "--field-selector", "reason=ReliefPodReplaced"];
    expect(kubectl(["-n", namespace, ...events])).toContain(dead);
    expect(await surviving.statuses("web-3", { verb: "read", to: 1_000 })).toEqual({ 200: 1_000 });
    const { 503: _, ...others } = sumUp("used, a dead node and a restart", [await user.end()]);
    expect(Object.keys(others)).toEqual(["204"]);
  });

  test("no session is reported as missing while all relief pods are unreachable", async (it) => {
    const all = { to: 100 };
    await writeAll(isolated, all);
    const load = { ...all, verb: "use", perSecond: 10 } as const;
    const users = await Promise.all(webs.map((web) => isolated.begin(web, load)));
    const join = cutOff(isolated.reliefs.map(named), it.onTestFinished);
    await Promise.all([delay(awayMs), isolated.has("Ready=False NoPrimary")]);
    join();
    await isolated.has("Ready=True Serving");
    expect(Object.keys(sumUp("used, relief pods away", await endAll(users)))).toEqual([
      "204",
      "503",
    ]);
    expect(await isolated.statuses("web-1", { ...all, verb: "read" })).toEqual({ 200: 100 });
  });

  test("a sign-out everywhere wins over saves, even at a partitioned or stopped pod", async (it) => {
    const [revoker = "", ...savers] = webs;
    const one = { to: 1, tag: "ann" };
    await writeAll(revoked, one);
    const visit = { ...one, verb: "visit", perSecond: 10 } as const;
    // These pods have no probe, so they are ready before their programs listen.
    const visitors = await Promise.all(
      absents.map((at) => eventually(() => revoked.begin(at, visit))),
    );
    const stopped = ["stopped", ...revoked.reliefs.slice(0, 1)].map(named);
    const save = { ...one, verb: "write", perSecond: 34 } as const;
    const saving = await Promise.all(savers.map((web) => revoked.begin(web, save)));
    const join = cutOff([named("cut-off")], it.onTestFinished);
    for (const pod of stopped) signalSidecar(pod, "SIGSTOP");
    const recovered = delay(30_000).then(() => {
      join();
      for (const pod of stopped) signalSidecar(pod, "SIGCONT");
    });
    const { statuses, endedAtMs } = await revoked.load(revoker, { ...one, verb: "revoke" });
    await recovered;
    expect(statuses).toEqual({ 200: 1 });
    for (const pod of [...webs, ...absents]) {
      expect(await revoked.statuses(pod, { ...one, verb: "read" }), pod).toEqual({ 410: 1 });
    }
    const tallies = await endAll([...visitors, ...saving]);
    const seen = Object.keys(sumUp("signed out, pods cut off and stopped", tallies));
    expect(seen).toEqual(expect.arrayContaining(["200", "204", "401", "409"]));
    for (const { lastGoodAtMs } of tallies) expect(lastGoodAtMs).toBeLessThanOrEqual(endedAtMs);
  });
});

// Its 20 pods would starve the other tests of a small machine, so it runs alone.
test("a user who reaches a different pod each time stays signed in, with few touches", async (it) => {
  const idle = new SharedTier(namespace, "idle");
  const pods = namesOf("idle", fronts);
  idle.apply({}, `${idleMs}ms`);
  it.onTestFinished(() => {
    idle.remove();
    kubectl(["-n", namespace, "delete", "pod", "--selector", `tier=${idle.name}`]);
  });
  for (const name of pods) apply(namespace, [frontPod(name, { onlyOf: idle.name })]);
  await idle.ready(pods);
  const one = { to: 1, tag: "ann" };
  const requests = 30;
  const paceMs = idleMs / 12;
  await idle.load("idle-0", { ...one, verb: "write" });
  const tallies: Tally[] = [];
  // Each request has an `exec` of its own. Of 20 that stayed open for minutes, one timed out.
  for (let request = 0; request < requests; request += 1) {
    const use = idle.load(pods[request % fronts] ?? "", { ...one, verb: "use" });
    const [tally] = await Promise.all([use, delay(paceMs)]);
    tallies.push(tally);
  }
  const expiriesMs = tallies.flatMap((it) => it.expiriesMs);
  // An expiry travels as a duration, so the same one is a little different in each response.
  const touches = expiriesMs.filter((it, at) => it - (expiriesMs[at - 1] ?? it) > paceMs / 2);
  const statuses = sumUp(`used at ${fronts} pods, ${touches.length} touches`, tallies);
  expect(statuses).toEqual({ 204: requests });
  const spanMs = Math.max(...expiriesMs) - Math.min(...expiriesMs);
  expect(touches.length).toBeGreaterThan(5);
  expect(touches.length).toBeLessThanOrEqual(spanMs / (idleMs / 10));
});

/** Writes sessions at one pod. A write that was tried again may find itself. */
async function writeAll(tier: SharedTier, range: { readonly from?: number; readonly to: number }) {
  const { 201: made = 0, 204: again = 0 } = await tier.statuses("web-0", {
    ...range,
    verb: "write",
  });
  expect(made + again).toBe(range.to - (range.from ?? 0));
}

test("a full tier refuses new sessions, and keeps serving existing ones", async ({
  onTestFinished,
}) => {
  const full = new SharedTier(namespace, "full");
  full.apply({ expansion: { memory: "16Mi", maxReplicas: 3 } });
  onTestFinished(() => full.remove());
  await full.ready();
  const first = { to: 200, sizeBytes: 3_000 };
  await writeAll(full, first);
  const rest = { from: 200, to: 6_000, sizeBytes: 3_000 };
  const filled = sumUp("filled", [await full.load("web-0", { ...rest, verb: "write" })]);
  expect(Object.keys(filled)).toEqual(["201", "507"]);
  const found = await full.statuses("web-1", { ...rest, verb: "read" });
  expect(found).toEqual({ 200: filled[201], 404: filled[507] });
  for (const verb of ["use", "write", "delete"] as const) {
    expect(await full.statuses("web-2", { ...first, verb }), verb).toEqual({ 204: 200 });
  }
});

describe("relief pods with disks", () => {
  const kept = new SharedTier(namespace, "kept");

  beforeAll(async () => {
    openedRig().addDisks(kept.reliefs.length);
    kept.apply({ aging: { storage: "256Mi" } });
    await kept.ready();
  });

  /** Each pod begins to call for a part of a range. It reads a part that another pod wrote. */
  function beginAll(verb: "write" | "read", from: number, count: number) {
    const share = count / webs.length;
    const pods = verb === "write" ? webs : webs.toReversed();
    const part = (at: number) => ({ verb, from: from + at * share, to: from + (at + 1) * share });
    return Promise.all(pods.map((web, at) => kept.begin(web, part(at))));
  }

  const readAll = async (what: string) =>
    sumUp(what, await endAll(await beginAll("read", 0, sessions)));

  test("no acknowledged write is lost when relief pods are killed one after another", async () => {
    const { kills } = campaign;
    const tallies: Tally[] = [];
    for (let round = 0; round < kills; round += 1) {
      const writers = await beginAll("write", (round * sessions) / kills, sessions / kills);
      killPod(named(kept.reliefs[round % kept.reliefs.length] ?? ""));
      const [ended] = await Promise.all([endAll(writers), kept.ready().then(() => delay(2_000))]);
      tallies.push(...ended);
    }
    const { 201: made = 0, 204: again = 0 } = sumUp(`written, ${kills} pods killed`, tallies);
    expect(made + again).toBe(sessions);
    expect(await readAll("read after it")).toEqual({ 200: sessions });
  });

  test("when a node with two relief pods is rebooted, sessions are back and sign-outs hold", async () => {
    const one = { from: sessions, to: sessions + 1, tag: "ann" };
    await writeAll(kept, one);
    expect(await kept.statuses("web-1", { ...one, verb: "revoke" })).toEqual({ 200: 1 });
    const nodes = kept.reliefs.map((it) => readPod(named(it)).spec.nodeName);
    const node = nodes.find((it, at) => nodes.indexOf(it) !== at) ?? expect.fail("none has two");
    await openedRig().rebootNode(node);
    await eventually(async () => {
      const all = await Promise.all(webs.map((it) => kept.statuses(it, { ...one, verb: "read" })));
      expect(all.filter((it) => 503 in it)).toEqual([]);
      return true;
    }, patient);
    // That was one partition, and the others may get their primaries later.
    const statuses = await eventually(async () => {
      const read = await readAll("read after a reboot");
      return 503 in read ? undefined : read;
    }, patient);
    expect(statuses).toEqual({ 200: sessions });
    expect(await kept.statuses("web-0", { ...one, verb: "read" })).toEqual({ 410: 1 });
  });
});
