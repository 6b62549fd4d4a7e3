/**
 * One run of the ring: relays write, use, end and read sessions while pods end, come back and
 * change places, and much else fails. Then quiet, in which everybody gets in sync, every key is
 * read again, and nothing is left of what was done.
 */
import {
  afterOffer,
  type Member,
  partitionOf,
  type SessionRecord,
} from "../../../sidecar/ring/engine/index.ts";
import {
  ended,
  isAlive,
  type NextRecord,
  used,
  written,
} from "../../../sidecar/sessions/sharing/next-record.ts";
import {
  compareStamps,
  laterStamp,
  noStamp,
  type Stamp,
  stampMs,
} from "../../../runtime/pure/stamp.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import type { SimResult } from "../result.ts";
import { World } from "../world.ts";
import { Lines } from "./lines.ts";
import { Pods, simulatedEpochMs } from "./pods.ts";
import { Relay } from "./relay.ts";
import { SessionEnds, toleratedMs } from "./session-ends.ts";

const faultTimeMs = 30_000;
/** Two starts and a change of members end in it, also where some messages are lost. */
const quietTimeMs = 40_000;
/** In this time owners are told again what they did not answer, several times. */
const hintedMs = 15_000;
/** Longer than the mark is kept of a session that was not there. */
const forgettingMs = 4 * 60_000;
/** Each node has copied again from all others by then. */
const repairedMs = 7 * 60_000;
/** After this a relay has nothing left of its calls. */
const forgottenMs = 70_000;
const keyCount = 40;
/** Of every session. */
const tag = "the user";
/** Longer than any call may take. */
const longestCallMs = 2_000;

/** Of most sessions, and of each eighth one. */
const lives = {
  long: { ttlMs: 1_800_000, maxAgeMs: 86_400_000 },
  short: { ttlMs: 4_000, maxAgeMs: 7_000 },
} as const;
const lifeOf = (index: number) => (index % 8 === 0 ? lives.short : lives.long);
/** Two relays are part of pods. What their machines' clocks are ahead. */
const relays = [
  { name: "relief-0/relay", beside: "relief-0", aheadMs: 0 },
  { name: "relief-1/relay", beside: "relief-1", aheadMs: -3_600_000 },
  { name: "relay-2", aheadMs: 3_600_000 },
  { name: "relay-3", aheadMs: 250 },
] as const;

/** The newest change of a key that was answered. */
interface Answered extends Pick<SessionRecord, "began" | "stamp" | "endsAtMs"> {
  readonly number: number;
}

/** What came of the calls about one key. Its changes are numbered, and come one after the other. */
interface Key {
  readonly name: string;
  readonly life: (typeof lives)[keyof typeof lives];
  readonly sessionEnds: SessionEnds;
  answered: Answered;
  /** What the newest use that was answered made of it. */
  lastUse: SessionRecord | undefined;
  isChanged: boolean;
  /** Ends that were begun. */
  ends: number;
  /** Whether the outcome of one is unknown. */
  hasLoneEnd: boolean;
  /** Whether its ends revoke it, and until when nothing may be written after the last one, ms. */
  readonly isRevocable: boolean;
  revokedUntilMs: number;
}

/** What a run was like. */
interface RingFacts {
  readonly deaths: number;
  readonly moves: number;
  /** Reads that were answered. */
  readonly reads: number;
}

/** Runs one seed. */
export function runRingSimulation(seed: number): SimResult<RingFacts> {
  const run = new Run(seed);
  return run.result();
}

class Run {
  readonly #seed: number;
  readonly #random: SeededRandom;
  readonly #world = new World();
  readonly #lines: Lines;
  readonly #pods: Pods;
  readonly #relays: readonly Relay[];
  readonly #keys: readonly Key[];
  /** Of the latest change that each relay decided on, as `Relay` has it. */
  readonly #lastStamps: Stamp[] = relays.map(() => noStamp);
  /** Changes by key and stamps. */
  readonly #numbers = new Map<string, number>();
  readonly #unanswered = new Set<number>();
  #changes = 0;
  #violation: SimResult["violation"];
  #reads = 0;

  constructor(seed: number) {
    this.#seed = seed;
    this.#random = new SeededRandom(seed);
    this.#keys = Array.from({ length: keyCount }, (_, index) => ({
      ...{ name: `session-${index}`, life: lifeOf(index) },
      sessionEnds: new SessionEnds(lifeOf(index)),
      answered: { number: 0, began: noStamp, stamp: noStamp, endsAtMs: 0 },
      ...{ lastUse: undefined, isChanged: false, ends: 0, hasLoneEnd: false },
      ...{ isRevocable: index % 8 === 1, revokedUntilMs: 0 },
    }));
    const world = this.#world;
    const lines = new Lines(world, this.#random.fork());
    this.#lines = lines;
    const pods = new Pods({
      ...{ world, lines, random: this.#random.fork() },
      answered: (to, from, answer) => {
        this.#relays.find(({ name }) => name === to.nodeId)?.answered(to, from, answer);
      },
      onOlder: (key) => {
        this.#fail("older-record", `a newer record of ${key} was replaced`);
      },
      onEnd: (nodeId) => {
        for (const relay of this.#relays) if (relay.beside === nodeId) relay.restart();
      },
    });
    this.#pods = pods;
    this.#relays = relays.map((it) => new Relay({ ...it, world, lines, pods }));
  }

  result(): SimResult<RingFacts> {
    this.#every(15, faultTimeMs, () => {
      const key = this.#random.pick(this.#keys);
      if (this.#random.chance(0.45)) this.#change(key);
      else if (this.#random.chance(0.1)) this.#use(key);
      else if (this.#random.chance(0.2)) this.#search(key);
      else this.#read(key, false);
    });
    this.#every(2_000, faultTimeMs, () => {
      this.#compareRoutes();
    });
    this.#failAll();
    this.#rest();
    return {
      seed: this.#seed,
      events: this.#world.eventCount,
      facts: { deaths: this.#pods.deaths, moves: this.#pods.moves, reads: this.#reads },
      violation: this.#violation,
    };
  }

  /** Nothing fails any more, but that messages are lost. */
  #rest(): void {
    const world = this.#world;
    const isRunUntil = (untilMs: number): boolean =>
      world.run(untilMs, () => this.#violation !== undefined);
    if (!isRunUntil(faultTimeMs + quietTimeMs)) return;
    if (!this.#pods.calm) this.#fail("liveness", "a pod lacks something still");
    this.#compareRoutes();
    const half = keyCount / 2;
    for (const it of this.#keys.slice(0, half)) this.#read(it, true);
    if (!isRunUntil(world.nowMs + 4 * longestCallMs)) return;
    const before = this.#changes;
    for (const it of this.#keys.slice(0, half)) this.#change(it);
    // Who was silent is told again.
    if (!isRunUntil(world.nowMs + hintedMs)) return;
    // An end that reached one node alone, and was not answered, is found by copying again.
    this.#compareCopies(this.#keys.filter((it) => it.answered.number > before && !it.hasLoneEnd));
    // Marks whose time is over are gone before nodes copy again.
    if (!isRunUntil(forgettingMs)) return;
    this.#pods.forgetEnded();
    if (!isRunUntil(repairedMs)) return;
    this.#compareCopies(this.#keys);
    for (const it of this.#keys) this.#read(it, true);
    if (isRunUntil(world.nowMs + forgottenMs)) this.#lookForRests();
  }

  /**
   * Faults of pods, of relays, and of the network between them. Each run has some kinds of them:
   * where all come at once, the ring is seldom calm enough for a change of members.
   */
  #failAll(): void {
    const random = this.#random;
    const faults: readonly (readonly [number, () => void])[] = [
      [900, () => this.#pods.killOne()],
      [900, () => this.#restartRelay()],
      [5_000, () => this.#pods.killSome()],
      [5_000, () => this.#cutOff()],
      [10_000, () => this.#pods.fillOne()],
      [40_000, () => this.#stopOne()],
    ];
    for (const [periodMs, fail] of faults) {
      if (random.chance(0.7)) this.#every(periodMs, faultTimeMs, fail);
    }
    this.#every(1_000, faultTimeMs, () => {
      this.#pods.changeMembers();
    });
    // What nodes missed of it at last is brought by nobody but themselves.
    this.#world.at(faultTimeMs, () => {
      this.#relays.find(({ beside }) => beside === undefined)?.restart();
    });
  }

  #restartRelay(): void {
    const relay = this.#random.pick(this.#relays);
    if (relay.beside === undefined && this.#random.chance(0.2)) relay.restart();
  }

  #cutOff(): void {
    const way = this.#random.pick(["to", "from", "both"] as const);
    this.#lines.cut(this.#processName(), way, this.#random.integer(500, 4_000));
  }

  #stopOne(): void {
    const forMs = this.#random.integer(1_000, 30_000);
    this.#lines.stop(this.#processName(), Math.min(forMs, faultTimeMs - this.#world.nowMs));
  }

  /** Of a pod, or of a relay that is part of none. */
  #processName(): string {
    const { members } = this.#pods.epoch;
    const alone = this.#relays.filter(({ beside }) => beside === undefined);
    return this.#random.pick([
      ...members.map(({ nodeId }) => nodeId),
      ...alone.map((it) => it.name),
    ]);
  }

  /** Whoever has the same epoch asks the same owners, and they are as far apart as can be. */
  #compareRoutes(): void {
    for (const { name } of this.#keys.slice(0, 10)) {
      const routes = new Map<number, string>();
      for (const relay of this.#relays) {
        const { now = [], next = [] } = relay.ownersOf(name) ?? {};
        const { number, members } = relay.epoch;
        if (new Set(now).size < 3) {
          this.#fail("owners", `${name} is kept by ${now.join(" ")} only`);
        }
        const zonesOf = (nodes: readonly Member[]): number =>
          new Set(nodes.map(({ zone }) => zone)).size;
        const isApart =
          zonesOf(members.filter(({ nodeId }) => now.includes(nodeId))) >=
          Math.min(3, zonesOf(members));
        if (!isApart) this.#fail("zones", `${name} is not in as many zones as it could be`);
        const route = [now, next].map((it) => it.toSorted().join(" ")).join(", then ");
        const known = routes.get(number) ?? route;
        routes.set(number, known);
        if (known === route) continue;
        this.#fail("routes", `in epoch ${number} ${name} is at ${known}, and at ${route}`);
      }
    }
  }

  #compareCopies(keys: readonly Key[]): void {
    const differing = keys.filter(({ name }) => this.#pods.recordsOf(name).length > 1);
    if (differing.length === 0) return;
    this.#fail("copies", `${differing.length} sessions are not the same on all nodes`);
  }

  /** Nothing is kept of calls that are over, and nothing of keys that others keep. */
  #lookForRests(): void {
    for (const { name, nextDeadlineMs } of this.#relays) {
      if (nextDeadlineMs < Infinity) this.#fail("rests", `${name} has calls that nobody waits for`);
    }
    for (const nodeId of this.#pods.withOthers) {
      this.#fail("rests", `${nodeId} has records of others`);
    }
  }

  /** Writes or ends a session: each change has to be made of what was answered before. */
  #change(key: Key): void {
    if (key.isChanged) return;
    if (key.revokedUntilMs + toleratedMs > simulatedEpochMs(this.#world)) {
      this.#tryRevoked(key);
      return;
    }
    key.isChanged = true;
    this.#changes += 1;
    const number = this.#changes;
    const { answered: least } = key;
    // Where the outcome of the first end is unknown, a write may be refused or not.
    const ends = this.#random.chance(0.2) || (key.isRevocable && key.ends > 0);
    if (ends) key.ends += 1;
    const relay = this.#random.integer(0, this.#relays.length - 1);
    let base: SessionRecord | undefined;
    const decide = (found: SessionRecord | undefined, offered?: SessionRecord): SessionRecord => {
      base = found;
      if (offered !== undefined && found?.value !== undefined) key.sessionEnds.keepAge(found);
      const context = { ...this.#contextOf(key, relay), found: afterOffer(found, offered) };
      const record = ends
        ? ended(key.isRevocable, context)
        : recordOf(written({ value: valueOf(number), tags: [tag] }, context));
      this.#made(key, relay, record, number);
      return record;
    };
    this.#relays[relay]?.change(key.name, decide, (record) => {
      key.isChanged = false;
      this.#world.note(() => `${key.name} change ${number} ${record ? "is made" : "may count"}`);
      if (record === undefined) {
        this.#unanswered.add(number);
        key.hasLoneEnd ||= ends;
        return;
      }
      // Of an end that did not count a save is as good as any other.
      if (ends && base?.value !== undefined) this.#saveLate(key, base);
      if (this.#isOlder(key, base, least)) {
        const made = `was made of ${this.#numberOf(key, base)}, ${least.number} was answered`;
        this.#fail("answered-write", `${key.name} ${made}`);
      }
      const { began, stamp, endsAtMs } = record;
      key.answered = { number, began, stamp, endsAtMs };
      if (record.isRevoked === true) key.revokedUntilMs = record.endsAtMs;
    });
  }

  /** Nobody makes a session under a key that was revoked. */
  #tryRevoked(key: Key): void {
    const relay = this.#random.integer(0, this.#relays.length - 1);
    this.#relays[relay]?.call({ type: "read", key: key.name }, (outcome) => {
      if (outcome.type !== "found") return;
      if (key.revokedUntilMs - toleratedMs < simulatedEpochMs(this.#world)) return;
      const context = { ...this.#contextOf(key, relay), found: outcome.record };
      if (!written({ value: valueOf(0) }, context).ok) return;
      this.#fail("revoked", `${key.name} was revoked, and may be written again`);
    });
  }

  /** A request that began before the user signed out saves the session after it. */
  #saveLate(key: Key, found: SessionRecord): void {
    const relay = this.#random.integer(0, this.#relays.length - 1);
    this.#world.after(this.#random.integer(0, 3_000), () => {
      const context = { ...this.#contextOf(key, relay), found };
      const record = recordOf(written({ value: valueOf(this.#numberOf(key, found)) }, context));
      // A session that was over is another one now.
      if (record.began !== found.began) return;
      this.#made(key, relay, record, this.#numberOf(key, found));
      this.#relays[relay]?.call({ type: "write", entry: [key.name, record] }, () => undefined);
    });
  }

  /** A session that is used lives on, but not beyond its end. */
  #use(key: Key): void {
    const relay = this.#random.integer(0, this.#relays.length - 1);
    this.#relays[relay]?.call({ type: "read", key: key.name }, (outcome) => {
      if (outcome.type !== "found") return;
      const next = used(undefined, { ...this.#contextOf(key, relay), found: outcome.record });
      if (!next.ok) return;
      this.#made(key, relay, next.record, this.#numberOf(key, outcome.record));
      this.#relays[relay]?.call({ type: "write", entry: [key.name, next.record] }, ({ type }) => {
        if (type === "written") key.lastUse = next.record;
      });
    });
  }

  #contextOf({ life }: Key, relay: number) {
    const nowMs = this.#relays[relay]?.nowEpochMs() ?? Number.NaN;
    return { nowMs, life, relay, last: this.#lastStamps[relay] };
  }

  #made(key: Key, relay: number, record: SessionRecord, number: number): void {
    this.#lastStamps[relay] = laterStamp(this.#lastStamps[relay] ?? noStamp, record.stamp);
    this.#numbers.set(textOf(key, record), number);
  }

  /** An end whose outcome was unknown may still come, and ends what was saved meanwhile. */
  #isOlder(key: Key, record: SessionRecord | undefined, least: Answered): boolean {
    if (this.#numberOf(key, record) >= least.number) return false;
    const nowMs = simulatedEpochMs(this.#world);
    const { lastUse } = key;
    const isUsed = lastUse !== undefined && textOf(key, lastUse) === textOf(key, least);
    // A pod that starts does not copy sessions that have ended.
    const isOver = (isUsed ? lastUse : least).endsAtMs < nowMs + toleratedMs;
    if (isOver && !isAlive(record, nowMs + toleratedMs)) return false;
    if (record !== undefined && this.#isConcurrent(key, record, least)) return false;
    const isLateEnd = record !== undefined && record.value === undefined;
    return !isLateEnd || compareStamps(record.began, least.began) <= 0;
  }

  /** One that nobody answered may count after the next one, if its relay's clock is ahead. */
  #isConcurrent(key: Key, record: SessionRecord, { stamp }: Answered): boolean {
    if (!this.#unanswered.has(this.#numberOf(key, record))) return false;
    const aheadMs = stampMs(record.stamp) - stampMs(stamp);
    return compareStamps(record.stamp, stamp) > 0 && aheadMs < toleratedMs;
  }

  #numberOf(key: Key, record: SessionRecord | undefined): number {
    return record === undefined ? 0 : (this.#numbers.get(textOf(key, record)) ?? 0);
  }

  /** @param mustAnswer at the second try at last: the network goes on losing messages. */
  #read(key: Key, mustAnswer: boolean, tries = 1): void {
    const { answered: least, lastUse } = key;
    const relay = this.#relay();
    relay.call({ type: "read", key: key.name }, (outcome) => {
      if (outcome.type === "found") {
        this.#reads += 1;
        if (this.#isOlder(key, outcome.record, least)) {
          const number = this.#numberOf(key, outcome.record);
          this.#fail(
            "answered-write",
            `${key.name} is as of ${number}, ${least.number} was answered`,
          );
        }
        if (outcome.record?.value !== undefined) {
          this.#checkEnds(key, relay, outcome.record, lastUse);
        }
      } else if (mustAnswer && tries === 1) {
        this.#read(key, mustAnswer, 2);
      } else if (mustAnswer) {
        this.#fail("liveness", `${key.name} cannot be read`);
      }
    });
  }

  #checkEnds(
    key: Key,
    relay: Relay,
    record: SessionRecord,
    lastUse: SessionRecord | undefined,
  ): void {
    const isUsed = lastUse !== undefined && textOf(key, lastUse) === textOf(key, record);
    const wrong = key.sessionEnds.violation(record, {
      isThere: isAlive(record, relay.nowEpochMs()),
      nowMs: simulatedEpochMs(this.#world),
      usedUntilMs: isUsed ? lastUse.endsAtMs : 0,
    });
    if (wrong !== undefined) this.#fail(wrong[0], `${key.name} ${wrong[1]}`);
  }

  /** Whoever signs a user out everywhere has to find each session. */
  #search(key: Key): void {
    const { name, answered: least, ends } = key;
    const partition = partitionOf(name);
    this.#relay().call({ type: "search", tag, partition }, (outcome) => {
      if (outcome.type !== "searched" || key.ends > 0 || ends > 0) return;
      const found = outcome.entries.find(([it]) => it === name)?.[1];
      if (!this.#isOlder(key, found, least)) return;
      const number = this.#numberOf(key, found);
      this.#fail(
        "answered-write",
        `${name} is found as of ${number}, ${least.number} was answered`,
      );
    });
  }

  /** Those that are asked seldom know of changes late. */
  #relay(): Relay {
    const [busy, ...others] = this.#relays;
    const relay = others.find(() => this.#random.chance(0.3)) ?? busy;
    if (relay === undefined) throw new Error("there is no relay");
    return relay;
  }

  #every(periodMs: number, untilMs: number, act: () => void): void {
    const waitMs = this.#random.next() * 2 * periodMs;
    if (this.#world.nowMs + waitMs > untilMs) return;
    this.#world.after(waitMs, () => {
      act();
      this.#every(periodMs, untilMs, act);
    });
  }

  #fail(checker: string, message: string): void {
    this.#violation ??= { checker, message, history: this.#world.history() };
  }
}

function recordOf(decision: NextRecord): SessionRecord {
  if (decision.ok) return decision.record;
  throw new Error(`a session is refused as ${decision.refusal}`);
}

function valueOf(change: number): Uint8Array {
  return Buffer.from(String(change));
}

function textOf({ name }: Key, { began, stamp }: Pick<SessionRecord, "began" | "stamp">): string {
  return [name, began.high, began.low, stamp.high, stamp.low].join(" ");
}
