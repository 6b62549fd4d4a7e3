/**
 * One run of copies: relays keep what they read while others write it, pods end and change places,
 * and connections break. No copy may be older than the relay says.
 */
import { SeededRandom } from "../../support/seeded-random.ts";
import type { SimResult } from "../result.ts";
import { World } from "../world.ts";
import { Copier } from "./copier.ts";
import { Lines } from "./lines.ts";
import { Pods } from "./pods.ts";
import { Relay } from "./relay.ts";

const faultTimeMs = 120_000;
const quietTimeMs = 20_000;
const keyCount = 60;

/** What a run was like. */
interface CopiesFacts {
  readonly deaths: number;
  readonly moves: number;
  /** Copies that were looked at. */
  readonly copies: number;
  /** Part of the looks in which a relay knew everything up to 10 s ago. */
  readonly fresh: number;
}

interface Answered {
  readonly atMs: number;
  readonly version: number;
  /** The session was ended. */
  readonly isEnd: boolean;
}

/** Runs one seed. */
export function runCopiesSimulation(seed: number): SimResult<CopiesFacts> {
  const world = new World();
  const random = new SeededRandom(seed);
  const answered = new Map<string, Answered[]>();
  const keys = Array.from({ length: keyCount }, (_, index) => `session-${String(index)}`);
  let violation: SimResult["violation"];
  const relays: Relay[] = [];
  const lines = new Lines(world, random.fork());
  const pods = new Pods({
    ...{ world, lines, random: random.fork() },
    answered: (to, from, answer) => {
      relays.find(({ name }) => name === to.nodeId)?.answered(to, from, answer);
    },
    onOlder: () => undefined,
    onEnd: () => undefined,
  });
  const relayOf = (name: string): Relay => new Relay({ name, world, lines, pods });
  const writer = relayOf("writes");
  const readers = [relayOf("copies"), relayOf("more")];
  relays.push(writer, ...readers);
  const copiers = readers.map(
    (relay) => new Copier({ world, lines, random: random.fork(), pods, relay }),
  );
  /** When the session of each key began, or was ended. */
  const began = new Map<string, { readonly version: number; readonly isEnd: boolean }>();
  const newest = new Map<string, number>();
  let version = 0;
  let looks = 0;
  let fresh = 0;
  let copies = 0;

  const write = (): void => {
    const key = random.pick(keys);
    version += 1;
    const own = version;
    newest.set(key, own);
    const isEnd = random.chance(0.2);
    const before = began.get(key);
    if (isEnd || before?.isEnd !== false) began.set(key, { version: own, isEnd });
    const record = {
      began: { high: 1, low: began.get(key)?.version ?? own },
      stamp: { high: 1, low: own },
      ...{ endsAtMs: Infinity, hardEndsAtMs: Infinity },
      value: isEnd ? undefined : Uint8Array.of(1),
    };
    writer.call({ type: "write", entry: [key, record] }, ({ type }) => {
      if (type !== "written") return;
      const list = answered.get(key) ?? [];
      answered.set(key, [...list, { atMs: world.nowMs, version: own, isEnd }].slice(-400));
    });
  };
  const look = (): void => {
    for (const copier of copiers) {
      looks += 1;
      if (world.nowMs - copier.knownMs < 10_000) fresh += 1;
      for (const [key, kept] of copier.copies) {
        copies += 1;
        const isMissed = (it: Answered): boolean => it.version > kept && it.atMs <= copier.knownMs;
        if ((newest.get(key) ?? 0) <= kept) continue;
        const missed = (answered.get(key) ?? []).filter(isMissed);
        if (missed.length === 0) continue;
        const message = `${key} is kept in version ${kept}, ${missed.at(-1)?.version} was answered`;
        const isOver = missed.some(({ isEnd }) => isEnd);
        const checker = isOver ? "ended-copy" : "stale-copy";
        violation ??= { checker, message, history: world.history() };
      }
    }
  };
  const every = (periodMs: number, untilMs: number, act: () => void): void => {
    const waitMs = random.next() * 2 * periodMs;
    if (world.nowMs + waitMs > untilMs) return;
    world.after(waitMs, () => {
      act();
      every(periodMs, untilMs, act);
    });
  };
  every(40, faultTimeMs, write);
  every(12_000, faultTimeMs, () => {
    pods.killOne();
  });
  every(15_000, faultTimeMs, () => {
    pods.changeMembers();
  });
  every(6_000, faultTimeMs, () => {
    const quick = random.pick(pods.epoch.members);
    const others = pods.epoch.members.filter((it) => it !== quick);
    lines.slowDown(others.map(({ nodeId }) => nodeId));
  });
  const oneName = (): string =>
    random.pick([
      ...pods.epoch.members.map(({ nodeId }) => nodeId),
      ...readers.map((it) => it.name),
    ]);
  every(15_000, faultTimeMs, () => {
    lines.cut(oneName(), random.pick(["to", "from", "both"] as const), random.integer(500, 8_000));
  });
  every(100_000, faultTimeMs, () => {
    lines.stop(oneName(), Math.min(random.integer(1_000, 30_000), faultTimeMs - world.nowMs));
  });
  for (const copier of copiers) {
    every(30, faultTimeMs, () => {
      // While nothing is read, only lists tell of new owners.
      if (world.nowMs % 10_000 < 4_000) copier.read(random.pick(keys));
    });
    every(400, faultTimeMs, () => {
      copier.breakOne();
    });
    every(40_000, faultTimeMs, () => {
      copier.restart();
    });
    every(250, faultTimeMs + quietTimeMs, () => {
      copier.beat();
    });
  }
  every(50, faultTimeMs + quietTimeMs, look);
  if (world.run(faultTimeMs + quietTimeMs, () => violation !== undefined)) {
    const silent = copiers.find(({ knownMs }) => world.nowMs - knownMs > 5_000);
    if (silent !== undefined) {
      const message = "a relay knows nothing new though nothing fails";
      violation = { checker: "liveness", message, history: world.history() };
    }
  }
  if (fresh < looks / 2) {
    const message = `a relay knew everything of late in ${String(fresh)} of ${String(looks)} looks`;
    violation ??= { checker: "freshness", message, history: world.history() };
  }
  const { deaths, moves } = pods;
  return {
    seed,
    events: world.eventCount,
    facts: { deaths, moves, copies, fresh: fresh / looks },
    violation,
  };
}
