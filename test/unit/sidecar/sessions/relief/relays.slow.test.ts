import { describe, expect, test } from "vitest";
import type { TierEvent } from "../../../../../sidecar/sessions/service/session-values.ts";
import {
  encodeFrontMessages,
  relayedService,
  relayService,
} from "../../../../../sidecar/sessions/wire/channel-codec.ts";
import { relayDrainMs } from "../../../../../sidecar/sessions/relief/relays.ts";
import { type RigOptions, SharedSessionsRig } from "../shared-sessions-rig.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";
import { valueOf } from "../tier-rig.ts";

const renewal = encodeFrontMessages([{ type: "request", id: 1 }]);

function start(options: RigOptions = {}, reliefs = 1): Promise<SharedSessionsRig> {
  return SharedSessionsRig.start(reliefs, temporaryFolder(), { relays: 2, ...options });
}

/** `web-0` depends on `relay-0`. `web-1` has no relays, and is connected to the relief pod. */
async function startWithDirectWriter(): Promise<SharedSessionsRig> {
  const rig = await start({ relays: 1 });
  await rig.configurePod("web-1", { relays: [] });
  await rig.cluster.time.elapse(2_000);
  return rig;
}

function channelsAt(rig: SharedSessionsRig, relay: string): number | undefined {
  return rig.tiersOf(relay).relayStates[0]?.forwardedChannels;
}

/** Of `relay-0` and `relay-1`, the one with more channels comes first. */
function byUse(rig: SharedSessionsRig): [string, string] {
  const isFirst = (channelsAt(rig, "relay-0") ?? 0) >= (channelsAt(rig, "relay-1") ?? 0);
  return isFirst ? ["relay-0", "relay-1"] : ["relay-1", "relay-0"];
}

/** Both fronts write and read one session without a pause, so calls are always in flight. */
async function underLoad(rig: SharedSessionsRig, change: () => Promise<unknown>) {
  const { time } = rig.cluster;
  const result = { failures: [] as string[], slowestMs: 0 };
  const state = { isRunning: true };
  const work = async (front: string): Promise<void> => {
    const sessions = rig.sessionsOf(front);
    while (state.isRunning) {
      const startMs = time.nowMs();
      const written = await sessions.write("ann", { value: Buffer.from(front) });
      for (const it of [written, await sessions.read("ann")]) {
        if (!it.ok) result.failures.push(it.refusal.detail);
      }
      result.slowestMs = Math.max(result.slowestMs, time.nowMs() - startMs);
    }
  };
  const working = Promise.all(["web-0", "web-1"].map(work));
  await time.elapse(50);
  await change();
  await time.elapse(300);
  state.isRunning = false;
  await rig.after(working);
  return result;
}

/** Opens a channel by hand, and sends a message on it. @returns what happens first. */
async function tryChannel(
  rig: SharedSessionsRig,
  [from, to]: readonly [string, string],
  [service, firstMessage]: readonly [string, string],
  message = renewal,
): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>();
  const channels = rig.channelsOf(from);
  const handler = { onMessage: () => resolve("served"), onLost: () => resolve("closed") };
  const channel = channels.open(to, service, handler) ?? expect.fail("there is no connection");
  channels.send(channel, Buffer.from(firstMessage));
  channels.send(channel, Buffer.from(message));
  return rig.after(promise);
}

describe("a tier with relays", () => {
  test("has its fronts connected to two relays each, and to no relief pod", async () => {
    const rig = await start({ fronts: 8, relays: 3 }, 3);
    const relays = ["relay-0", "relay-1", "relay-2"];
    expect(rig.peersOf("relief-0")).toEqual([...relays, "relief-1", "relief-2"]);
    const relay = expect.stringMatching(/^relay-/);
    expect(rig.peersOf("web-0")).toEqual([relay, relay]);
    const counts = relays.map((it) => channelsAt(rig, it) ?? 0);
    expect(counts.reduce((sum, count) => sum + count)).toBe(8 * 3);
    expect(Math.min(...counts)).toBeGreaterThan(0);
  });

  test("invalidates the cache of one front before another's write is acknowledged", async () => {
    const rig = await start({}, 3);
    await rig.write("web-0", "ann", "a");
    expect(await rig.read("web-0", "ann")).toBe("a from front");
    await rig.write("web-1", "ann", "b");
    expect(await rig.read("web-0", "ann")).toBe("b from relief");
  });

  test("lists and revokes by tag, and reports the events of other pods", async () => {
    const rig = await start();
    const events: TierEvent["kind"][] = [];
    const sessions = rig.sessionsOf("web-1");
    sessions.subscribe(({ kind }) => events.push(kind));
    await rig.cluster.time.elapse(100);
    await rig.write("web-0", "phone", "a", { tags: ["ann"] });
    const page = await rig.after(sessions.list({ tag: "ann", limit: 9, withValues: true }));
    expect(valueOf(page).sessions).toHaveLength(1);
    await rig.after(sessions.revoke({ tag: "ann" }));
    expect(await rig.read("web-0", "phone")).toBe("SESSION_REVOKED");
    expect(events).toEqual(["missed", "arrive", "revoke"]);
  });

  test("passes on the goodbye of a front, so that no write waits for its lease", async () => {
    const rig = await start();
    await rig.write("web-0", "ann", "a");
    await rig.tiersOf("web-0").close();
    const startMs = rig.cluster.time.nowMs();
    await rig.write("web-1", "ann", "b");
    expect(rig.cluster.time.nowMs() - startMs).toBeLessThan(100);
  });

  test("follows a member to another node", async () => {
    const rig = await start();
    await rig.write("web-0", "ann", "a");
    await rig.kill("relief-0");
    const nodes = new Map([["relief-0", "successor"]]);
    await rig.startPod("successor", "relief-0", { nodes });
    await rig.configureAll({ nodes });
    expect(await rig.read("web-1", "ann")).toBe("a from relief");
  });

  test("serves a node that is a front, a relay and a relief pod at once", async () => {
    const rig = await start({ relays: 0 });
    const participants = { relays: ["relief-0"], fronts: new Set(["web-0", "web-1", "relief-0"]) };
    await rig.configureAll(participants);
    await rig.write("web-0", "ann", "a");
    expect(await rig.read("relief-0", "ann")).toBe("a from relief");
    expect(channelsAt(rig, "relief-0")).toBe(2);
    expect(rig.tiersOf("relief-0").states()).toHaveLength(1);
  });
});

describe("a change of relays", () => {
  test("fails no call while a relay drains, and no write waits for a lease", async () => {
    const rig = await start({}, 3);
    const [used, other] = byUse(rig);
    const { failures, slowestMs } = await underLoad(rig, async () => {
      await rig.after(rig.tiersOf(used).leave());
      // A process that exits in order delivers what it has sent.
      await rig.cluster.time.elapse(5);
      await rig.kill(used);
    });
    expect(failures).toEqual([]);
    expect(slowestMs).toBeLessThan(200);
    expect(channelsAt(rig, other)).toBe(6);
  });

  test.for([
    ["relief-0", "used", "web-0", "web-1"],
    ["used", "web-0", "web-1", "relief-0"],
    ["web-0", "web-1", "relief-0", "used"],
  ])("fails no call when a relay is removed, and %s learns of it first", async (order) => {
    const rig = await start();
    const [used, other] = byUse(rig);
    const { failures } = await underLoad(rig, async () => {
      for (const pod of order) {
        await (pod === "used"
          ? rig.configurePod(used)
          : rig.configurePod(pod, { relays: [other] }));
        await rig.cluster.time.elapse(200);
      }
    });
    expect(failures).toEqual([]);
    expect(channelsAt(rig, other)).toBe(2);
  });

  test("fails no call when a tier gets its first relay, even one that is slow to start", async () => {
    const rig = await start({ relays: 0 });
    const participants = { relays: ["relay-0"] };
    await rig.configureAll(participants);
    await rig.cluster.time.elapse(8_000);
    const { failures } = await underLoad(rig, async () => {
      await rig.startPod("relay-0", "relay-0", participants);
      await rig.configureAll(participants);
      await rig.cluster.time.until(() => channelsAt(rig, "relay-0") === 2, 5_000, "the move");
    });
    expect(failures).toEqual([]);
    await rig.cluster.time.elapse(31_000);
    expect(rig.peersOf("relief-0")).toEqual(["relay-0"]);
  });

  test("fails no call when a tier loses its last relay", async () => {
    const rig = await start({ relays: 1 });
    const { failures } = await underLoad(rig, async () => {
      for (const pod of ["relief-0", "web-0", "web-1"]) await rig.configurePod(pod, { relays: [] });
      await rig.cluster.time.until(() => channelsAt(rig, "relay-0") === 0, 2_000, "the move");
      await rig.kill("relay-0");
    });
    expect(failures).toEqual([]);
  });
});

describe("a relay", () => {
  test.for(["is killed", "closes its channels"])(
    "that %s does not cut its fronts' leases short, and no front reads an old value",
    async (fault) => {
      const rig = await startWithDirectWriter();
      await rig.write("web-0", "ann", "a");
      await (fault === "is killed" ? rig.kill("relay-0") : rig.tiersOf("relay-0").close());
      expect(await rig.read("web-0", "ann")).toBe("a from front");
      expect(await rig.write("web-1", "ann", "b")).toBe("ok");
      expect(await rig.read("web-0", "ann")).toBe("SESSIONS_AWAY");
    },
  );

  test("that drains makes its fronts stop reading before a write is acknowledged", async () => {
    const rig = await startWithDirectWriter();
    await rig.write("web-0", "ann", "a");
    await rig.after(rig.tiersOf("relay-0").leave());
    expect(await rig.write("web-1", "ann", "b")).toBe("ok");
    expect(await rig.read("web-0", "ann")).toBe("SESSIONS_AWAY");
  });

  test("that is cut off from the relief pod is replaced by the next", async () => {
    const rig = await start({ fronts: 1 });
    const [used, other] = byUse(rig);
    await rig.write("web-0", "ann", "a");
    rig.cluster.network.halfOpen(used, "relief-0");
    await rig.cluster.time.elapse(1_100);
    expect(await rig.read("web-0", "ann")).toBe("a from relief");
    expect(channelsAt(rig, other)).toBe(1);
  });

  test("is dialled as a fallback when a front's two preferred relays are down", async () => {
    const rig = await start({ fronts: 1, relays: 4 });
    for (const relay of rig.peersOf("web-0")) await rig.kill(relay);
    expect(await rig.write("web-0", "ann", "a")).toBe("ok");
  });

  test("that is added takes over some fronts", async () => {
    const rig = await start({ fronts: 8, relays: 1 });
    const participants = { relays: ["relay-0", "relay-1"] };
    await rig.startPod("relay-1", "relay-1", participants);
    await rig.configureAll(participants);
    await rig.cluster.time.elapse(3_000);
    for (const relay of participants.relays) expect(channelsAt(rig, relay)).toBeGreaterThan(0);
  });

  test("serves other fronts while one does not read", async () => {
    const rig = await start({ relays: 1 });
    const ids = Array.from({ length: 1_000 }, (_, index) => `user-${index}`);
    const value = Buffer.alloc(800);
    await rig.after(Promise.all(ids.map((id) => rig.sessionsOf("web-1").write(id, { value }))));
    rig.cluster.network.halfOpen("relay-0", "web-0", { oneWay: true });
    for (const id of ids) void rig.sessionsOf("web-0").read(id);
    await rig.cluster.time.elapse(100);
    const startMs = rig.cluster.time.nowMs();
    expect(await rig.write("web-1", "ann", "a")).toBe("ok");
    expect(rig.cluster.time.nowMs() - startMs).toBeLessThan(50);
  });

  test("has a state but no table, and is ready only while it reaches a relief pod", async () => {
    const rig = await start({ relays: 1 });
    expect(rig.tiersOf("relay-0").states()).toMatchObject([{ name: "web", capacity: 0 }]);
    expect(rig.tiersOf("relay-0").tiers()).toEqual([]);
    expect(rig.reasonsOf("relay-0")).toEqual([]);
    await rig.kill("relief-0");
    await rig.cluster.time.elapse(500);
    expect(rig.reasonsOf("relay-0")).toHaveLength(1);
    await rig.configurePod("relay-0");
    expect(rig.reasonsOf("relay-0")).toEqual([]);
  });

  test("is named in the errors of a front that reaches none", async () => {
    const rig = await start({ relays: 1 });
    await rig.kill("relay-0");
    const sessions = rig.sessionsOf("web-0");
    const refusal = { code: "SESSIONS_AWAY", detail: expect.stringContaining("relays") };
    expect(await rig.after(sessions.read("ann"))).toMatchObject({ refusal });
    expect(await rig.after(sessions.revoke({ tag: "ann" }))).toMatchObject({ refusal });
  });
});

describe("a relayed channel", () => {
  const toRelief = ["relay-0", "relief-0"] as const;

  test("is refused by a relay if it is from an unknown node, or for a non-member", async () => {
    const rig = await start({ relays: 1 });
    await rig.startPod("stranger");
    await rig.cluster.time.elapse(500);
    const open = (from: string, member: string) =>
      tryChannel(rig, [from, "relay-0"], [relayService, `web ${member}`]);
    expect(await open("web-0", "relief-0")).toBe("served");
    expect(await open("stranger", "relief-0")).toBe("closed");
    expect(await open("web-0", "web-1")).toBe("closed");
  });

  test("is refused by a relief pod if the sender is not a relay", async () => {
    const rig = await start({ relays: 0 });
    const outcome = await tryChannel(rig, ["web-0", "relief-0"], [relayedService, "web web-1"]);
    expect(outcome).toBe("closed");
  });

  test("is refused by a relief pod if its front is unknown, or its relay is removed and drained", async () => {
    const rig = await start({ relays: 1 });
    const open = (front: string) => tryChannel(rig, toRelief, [relayedService, `web ${front}`]);
    await rig.configurePod("relief-0", { fronts: new Set(["shop~4f2a"]) });
    await rig.cluster.time.elapse(10);
    expect(channelsAt(rig, "relay-0")).toBe(0);
    expect([await open("shop~4f2a"), await open("web-0")]).toEqual(["served", "closed"]);
    await rig.configurePod("relief-0", { relays: [] });
    await rig.cluster.time.elapse(relayDrainMs + 1_000);
    expect(await open("web-0")).toBe("closed");
  });

  test("is closed after a malformed message, and the relay's other channels stay open", async () => {
    const rig = await start({ relays: 1 });
    const target = [relayService, "web relief-0"] as const;
    expect(await tryChannel(rig, ["web-0", "relay-0"], target, Buffer.of(255))).toBe("closed");
    expect(channelsAt(rig, "relay-0")).toBe(2);
  });
});
