/**
 * Power cuts of relief pods with disks. Each disk goes back to its last checkpoint, without the
 * owner's state. A run has cuts of single members, which may lose nothing, and at most one of two
 * or all members. That one may take a key back to the newest record that its owners still have.
 */
import { compareStamps, noStamp, type Stamp } from "../../../runtime/pure/stamp.ts";
import { voteMs } from "../../../sidecar/sessions/protocol/timing.ts";
import { newerRecord, partitionOf } from "../../../sidecar/sessions/store/records/index.ts";
import { findViolation } from "../../linearizability/checker.ts";
import type { Operation } from "../../linearizability/history.ts";
import type { Disk } from "./disk.ts";
import type { Primaries } from "./primaries.ts";
import { epochMsOf, type ReliefPod, type ReliefPods, type Simulation } from "./relief-pods.ts";
import type { Replicas } from "./replicas.ts";

interface Parties {
  readonly tier: ReliefPods;
  readonly replicas: Replicas;
  readonly primaries: Primaries;
  /** That the programs use. */
  readonly keys: readonly string[];
}

interface Checkpoint {
  /** The snapshot of each disk. */
  readonly disks: ReadonlyMap<Disk, Disk>;
  readonly versions: ReadonlyMap<string, Stamp>;
  readonly epochNumber: number;
}

/** A checkpoint begins this often. Its flush takes no time, or until the next one begins. */
const checkpointMs = 1_000;
/** By then a checkpoint has terms and writes. */
const firstCutMs = 8_000;

/** Injects the power cuts of one run, and checks what they leave. */
export class PowerCuts {
  /** How many members each cut has hit. */
  readonly sizes: number[] = [];
  readonly #simulation: Simulation;
  readonly #parties: Parties;
  readonly #calmFromMs: number;
  /** The newest first. */
  readonly #checkpoints: Checkpoint[] = [];
  /** For each key that has lost two owners, a write of the state that they have left. */
  readonly #losses = new Map<string, Operation>();
  #hasCutSeveral = false;

  constructor(simulation: Simulation, parties: Parties, calmFromMs: number) {
    const { world, random } = simulation;
    this.#simulation = simulation;
    this.#parties = parties;
    this.#calmFromMs = calmFromMs;
    for (let atMs = firstCutMs - 4 * checkpointMs; atMs < calmFromMs; atMs += checkpointMs) {
      world.at(atMs, () => this.#checkpoint());
    }
    const sizes = random.pick([[1], [2], [Infinity], [1, 2, Infinity]]);
    for (let atMs = firstCutMs; atMs < calmFromMs; atMs += 3_000 * random.next()) {
      world.at(atMs, () => this.#cut(random.pick(sizes)));
    }
  }

  /** Whether a front may still have a lost write in its cache. */
  mayShowLost(key: string): boolean {
    return this.#simulation.world.nowMs <= (this.#losses.get(key)?.endMs ?? -1);
  }

  /** @returns the history, with the loss of each key whose calls need one to be explained. */
  withLosses(history: readonly Operation[]): Operation[] {
    const needed = [...this.#losses.values()].filter(
      (loss) => findViolation(history.filter(({ key }) => key === loss.key)) !== undefined,
    );
    return [...history, ...needed];
  }

  /** Call it when all members are in sync again. */
  checkReport(): void {
    const { tier } = this.#parties;
    const isReported = tier.all.some(({ hasReportedLoss }) => hasReportedLoss);
    if (this.#losses.size > 0 && !isReported) {
      this.#simulation.fail("loss-report", "two owners were cut, and no pod has said so");
    }
    // While members change, a joining pod and an owner may lose their disks together.
    if (isReported && !this.#hasCutSeveral && tier.epoch.number === 1) {
      this.#simulation.fail("loss-report", "a loss was reported, but no two members were cut");
    }
  }

  #checkpoint(): void {
    const { tier, replicas } = this.#parties;
    const disks = new Map(tier.members.map(({ disk }) => [disk, disk.snapshot()]));
    const { versions } = replicas;
    this.#checkpoints.unshift({ disks, versions, epochNumber: tier.epoch.number });
  }

  #cut(size: number): void {
    const { world, random } = this.#simulation;
    const { tier, keys } = this.#parties;
    const owners = tier.ownersOf(partitionOf(random.pick(keys)));
    const spared = random.pick(owners);
    const some = size === 1 ? [spared] : owners.filter((it) => it !== spared);
    const pods = size === Infinity || owners.length === 1 ? tier.members : some;
    const isSingle = pods.length === 1 && owners.length > 1;
    // The hints of a former member could bring a lost write back at any time.
    const isSettled = this.#checkpoints[3]?.epochNumber === tier.epoch.number;
    const isWhole = tier.epoch.next === undefined && tier.members.every(({ isReady }) => isReady);
    const mayCutSeveral = isSettled && isWhole && !this.#hasCutSeveral;
    if (isSingle ? !spared.isReady || !tier.mayLoseDisk(spared) : !mayCutSeveral) return;
    world.note(() => `the power of ${pods.map(({ podName }) => podName).join()} is cut`);
    this.sizes.push(pods.length);
    for (const pod of pods) {
      const flushed = this.#checkpoints[random.integer(0, 1)]?.disks.get(pod.disk) ?? pod.disk;
      pod.kill({ losesDisk: false });
      pod.disk = flushed.snapshot();
      const upMs = world.nowMs + random.pick([20, 500, 4_000]) * random.next();
      world.at(Math.min(upMs, this.#calmFromMs), () => pod.start());
    }
    if (isSingle) return;
    this.#hasCutSeveral = true;
    for (const key of keys) this.#lose(key, pods);
  }

  #lose(key: string, cut: readonly ReliefPod[]): void {
    const { world, fail } = this.#simulation;
    const { tier, replicas, primaries } = this.#parties;
    const owners = tier.ownersOf(partitionOf(key));
    if (2 * owners.filter((it) => cut.includes(it)).length < owners.length) return;
    const left = owners.map(({ disk }) => disk.records.get(key)).reduce(newerRecord, undefined);
    const { version = noStamp, value, expiresAtMs = 0, tags = [] } = left ?? {};
    if (compareStamps(version, this.#checkpoints[1]?.versions.get(key) ?? noStamp) < 0) {
      fail("power-cut", `${key} has lost a write from before the last checkpoint`);
    }
    replicas.forget(key);
    primaries.forgetTerm(partitionOf(key));
    const ttlMs = expiresAtMs - epochMsOf(world);
    const isTagged = tags.length > 0;
    const action =
      value === undefined || ttlMs <= 0
        ? ({ kind: "delete" } as const)
        : ({ kind: "put", value: Buffer.from(value).toString(), ttlMs, isTagged } as const);
    // Cache entries outlive the cut by their lease, and no new primary serves before a vote time.
    const times = { startMs: world.nowMs, endMs: world.nowMs + 0.98 * voteMs };
    this.#losses.set(key, { ...action, ...times, key, client: "power" });
  }
}
