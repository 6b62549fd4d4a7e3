/** Programs with the SDK, and real sidecars that are paused, cut off or have wrong clocks. */
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { type TierPlan, TierProcesses } from "../../support/tier-processes.ts";
import { codeOf, idsOf, TierUsers } from "./tier-users.ts";
import { clockSkewEnv, hasFaketime } from "./clock-skew.ts";

/** The default run ends the faults as soon as the sign-out has been checked. */
const faultMs = 30_000;

async function startTier(plan: TierPlan) {
  const tier = await TierProcesses.start(plan);
  const users = new TierUsers(tier);
  onTestFinished(async () => {
    await users.close();
    tier.close();
    expect(tier.crashes).toEqual([]);
  });
  return { tier, users };
}

test("a sign-out everywhere applies at once, even at pods that save, pause or are partitioned", async () => {
  const { tier, users } = await startTier({ fronts: 6, reliefs: 3 });
  const own = idsOf("ann", 12);
  const others = idsOf("bea", 12);
  await users.write("web-0", own, { tags: ["ann"] });
  await users.write("web-0", others, { tags: ["bea"] });
  const cachedAt = (front: string) =>
    own.filter((id) => Buffer.isBuffer(users.at(front).getLocal(id)));
  // Three pods change the first session 100 times a second. They see it as a web framework does.
  const saves: Promise<unknown>[] = [];
  const saving = setInterval(() => {
    const sessions = users.at(`web-${1 + (saves.length % 3)}`);
    saves.push(sessions.set("ann-0", "changed").then(() => "saved", codeOf));
  }, 10);
  onTestFinished(() => clearInterval(saving));
  await eventually(async () => {
    for (const front of tier.fronts) await users.check(front, own);
    return saves.length > 10 && tier.fronts.every((front) => cachedAt(front).length >= 11);
  });
  const undos = [tier.pause("web-4"), tier.cut(tier.reliefs, ["web-5"])];
  const revoke = () => eventually(() => users.at("web-0").revoke({ tag: "ann" }));
  await revoke();
  const savesBefore = saves.length;
  expect(tier.fronts.flatMap(cachedAt)).toEqual([]);

  // The same again, while a primary of some sessions is paused too.
  undos.push(tier.pause("relief-0"));
  await eventually(() => users.at("web-0").revoke({ tag: "bea" }));
  await delay(faultMs);
  clearInterval(saving);
  for (const undo of undos) undo();
  expect(await Promise.all(saves.slice(savesBefore))).not.toContain("saved");
  for (const front of tier.fronts.toReversed()) {
    const read = (id: string) => eventually(async () => [await users.at(front).get(id)]);
    const found = await Promise.all([...own, ...others].map(read));
    expect(found.flat().filter(Boolean), front).toEqual([]);
  }
});

test("a relay that is stopped fails no call, and one that is killed loses no session", async () => {
  const { tier, users } = await startTier({ fronts: 2, reliefs: 1, relays: 2 });
  const ids = idsOf("ann", 20);
  for (const front of tier.fronts) await users.write(front, ids);
  const channelsAt = (relay: string) => tier.metricOf(relay, "spillway_relay_channels");
  const state = { isRunning: true };
  const writing = tier.fronts.map(async (front) => {
    const codes = new Set<string>();
    const write = () => users.at(front).set("bea", front);
    while (state.isRunning) codes.add(await write().then(() => "saved", codeOf));
    return [...codes];
  });
  await tier.end("relay-0", "SIGTERM");
  await eventually(async () => (await channelsAt("relay-1")) === 2);
  await tier.start("relay-0");
  await tier.ready();
  await tier.end("relay-1", "SIGTERM");
  await eventually(async () => (await channelsAt("relay-0")) === 2);
  state.isRunning = false;
  expect(await Promise.all(writing)).toEqual([["saved"], ["saved"]]);

  await tier.start("relay-1");
  expect(await users.check("web-1", ids)).toEqual([]);
  await tier.end("relay-0", "SIGKILL");
  await users.write("web-0", ids);
  expect(await users.check("web-1", ids)).toEqual([]);
});

skipUnless(hasFaketime, "needs faketime")("sessions with a clock skew of one hour", () => {
  test("no user is signed out, and a sign-out still applies an hour later", async () => {
    const aheadS: Record<string, number> = { "relief-1": 3_600, "web-1": 3_600 };
    const envOf = (name: string) => clockSkewEnv(aheadS[name] ?? 0);
    const { tier, users } = await startTier({ fronts: 2, reliefs: 3, envOf });
    // By default, sessions live for 30 minutes.
    const usual = idsOf("usual", 50);
    await users.write("web-0", usual.slice(0, 25));
    await users.write("web-1", usual.slice(25));
    for (const id of ["ann", "bea"]) {
      await users.write("web-0", [id], { tags: [id], ttlMs: 3 * 3_600_000 });
    }
    await users.at("web-1").revoke({ tag: "ann" });
    expect(await users.check("web-1", usual)).toEqual([]);
    // The pod with the wrong clock is now needed for every majority.
    await tier.end("relief-0", "SIGKILL");
    await users.write("web-1", usual.slice(0, 25));
    expect(await users.check("web-0", usual)).toEqual([]);

    await Promise.all(tier.reliefs.map((name) => tier.end(name, "SIGKILL")));
    for (const name of tier.reliefs) aheadS[name] = 3_600;
    await Promise.all(tier.reliefs.map((name) => tier.start(name)));
    expect(await users.check("web-0", ["bea"])).toEqual([]);
    await eventually(async () => (await users.at("web-0").get("usual-0")) === undefined);
    const save = () => users.at("web-1").set("ann", "late").catch(codeOf);
    await eventually(async () => (await save()) !== "SESSIONS_AWAY");
    expect(await users.at("web-0").get("ann")).toBeUndefined();
  });
});
