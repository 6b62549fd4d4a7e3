/**
 * The faults of a simulated Valkey, and the promise for those that lose data: 5 s later no pod
 * serves a value that the server no longer has, and the history is linearizable from then on.
 */
import { partitionOf } from "../../../sidecar/sessions/store/records/index.ts";
import type { Operation } from "../../linearizability/history.ts";
import type { Front } from "./front.ts";
import { epochMsOf, type ReliefPod, type ReliefPods, type Simulation } from "./relief-pods.ts";
import type { SimServer } from "./server.ts";

/** The longest wait after each single fault, ms. A lost server is noticed by a timeout of 2 s. */
export const serverWaitsMs = { emptied: 100, failover: 1_500, podLosesServer: 3_000 } as const;

/** A single fault of the server. */
export type ServerFault = keyof typeof serverWaitsMs;

/** Told about a partition's primary. */
type Story = (primary: ReliefPod) => void;

/** How long after a loss a read may return the lost value. */
const promisedMs = 5_000;
/** The same on a calm network, when the `run_id` has changed: one check, and the recall. */
const noticedMs = 600;
const pollMs = 200;
/** Of the replica that takes over. */
const lagsMs = [0, 300, 4_000];

interface Parties {
  readonly server: SimServer;
  readonly tier: ReliefPods;
  readonly fronts: readonly Front[];
  /** That the programs use. */
  readonly keys: readonly string[];
}

/** Injects the server's faults. None lasts beyond `calmFromMs`. */
export class ServerFaults {
  readonly #simulation: Simulation;
  readonly #parties: Parties;
  readonly #plan: { readonly calmFromMs: number; readonly isSingle: boolean };
  /** The times in which reads may be stale. */
  readonly #windows: { readonly fromMs: number; readonly untilMs: number }[] = [];
  /** Each loss as a write of the state that it has left. */
  readonly #losses: Operation[] = [];

  constructor(
    simulation: Simulation,
    parties: Parties,
    plan: { readonly calmFromMs: number; readonly isSingle: boolean },
  ) {
    this.#simulation = simulation;
    this.#parties = parties;
    this.#plan = plan;
  }

  readonly single: Readonly<Record<ServerFault, Story>> = {
    emptied: () => {
      this.#parties.server.empty();
      this.#lost("is emptied", promisedMs);
    },
    failover: () => {
      const { isSingle } = this.#plan;
      this.#parties.server.failOver(this.#simulation.random.pick(isSingle ? [4_000] : lagsMs));
      this.#lost("fails over", isSingle ? noticedMs : promisedMs);
    },
    podLosesServer: ({ process }) => {
      const { network } = this.#simulation;
      const { server } = this.#parties;
      network.cut(process, server.process, this.#untilMs(6_000));
    },
  };

  readonly sequences: readonly Story[] = [
    // The server is down before a replica takes over.
    (primary) => {
      const { server } = this.#parties;
      server.downUntilMs = this.#untilMs(4_000 * this.#simulation.random.next());
      this.single.failover(primary);
    },
    // Writes run, and their responses are lost.
    ({ process }) =>
      this.#simulation.network.cut(this.#parties.server.process, process, this.#untilMs(3_000)),
    // A write runs just after its primary has given up.
    () => {
      const { random } = this.#simulation;
      this.#parties.server.onNextWrite = () => this.#untilMs(1_980 + 60 * random.next());
    },
    // The write of a dead primary runs under its successor.
    () => {
      const { world, random } = this.#simulation;
      const { server, tier } = this.#parties;
      server.onNextWrite = ({ name }) => {
        const untilMs = this.#untilMs(random.integer(2_500, 3_500));
        const restart = { untilMs, losesDisk: false };
        world.after(0, () => this.#restart(tier.named(name), restart));
        return untilMs;
      };
    },
    // A record is lost between a primary's read and its write.
    (primary) => {
      this.#parties.server.onNextWrite = () => {
        this.single.emptied(primary);
        return 0;
      };
    },
    (primary) => {
      this.#parties.server.fullUntilMs = this.#untilMs(2_000);
      this.single.emptied(primary);
    },
    // All pods forget the terms, and the records stay.
    () => {
      const { tier } = this.#parties;
      // A new store must hear all other owners. With a dead node among them, a person has to act.
      if (tier.epoch.next !== undefined || tier.members.some(({ isDead }) => isDead)) return;
      const untilMs = this.#untilMs(100);
      for (const pod of tier.all) this.#restart(pod, { untilMs, losesDisk: true });
    },
  ];

  /** @returns the history with the losses, and without the reads that may be stale. */
  withLosses(history: readonly Operation[]): Operation[] {
    const mayBeStale = ({ kind, startMs, endMs }: Operation): boolean =>
      kind === "get" &&
      this.#windows.some(({ fromMs, untilMs }) => startMs <= untilMs && (endMs ?? 0) >= fromMs);
    return [...history.filter((it) => !mayBeStale(it)), ...this.#losses];
  }

  /**
   * The programs write their keys so often that no entry gets old. This writes one more key once,
   * and then has every front read it all the time.
   */
  watchQuietKey(): void {
    const { world, partitions, fail } = this.#simulation;
    const { server, fronts } = this.#parties;
    let key = "quiet";
    for (let index = 0; partitionOf(key) !== partitions[0]; index += 1) key = `quiet-${index}`;
    let lostAtMs = Infinity;
    const session = { value: Buffer.from("quiet") };
    fronts[0]?.call({ type: "write", key, session }, () => undefined);
    const poll = (): void => {
      world.after(pollMs, poll);
      const isLost = server.recordOf(key) === undefined;
      lostAtMs = isLost ? Math.min(lostAtMs, world.nowMs) : Infinity;
      const window = this.#windows.findLast(({ fromMs }) => fromMs <= lostAtMs);
      for (const front of fronts) {
        if (front.readCache(key) === undefined) front.call({ type: "read", key }, () => undefined);
        else if (isLost && world.nowMs > (window?.untilMs ?? 0)) {
          fail("lost-value", `${front.process.name} still serves a value that the server has lost`);
        }
      }
    };
    poll();
  }

  #lost(how: string, staleMs: number): void {
    const { world } = this.#simulation;
    const { nowMs } = world;
    world.note(() => `the server ${how}`);
    this.#windows.push({ fromMs: nowMs, untilMs: nowMs + staleMs });
    for (const key of this.#parties.keys) {
      const { value, expiresAtMs = 0, tags = [] } = this.#parties.server.recordOf(key) ?? {};
      const ttlMs = expiresAtMs - epochMsOf(world);
      const isTagged = tags.length > 0;
      const action =
        value === undefined || ttlMs <= 0
          ? ({ kind: "delete" } as const)
          : ({ kind: "put", value: Buffer.from(value).toString(), ttlMs, isTagged } as const);
      this.#losses.push({ ...action, key, client: "server", startMs: nowMs, endMs: nowMs });
    }
  }

  #restart(pod: ReliefPod, how: { readonly untilMs: number; readonly losesDisk: boolean }): void {
    if (pod.engine === undefined) return;
    pod.kill(how);
    this.#simulation.world.at(how.untilMs, () => pod.start());
  }

  #untilMs(forMs: number): number {
    return Math.min(this.#simulation.world.nowMs + forMs, this.#plan.calmFromMs);
  }
}
