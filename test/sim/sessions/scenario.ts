/**
 * The protocol of shared sessions under faults: the real `ReliefEngine` and `Router`, 1 to 5 relief
 * pods, 3 fronts and 9 programs, on clocks that differ by 2 %.
 *
 * Of five seeds, two have a storm of faults. One has an undisturbed sequence of faults that is
 * aimed at a rule. One has clocks that stop or jump, and only its writes are checked. One has a
 * single fault on a calm network. Seeds that differ by 1,000 have the same sequence or single
 * fault. One of the two storms runs with small limits on the calls in flight, with calls that fail
 * fast, and with reserved keys. Fronts subscribe to events in the seeds that end in 500 to 999. In
 * those that end in 7,000 to 7,999, five members have hosts and zones. These change during storms
 * and in place of the single fault `membersChanged`, and `podKilled` takes a whole host for good.
 * In those that end in 6,000 to 6,999, programs send
 * the operations of the Redis listener. Two seeds in 20 cut the power of one, two or all members
 * (power-cuts.ts): those with the remainder 16 on a calm network, and those with 11 in a storm.
 * Fronts rest at random moments in the seeds that end in 250 to 499, or in 750 to 999. In those
 * that end in 200 to 299, sessions are also renewed while their tag is revoked (renewals.ts).
 * In those that end in 300 to 399, fronts skip the writes that change next to nothing (resaves.ts).
 * Seeds that end in 35 have a burst on slow processors (burst.ts) in place of their single fault.
 * In those whose hundreds are odd, the members change meanwhile. In the seeds that end in 70 to 99,
 * half of the values are too large to cache.
 *
 * Checkers:
 * - `linearizable`: the history of all programs, with cache hits, expiry, touches, tags and bars.
 * - `one-primary`: no cache entry is usable after another pod has become its key's primary.
 * - `terms-grow`: each primary of a partition has a higher term than the one before.
 * - `replicas`: no majority of owners claims to be in sync while it lacks an acknowledged write.
 * - `recovery`: after the faults, every program is served again, also while a node stays dead.
 *   Without a dead node, every member is ready again.
 * - `wait`: a single fault delays calls no longer than is promised, and a planned one fails none.
 * - `overload`: a burst leaves no write with an unknown outcome, and deposes only a straggler.
 * - `newest-record`: no store replaces a record by an older one.
 * - `reservation`: revoking a tag finds a reserved key, and no session appears under it later.
 * - `successor`: a search finds a key that retains a tag which it has never had.
 * - `events`: a subscribed front gets the event of each write, or `missed` after it.
 * - `power-cut`: what a program could read at the last checkpoint survives any power cut.
 * - `loss-report`: a power cut of two owners is reported, and that of one is not.
 * - `lost-value`: 5 s after a Valkey has lost a value, no front serves it.
 *
 * With a Valkey, the faults of server-faults.ts are added to all of these. They lose no key that
 * is reserved, renewed or resaved.
 */
import { sessionTierSettings } from "../../../resources/settings/index.ts";
import { lifetimeOf } from "../../../runtime/pure/session-lifetime.ts";
import { partitionOf } from "../../../sidecar/sessions/store/records/index.ts";
import { findViolation } from "../../linearizability/checker.ts";
import type { Operation } from "../../linearizability/history.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import type { SimResult } from "../result.ts";
import { extremeSettings } from "../work/extreme-settings.ts";
import { World } from "../world.ts";
import { type BurstFacts, startBurst, stragglerOf } from "./burst.ts";
import { EventLedger } from "./events.ts";
import { type Fault, Faults, promisedWaitsMs } from "./faults.ts";
import { Front } from "./front.ts";
import { Network } from "./network.ts";
import { PowerCuts } from "./power-cuts.ts";
import { Primaries } from "./primaries.ts";
import { type Key, Observations, Program } from "./program.ts";
import { raceRenewals, renewedPrefix } from "./renewals.ts";
import { raceResaves, resavedPrefix } from "./resaves.ts";
import { raceReservations } from "./reservations.ts";
import { Replicas } from "./replicas.ts";
import { epochMsOf, type Limits, ReliefPods, type Simulation } from "./relief-pods.ts";
import { type ServerFault, ServerFaults, serverWaitsMs } from "./server-faults.ts";
import { SimServer } from "./server.ts";

/** The statistics of a run. */
export interface SessionsFacts {
  /** The history of the keys that Porcupine's model covers. */
  readonly registers: readonly Operation[];
  /** The touches and renewals that were acknowledged. */
  readonly touches: number;
  readonly hits: number;
  readonly unknown: number;
  readonly epochs: number;
  /** How many members lost power together, for each power cut. */
  readonly powerCuts: readonly number[];
  readonly burst?: BurstFacts | undefined;
  /** Only of a run with a single fault. */
  readonly single?: { readonly fault: Fault | ServerFault; readonly longestWaitMs: number };
}

/** The first primaries are elected one vote time after the start. */
const times = {
  programsMs: 5_000,
  faultsMs: 5_600,
  stormMs: 12_000,
  singleMs: 6_500,
  /**
   * A run ends after the first of these at which the tier has recovered. The last allows for a copy
   * whose retries have backed off to 8 s, and for the election and the change that waited for it.
   */
  calmsMs: [6_000, 14_000, 17_000],
};
const faultNames = Object.keys(promisedWaitsMs) as Fault[];
const serverFaultNames = Object.keys(serverWaitsMs) as ServerFault[];
const waitsMs = { ...promisedWaitsMs, ...serverWaitsMs };
const planned: ReadonlySet<Fault | ServerFault> = new Set([
  "nothing",
  "frontStopped",
  "podStopped",
  "membersChanged",
]);

/** Runs one seed. */
export function runSessionsSimulation(seed: number): SimResult<SessionsFacts> {
  return new Run(seed, { hasServer: false }).result();
}

/** Runs one seed of a tier whose records are in a Valkey. */
export function runValkeySimulation(seed: number): SimResult<SessionsFacts> {
  return new Run(seed, { hasServer: true }).result();
}

/** Runs one seed with settings from the ends of their ranges. */
export function runExtremeSessionsSimulation(seed: number): SimResult<SessionsFacts> {
  return new Run(seed, { hasServer: false }, extremesOf(seed)).result();
}

class Run {
  readonly #seed: number;
  /** The last three digits of the seed. */
  readonly #kind: number;
  readonly #simulation: Simulation;
  readonly #tier: ReliefPods;
  readonly #fronts: readonly Front[];
  readonly #programs: Program[] = [];
  readonly #seen = new Observations();
  readonly #single: Fault | ServerFault | undefined;
  readonly #hasWrongClocks: boolean;
  readonly #registers: readonly string[];
  readonly #expiring: readonly string[];
  readonly #primaries = new Primaries((checker, message) => this.#fail(checker, message));
  readonly #replicas: Replicas;
  readonly #keys: readonly Key[];
  #burst: BurstFacts | undefined;
  #serverFaults: ServerFaults | undefined;
  #powerCuts: PowerCuts | undefined;
  #violation: SimResult["violation"];

  constructor(
    seed: number,
    { hasServer }: { readonly hasServer: boolean },
    extremes?: Partial<Simulation>,
  ) {
    const world = new World();
    const random = new SeededRandom(seed);
    this.#seed = seed;
    this.#kind = seed % 1_000;
    const network = new Network(world, random);
    const singles = hasServer ? [...serverFaultNames, ...faultNames] : faultNames;
    this.#single = seed % 5 === 0 ? singles[(this.#kind / 5) % singles.length] : undefined;
    if (hasBurst(seed)) this.#single = seed % 200 === 135 ? "membersChanged" : "nothing";
    this.#hasWrongClocks = seed % 5 === 4;
    const uses = ["compare-and-set", "compare-and-set", "expiry", "tags"] as const;
    const keys = uses.map((use, index) => ({ name: `key-${seed}-${index}`, use }));
    const partitions = [...new Set(keys.map(({ name }) => partitionOf(name)))];
    this.#simulation = {
      world,
      random,
      network,
      server: hasServer ? new SimServer(world, random, network, () => epochMsOf(world)) : undefined,
      partitions: partitions.toSorted((one, other) => one - other),
      maxHeldKeys: this.#single === undefined ? random.pick([1, 5, 5]) : 5,
      // Fast changes meet more faults.
      staggerMs: this.#single !== undefined || hasLimits(seed) ? undefined : 0,
      hasZones: hasZones(seed),
      limits: { ...limitsOf(seed), slotBytes: hasLargeValues(seed) ? 16 : undefined },
      lifetime: { ttlMs: 3_600_000, maxAgeMs: 86_400_000 },
      ...extremes,
      events: this.#kind < 500 ? undefined : new EventLedger(world, this.#fail.bind(this)),
      fail: (checker, message) => this.#fail(checker, message),
      onElected: (partition, pod, term) => this.#elected(partition, pod, term),
      probe: (key) => world.after(0.001, () => this.#readCaches(key)),
    };
    this.#keys = keys;
    this.#expiring = keys
      .filter(({ use }) => use === "expiry" || this.#isShortLived)
      .map(({ name }) => name);
    const memberCount = seed % 20 === 2 || seed % 200 === 116 ? 1 : random.pick([3, 3, 3, 5]);
    this.#tier = new ReliefPods(this.#simulation, hasZones(seed) ? 5 : memberCount);
    this.#replicas = new Replicas(this.#tier);
    if (!hasServer) this.#checkReplicas();
    if (this.#hasWrongClocks)
      for (const pod of this.#tier.all) pod.skewMs = random.integer(0, 20_000);
    this.#fronts = [0, 1, 2].map((index) => new Front(index, this.#tier, this.#simulation));
    this.#tier.onEpoch = (epoch) => {
      for (const front of this.#fronts) {
        front.process.at(world.nowMs + 1_000 * random.next(), () =>
          front.handle({ type: "epoch", epoch }),
        );
      }
    };
    for (const front of this.#fronts) world.after(400 * random.next(), () => front.start());
    // Without reads, nothing tells when a session has expired or whether it was found.
    const registers = keys.filter(({ use }) => use === "compare-and-set");
    this.#registers = registers.map(({ name }) => name);
    world.at(times.programsMs, () => this.#startPrograms(this.#hasWrongClocks ? registers : keys));
  }

  result(): SimResult<SessionsFacts> {
    const { world } = this.#simulation;
    const single = this.#single;
    const seen = this.#seen;
    const isBurst = hasBurst(this.#seed);
    const calmFromMs =
      times.faultsMs + (single === undefined || isBurst ? times.stormMs : times.singleMs);
    this.#planFaults(calmFromMs);
    for (const calmMs of times.calmsMs) {
      world.run(calmFromMs + calmMs, () => this.#violation !== undefined);
      if (this.#notRecovered === undefined) break;
    }
    const losing = this.#serverFaults ?? this.#powerCuts;
    const history = losing?.withLosses([...seen.history]) ?? [...seen.history];
    this.#checkHistory(this.#hasWrongClocks ? history.filter(isWrite) : history);
    if (this.#notRecovered === undefined) this.#powerCuts?.checkReport();
    this.#simulation.events?.check();
    const late = this.#notRecovered;
    if (late !== undefined) this.#fail("recovery", `${late}, long after the last fault`);
    const { longestWaitMs, failures } = seen;
    if (
      single !== undefined &&
      !isBurst &&
      (longestWaitMs > waitsMs[single] || (planned.has(single) && failures > 0))
    ) {
      this.#fail(
        "wait",
        `${single}: a call waited ${longestWaitMs.toFixed(0)} ms, and ${failures} failed`,
      );
    }
    const facts = {
      registers: history.filter(
        ({ key }) => this.#registers.includes(key) || key.startsWith(renewedPrefix),
      ),
      hits: seen.hits,
      touches: history.filter((it) => it.kind === "touch" && it.succeeded).length,
      unknown: history.filter(({ endMs }) => endMs === null).length,
      epochs: this.#tier.epoch.number - 1,
      powerCuts: this.#powerCuts?.sizes ?? [],
      burst: this.#burst,
      ...(single !== undefined && !isBurst && { single: { fault: single, longestWaitMs } }),
    };
    return { seed: this.#seed, events: world.eventCount, facts, violation: this.#violation };
  }

  /** Whether the tier's own timeouts end sessions within a run. */
  get #isShortLived(): boolean {
    return this.#simulation.lifetime.ttlMs < times.stormMs;
  }

  get #notRecovered(): string | undefined {
    const { nowMs } = this.#simulation.world;
    const { members } = this.#tier;
    if (this.#programs.some(({ servedAtMs }) => servedAtMs < nowMs - 3_000)) {
      return "a program is not served";
    }
    const late = members.find(({ isReady }) => !isReady);
    return late && members.every(({ isDead }) => !isDead)
      ? `${late.podName} is not ready`
      : undefined;
  }

  #startPrograms(keys: readonly Key[]): void {
    const { random, server } = this.#simulation;
    if (!this.#hasWrongClocks) this.#serverFaults?.watchQuietKey();
    if (server) server.isDurable = (key) => /^(?:reserved|renewed|resaved)-/.test(key);
    if (hasLimits(this.#seed)) raceReservations(this.#simulation, this.#fronts);
    if (hasRenewals(this.#seed)) raceRenewals(this.#simulation, this.#fronts, this.#seen.history);
    if (hasResaves(this.#seed)) raceResaves(this.#simulation, this.#fronts, this.#seen.history);
    for (const [index, front] of this.#fronts.entries()) {
      if (this.#kind % 500 >= 250) front.restAtRandom();
      // A front that never writes keeps its entries for long.
      const writeShare = index === 0 && random.chance(0.5) ? 0 : random.pick([0.05, 0.5]);
      const all = [
        { writeShare: 0, paceMs: random.pick([40, 150]), avoidsWaiting: true },
        { writeShare, paceMs: 150, avoidsWaiting: false },
        { writeShare, paceMs: 600, avoidsWaiting: false },
      ];
      for (const habits of all) {
        const speaksRedis = hasRedis(this.#seed);
        this.#programs.push(
          new Program(front, { ...habits, keys, speaksRedis }, this.#simulation, this.#seen),
        );
      }
    }
  }

  #elected(partition: number, pod: string, term: number): void {
    this.#simulation.world.note(() => `${pod} wins term ${term} of partition ${partition}`);
    if (this.#burst !== undefined && this.#single === "nothing") {
      const straggler = stragglerOf(this.#tier, partition);
      // A straggler gets its partitions back when it has caught up.
      if (straggler === undefined || ![this.#primaries.of(partition), pod].includes(straggler)) {
        this.#fail("overload", `a burst has deposed the primary of partition ${partition}`);
      }
    }
    if (this.#hasWrongClocks) return;
    this.#primaries.elected(partition, pod, term);
    for (const { name } of this.#keys) this.#readCaches(name);
  }

  /** A program at each front reads at the worst moment. */
  #readCaches(key: string): void {
    const { nowMs } = this.#simulation.world;
    for (const front of this.#hasWrongClocks ? [] : this.#fronts) {
      const entry = front.readCache(key);
      if (entry === undefined) continue;
      this.#primaries.checkUsable(entry);
      // An expired record is not copied.
      const expires = this.#expiring.includes(key) || key.startsWith(resavedPrefix);
      if (!expires && this.#powerCuts?.mayShowLost(key) !== true)
        this.#replicas.shown(key, entry.version);
      if (!this.#keys.some(({ name }) => name === key)) continue;
      const client = front.process.name;
      const value = Buffer.from(entry.value).toString();
      this.#seen.history.add({ kind: "get", value, key, client, startMs: nowMs, endMs: nowMs });
    }
  }

  #checkReplicas(): void {
    const lost = this.#replicas.findLost();
    if (lost !== undefined) this.#fail("replicas", `a majority in sync lacks a write of ${lost}`);
    this.#simulation.world.after(100, () => this.#checkReplicas());
  }

  #planFaults(calmFromMs: number): void {
    const { world, random, network, server } = this.#simulation;
    const single = this.#single;
    const cluster = { tier: this.#tier, fronts: this.#fronts };
    const plan = { calmFromMs, isSingle: single !== undefined };
    const faults = new Faults(this.#simulation, cluster, plan);
    const keys = this.#keys.map(({ name }) => name);
    const ofServer =
      server && new ServerFaults(this.#simulation, { ...cluster, server, keys }, plan);
    this.#serverFaults = ofServer;
    const ofZones = hasZones(this.#seed) && {
      membersChanged: faults.podsMoved,
      podKilled: faults.hostDied,
    };
    const singles = { ...faults.single, ...ofServer?.single, ...(single && ofZones) };
    const firstMs = times.faultsMs + 500 * random.next();
    if (single !== undefined) {
      // The first primaries hand partitions back after 2 s, which would hide stale entries.
      let atMs = single in serverWaitsMs ? firstMs + 2_000 : firstMs;
      if (hasBurst(this.#seed)) {
        world.at(firstMs + 2_000, () => this.#startBurst(calmFromMs - 2_000));
        atMs = firstMs + 4_000;
      }
      world.at(atMs, () => faults.aim(singles[single] ?? singles.nothing));
      return;
    }
    const sequences = [...faults.sequences, ...faults.restarts];
    const aimed = this.#hasWrongClocks ? faults.wrongClocks : (ofServer?.sequences ?? sequences);
    if (this.#seed % 5 === 3 || this.#seed % 10 === 4) {
      const story = aimed[Math.floor(this.#kind / 5) % aimed.length] ?? singles.nothing;
      for (const atMs of [firstMs, firstMs + 6_000]) world.at(atMs, () => faults.aim(story));
      return;
    }
    if (server === undefined && hasPowerCuts(this.#seed)) {
      const watchers = { replicas: this.#replicas, primaries: this.#primaries };
      const parties = { ...watchers, tier: this.#tier, keys };
      this.#powerCuts = new PowerCuts(this.#simulation, parties, calmFromMs);
      if (this.#seed % 20 === 16) return;
    }
    // A replaced pod that still runs is only kept out by owners that remember its successor.
    const own = this.#powerCuts === undefined ? sequences : faults.sequences;
    const stories = [...Object.values(singles), ...own];
    const menu = [
      random.pick(stories),
      random.pick(stories),
      random.pick(this.#powerCuts ? own : aimed),
    ];
    if (hasZones(this.#seed)) menu.push(faults.podsMoved, faults.hostReplaced);
    const gapMs = random.pick([800, 3_000, 12_000]);
    for (let atMs = firstMs; atMs < calmFromMs; atMs += gapMs * random.next()) {
      world.at(atMs, () => faults.aim(random.pick(menu)));
    }
    world.at(firstMs, () => (network.roughness = random.pick([1e-9, 0.003, 0.03])));
    world.at(calmFromMs, () => (network.roughness = 0));
  }

  #startBurst(untilMs: number): void {
    const front = this.#simulation.random.pick(this.#fronts);
    this.#burst = startBurst(this.#simulation, { tier: this.#tier, front }, untilMs);
  }

  #checkHistory(history: readonly Operation[]): void {
    const wrong = findViolation(
      history,
      this.#isShortLived ? this.#simulation.lifetime : undefined,
    );
    if (wrong === undefined) return;
    const before = history.filter(
      ({ key, startMs }) => key === wrong.key && startMs <= (wrong.endMs ?? 0),
    );
    const lines = before.slice(-15).map((operation) => JSON.stringify(operation));
    this.#fail("linearizable", `nothing explains ${JSON.stringify(wrong)}`, lines);
  }

  #fail(checker: string, message: string, lines: readonly string[] = []): void {
    this.#violation ??= {
      checker,
      message,
      history: [...this.#simulation.world.history(), ...lines],
    };
  }
}

function hasZones(seed: number): boolean {
  return Math.floor(seed / 1_000) % 10 === 7;
}

function hasRedis(seed: number): boolean {
  return Math.floor(seed / 1_000) % 10 === 6;
}

function hasPowerCuts(seed: number): boolean {
  return seed % 20 === 11 || seed % 20 === 16;
}

function hasBurst(seed: number): boolean {
  return seed % 100 === 35 && !hasZones(seed);
}

/** Wrong clocks and power cuts would need a weaker model. */
function mayRace(seed: number): boolean {
  return seed % 5 !== 4 && !hasPowerCuts(seed);
}

function hasRenewals(seed: number): boolean {
  return Math.floor(seed / 100) % 10 === 2 && mayRace(seed);
}

function hasResaves(seed: number): boolean {
  return Math.floor(seed / 100) % 10 === 3 && mayRace(seed);
}

function hasLargeValues(seed: number): boolean {
  return seed % 100 >= 70;
}

function hasLimits(seed: number): boolean {
  return seed % 5 === 2;
}

/** The limits use their own random numbers. */
function limitsOf(seed: number): Limits {
  // A slice has the same length as at a real pod with a tenth of a core.
  const real = { window: 1_024, maxInFlight: Infinity, sliceCalls: 16, failsFast: () => false };
  if (hasBurst(seed)) return real;
  if (!hasLimits(seed)) return { window: Infinity, maxInFlight: Infinity, failsFast: () => false };
  const random = new SeededRandom(seed).fork();
  const fastShare = random.pick([0, 0.3]);
  return {
    window: random.pick([1, 2, Infinity]),
    maxInFlight: random.pick([1, 1, 2]),
    sliceCalls: seed % 20 === 7 ? 1 : undefined,
    failsFast: () => random.chance(fastShare),
  };
}

/** The engines get a tier's timeouts, and the limits that hosts derive from its entry size. */
function extremesOf(seed: number): Partial<Simulation> {
  const { ttl, table } = extremeSettings(sessionTierSettings, new SeededRandom(seed).fork(), 1);
  const maxInFlight = Math.ceil((4 * 1_048_576) / table.entrySizeBytes);
  const limits = { ...limitsOf(seed), maxInFlight, window: Math.min(1_024, maxInFlight) };
  // The checkers of these runs assume that a session without a TTL stays.
  const mustStay =
    seed % 5 === 4 || [hasPowerCuts, hasRedis, hasRenewals, hasResaves].some((has) => has(seed));
  const { ttlMs, maxAgeMs } = lifetimeOf({ ttl });
  if (mustStay && ttlMs < times.stormMs) return { limits };
  return { limits, lifetime: { ttlMs, maxAgeMs } };
}

function isWrite(operation: Operation): boolean {
  const isConflict = operation.kind === "cas" && operation.endMs !== null && !operation.succeeded;
  return operation.kind !== "get" && !isConflict;
}
