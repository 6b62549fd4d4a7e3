/**
 * Shared sessions while pods are lost, cut off, stopped or full. `CAMPAIGN=real` has the sizes of
 * docs/faults.md. Delays here are the lengths of faults, and the pace of a user.
 */
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../support/eventually.ts";
import { campaign } from "./fault-table.ts";
import { installChart, optedInNamespace } from "./installed.ts";
import { kubectl, openedRig } from "./pod-cluster.ts";
import { cutOff, deleteByForce, signalSidecar } from "./pod-faults.ts";
import { readPod } from "./pod-object.ts";
import { apply, applyPrograms, programPod } from "./program-pods.ts";
import type { Tally } from "./programs/sessions.ts";
import { frontLabels, SharedTier } from "./shared-tier.ts";

vi.setConfig({ testTimeout: 900_000 });

const namespace = "session-faults";
const kept = new SharedTier(namespace, "kept");
const named = (name: string) => ({ namespace, name });
const websOf = (length: number) => Array.from({ length }, (_, it) => `web-${String(it)}`);
const webs = websOf(4);
const maxStalenessMs = 10_000;
const { sessions, awayMs, fronts, idleMs } = campaign.sharing;

function applyWebs(names: readonly string[]): void {
  const pod = { run: ["facts.ts", "stay"], labels: frontLabels, graceSeconds: 5 };
  apply(
    namespace,
    names.map((it) => programPod(it, pod)),
  );
}

/** Prints a row of the table. @returns how often each status came in all. */
function sumUp(what: string, tallies: readonly Tally[]): Tally["statuses"] {
  const statuses: Tally["statuses"] = {};
  for (const [status, count] of tallies.flatMap((it) => Object.entries(it.statuses))) {
    statuses[status] = (statuses[status] ?? 0) + count;
  }
  const slowestMs = Math.max(...tallies.map((it) => it.slowestMs));
  process.stdout.write(`sessions: ${JSON.stringify({ what, statuses, slowestMs })}\n`);
  return statuses;
}

/** Each pod calls for a part of all sessions, and reads a part that another pod wrote. */
function forAll(verb: "write" | "read"): Promise<readonly Tally[]> {
  const share = sessions / webs.length;
  const pods = verb === "write" ? webs : webs.toReversed();
  return Promise.all(
    pods.map((web, at) => kept.load(web, { verb, from: at * share, to: (at + 1) * share })),
  );
}

async function ownTier(name: string, spec: object, pods = webs): Promise<SharedTier> {
  const tier = new SharedTier(namespace, name);
  tier.apply(spec);
  onTestFinished(() => tier.remove());
  await tier.ready(pods);
  return tier;
}

beforeAll(async () => {
  installChart();
  optedInNamespace(namespace);
  applyPrograms(namespace);
  openedRig().addDisks(kept.reliefs.length);
  kept.apply({ ttl: { idle: "2h" }, relief: { aging: { storage: "256Mi" } } });
  applyWebs(webs);
  await kept.ready(webs);
});

afterAll(() => {
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
});

test("every answered write is found, though one keeper after the other is lost", async () => {
  const writes = { areOver: false };
  const writing = forAll("write").finally(() => (writes.areOver = true));
  let lost = 0;
  for (; !writes.areOver || lost < kept.reliefs.length; lost += 1) {
    deleteByForce(named(kept.reliefs[lost % kept.reliefs.length] ?? ""));
    await kept.ready();
  }
  // A write that was tried again may find itself.
  const { 201: made = 0, 204: again = 0 } = sumUp(`written, ${lost} pods lost`, await writing);
  expect(made + again).toBe(sessions);
  expect(sumUp("read after it", await forAll("read"))).toEqual({ 200: sessions });
});

test("while no relay can be reached, no session is said to be gone", async () => {
  const steady = { perSecond: 25, forMs: awayMs + 10_000 };
  const using = Promise.all(webs.map((it) => kept.load(it, { verb: "use", to: 100, steady })));
  await delay(8_000);
  const join = cutOff(kept.reliefs.map(named));
  await delay(awayMs);
  join();
  expect(Object.keys(sumUp("used, relays away", await using))).toEqual(["204", "503"]);
  for (const it of webs) {
    expect(await kept.statuses(it, { verb: "read", to: 1_000 })).toEqual({ 200: 1_000 });
  }
});

/** Stops a pod's sidecar and one relay. @returns what lets them go on. */
function standStill(web: string): () => void {
  const pods = [web, ...kept.reliefs.slice(0, 1)].map(named);
  for (const it of pods) signalSidecar(it, "SIGSTOP");
  return () => {
    for (const it of pods) signalSidecar(it, "SIGCONT");
  };
}

test.each([
  { how: "is cut off", from: sessions, fail: (web: string) => cutOff([named(web)]) },
  { how: "stands still with a relay", from: sessions + 1, fail: standStill },
])("a sign-out everywhere wins over saves, also at a pod that $how", async (fault) => {
  const { how, from, fail } = fault;
  const [absent = "", ...savers] = webs;
  const one = { from, to: from + 1, tag: `user-${from}` };
  await kept.ready();
  expect(await kept.statuses(absent, { ...one, verb: "write" })).toEqual({ 201: 1 });
  const recover = fail(absent);
  const failedAtMs = Date.now();
  const steady = { perSecond: 34, forMs: 35_000 };
  const reading = kept.load(absent, { ...one, verb: "read", steady: { ...steady, perSecond: 10 } });
  const saving = Promise.all(savers.map((it) => kept.load(it, { ...one, verb: "write", steady })));
  const over = delay(30_000).then(recover);
  await delay(10_000);
  await eventually(() => kept.call("web-1", "/revocations", { tag: one.tag }));
  const revokedAtMs = Date.now();
  await over;
  const tallies = [await reading, ...(await saving)];
  // It has heard nothing since then.
  expect((await reading).lastGoodAtMs - failedAtMs).toBeLessThan(maxStalenessMs);
  const statuses = sumUp(`signed out, a pod ${how}`, tallies);
  expect(Object.keys(statuses)).toEqual(expect.arrayContaining(["204", "409"]));
  for (const it of tallies) expect(it.lastGoodAtMs - revokedAtMs).toBeLessThan(maxStalenessMs);
  for (const it of webs) {
    expect(await kept.statuses(it, { ...one, verb: "read" }), it).toEqual({ 410: 1 });
  }
});

test("when a node with two keepers is rebooted, sessions are back and sign-outs hold", async () => {
  const nodes = kept.reliefs.map((it) => readPod(named(it)).spec.nodeName);
  const node = nodes.find((it, at) => nodes.indexOf(it) !== at) ?? expect.fail("none has two");
  await openedRig().rebootNode(node);
  await eventually(() => Promise.all(webs.map((it) => kept.call(it, ""))), {
    ...{ timeoutMs: 240_000, intervalMs: 2_000, what: "programs that run again" },
  });
  expect(sumUp("read after a reboot", await forAll("read"))).toEqual({ 200: sessions });
  const revoked = { verb: "read", from: sessions, to: sessions + 2 } as const;
  expect(await kept.statuses("web-0", revoked)).toEqual({ 410: 2 });
});

test("a full tier refuses new sessions, and those that it has go on", async () => {
  const relief = { expansion: { memory: "16Mi", maxReplicas: 3 } };
  const small = await ownTier("small", { relief });
  const first = { to: 200, sizeBytes: 3_000 };
  expect(await small.statuses("web-0", { ...first, verb: "write" })).toEqual({ 201: 200 });
  const rest = { from: 200, to: 8_000, sizeBytes: 3_000 };
  const filled = sumUp("filled", [await small.load("web-0", { ...rest, verb: "write" })]);
  expect(Object.keys(filled)).toEqual(["201", "507"]);
  const found = await small.statuses("web-1", { ...rest, verb: "read" });
  expect(found).toEqual({ 200: filled[201], 404: filled[507] });
  for (const verb of ["use", "write", "delete"] as const) {
    expect(await small.statuses("web-2", { ...first, verb }), verb).toEqual({ 204: 200 });
  }
});

test("a user who comes to another pod each time stays signed in, with few touches", async () => {
  const all = websOf(fronts);
  kept.remove();
  applyWebs(all);
  const tier = await ownTier("idle", { ttl: { idle: `${idleMs}ms` } }, all);
  const one = { to: 1, tag: "ann" };
  expect(await tier.statuses("web-0", { ...one, verb: "write" })).toEqual({ 201: 1 });
  // A pod that has not caught up with its relay keeps no copy, and sends each use on.
  for (const pod of all) {
    await eventually(async () => (await tier.load(pod, { ...one, verb: "use" })).ownReads > 0, {
      ...{ timeoutMs: 60_000, what: `a copy at ${pod}` },
    });
  }
  const uses: Tally[] = [];
  const endsMs: number[] = [];
  for (let turn = 0; turn < 30; turn += 1) {
    const pace = delay(idleMs / 12);
    uses.push(await tier.load(all[turn % fronts] ?? "", { ...one, verb: "use" }));
    type Listed = { readonly sessions: readonly { readonly expiresAt: string }[] };
    const listed = await tier.call<Listed>("web-0", "/sessions?tag=ann");
    endsMs.push(Date.parse(listed.sessions[0]?.expiresAt ?? ""));
    await pace;
  }
  // The keepers tell the end as a duration, so the same end comes a little different each time.
  const blurMs = 500;
  const movesMs = endsMs.map((it, at) => it - (endsMs[at - 1] ?? it)).filter((it) => it > blurMs);
  expect(sumUp(`used at ${fronts} pods, ${movesMs.length} touches`, uses)).toEqual({ 204: 30 });
  expect(movesMs.length).toBeGreaterThan(5);
  expect(Math.min(...movesMs), movesMs.join(" ")).toBeGreaterThan(idleMs / 10 - blurMs);
});
