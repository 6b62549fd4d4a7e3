/**
 * A Demand with `dedicated.storage`: a StatefulSet of two pods with disks, and producers that come
 * and go. No disk is ever lost, so the queue must survive everything, however the faults overlap.
 */
import type { Term } from "../../../sidecar/terms/queue-term.ts";
import { Violation } from "../work/observed.ts";
import type { Cut } from "./partitioned-network.ts";
import type { Dependencies } from "./dependencies.ts";
import type { Weather } from "./sim-demand.ts";
import { SimDisk } from "./sim-disk.ts";
import { operatorId, SimOperator } from "./sim-operator.ts";
import { SimPod } from "./sim-pod.ts";
import { SimWorker } from "./sim-worker.ts";

const graceMs = 30_000;
/** The period of the readiness probe. */
const probeMs = 2_000;

/** One ordinal of the StatefulSet. */
interface Slot {
  readonly disk: SimDisk;
  pod: SimPod;
}

export class DedicatedDemand {
  readonly #counts = { stops: 0, faults: 0, moves: 0, losses: 0 };
  readonly #dependencies: Dependencies;
  readonly #weather: Weather;
  readonly #busyUntilMs: number;
  readonly #operator: SimOperator;
  readonly #slots: readonly Slot[];
  readonly #producers: SimPod[] = [];
  #lastPod = 0;
  #term: Term | undefined;
  /** The next fault strikes when the term changes, or when a disk is being filled. */
  #aimedAt: "term" | "fill" | "nothing" = "nothing";

  constructor(dependencies: Dependencies, weather: Weather, busyUntilMs: number) {
    this.#dependencies = dependencies;
    this.#weather = weather;
    this.#busyUntilMs = busyUntilMs;
    const { network, promises, random, world } = dependencies;
    const workers = ["w1", "w2", "w3"].map((id) => new SimWorker(id, dependencies));
    for (const worker of workers) network.add(worker);
    this.#operator = new SimOperator(dependencies, workers, ({ term }) => this.#onTerm(term));
    this.#operator.hasDisks = true;
    this.#slots = [0, 1].map(() => {
      const disk = new SimDisk(dependencies, random.pick(weather === "rollouts" ? [20] : [5, 400]));
      disk.onFill = () => this.#strikeAimed("fill");
      return { disk, pod: this.#start(disk) };
    });
    for (let count = random.integer(1, 3); count > 0; count--) this.#producers.push(this.#start());
    world.after(5_000, () => this.#rollOut(this.#slots.toReversed()));
    if (weather === "rollouts") return;
    promises.maxWaitMs = Infinity;
    promises.mayFailDisks = true;
    promises.mayCountLapses = true;
    this.#planFault(10_000);
  }

  get counts() {
    return { ...this.#counts, torn: this.#slots.reduce((sum, { disk }) => sum + disk.torn, 0) };
  }

  staying(): SimPod[] {
    return this.#producers;
  }

  /** @param before a pod whose container restarts. */
  #start(disk?: SimDisk, before?: SimPod): SimPod {
    const operator = this.#operator;
    this.#lastPod += 1;
    const nodeId = before?.id ?? `${disk ? "q" : "p"}${String(this.#lastPod)}`;
    const self = { nodeId, incarnation: (before?.self.incarnation ?? 0) + 1 };
    const listener = {
      requestTerm: operator.report.bind(operator),
      reportChanged: operator.report.bind(operator),
      canEnd: (from: SimPod) => this.#end(from, 2_000),
    };
    const pod = new SimPod(self, this.#dependencies, listener, { isEligible: !!disk, disk });
    this.#dependencies.world.note(() => `${nodeId} starts`);
    this.#dependencies.network.add(pod);
    operator.list(pod, "running");
    return pod;
  }

  /** The pod ends. Its successor starts once the API server knows it, or its container restarts. */
  #end(pod: SimPod, backAfterMs: number, isRestart = false): void {
    const slot = this.#slots.find((it) => it.pod === pod);
    if (!pod.isAlive || slot === undefined) return;
    const { network, random, world } = this.#dependencies;
    world.note(() => `${pod.id} ends`);
    pod.isAlive = false;
    network.reset(pod, () => network.delayMs());
    const knownAfterMs = random.integer(0, Math.min(backAfterMs, 1_000));
    if (!isRestart) world.after(knownAfterMs, () => this.#operator.list(pod, "ended"));
    world.after(backAfterMs, () => {
      slot.pod = this.#start(slot.disk, isRestart ? pod : undefined);
    });
  }

  #stop(pod: SimPod): void {
    if (!pod.isAlive || pod.isStopping) return;
    const { world } = this.#dependencies;
    world.note(() => `${pod.id} is stopping`);
    this.#counts.stops += 1;
    this.#operator.list(pod, "stopping");
    pod.stop();
    world.after(graceMs, () => {
      if (pod.isAlive && this.#weather === "rollouts") {
        throw new Violation("slow-stop", `${pod.id} has used up its grace period`);
      }
      this.#end(pod, 2_000);
    });
  }

  /** Replaces one pod at a time, each when both are ready. */
  #rollOut(left: Slot[]): void {
    const { random, world } = this.#dependencies;
    if (world.nowMs >= this.#busyUntilMs) return;
    const isReady = ({ pod }: Slot) => pod.isAlive && !pod.isStopping && pod.engine.isSettled;
    const next = this.#slots.every(isReady) ? left.shift() : undefined;
    if (next !== undefined) this.#stop(next.pod);
    if (left.length > 0) world.after(random.integer(1, probeMs), () => this.#rollOut(left));
    else world.after(random.integer(5_000, 40_000), () => this.#rollOut(this.#slots.toReversed()));
  }

  #onTerm(term: Term): void {
    const { number, primary, backup } = term;
    const members = `${primary.nodeId}, ${backup?.nodeId ?? "alone"}`;
    this.#dependencies.world.note(() => `term ${String(number)}: ${members}`);
    const before = this.#term ?? term;
    this.#term = term;
    if (term.primarySince !== before.primarySince) this.#counts.moves += 1;
    if (term.queueId !== before.queueId) {
      throw new Violation("queue-lost", `the queue was lost in term ${String(before.number)}`);
    }
    this.#strikeAimed("term");
  }

  #strikeAimed(at: "term" | "fill"): void {
    if (this.#aimedAt !== at) return;
    const { random, world } = this.#dependencies;
    this.#aimedAt = "nothing";
    world.after(random.integer(0, random.pick([10, 500])), () => this.#fault());
  }

  #planFault(afterMs: number): void {
    const { random, world } = this.#dependencies;
    world.after(afterMs, () => {
      this.#aimedAt = random.pick(["term", "fill", "nothing"] as const);
      if (this.#aimedAt === "nothing") this.#fault();
    });
  }

  #fault(): void {
    const { network, random, world } = this.#dependencies;
    if (world.nowMs >= this.#busyUntilMs) return;
    const slot = random.pick(this.#slots);
    const { pod, disk } = slot;
    const forMs = random.integer(2_000, 30_000);
    const kill = ({ pod: it }: Slot): void =>
      this.#end(it, random.integer(1, random.pick([2_000, 30_000])), random.chance(0.5));
    const failAndKill = (): void => {
      disk.failsUntilMs = world.nowMs + forMs / 4;
      world.after(forMs / 4, () => this.#slots.map(kill));
    };
    const cut = (isCut: Cut) => () => network.cut(isCut, world.nowMs + forMs);
    const isApart: Cut = (from, to) => (from === pod.id) !== (to === pod.id);
    const faults: [string, () => unknown][] = [
      ["kill both", () => this.#slots.map(kill)],
      ["failing disk, then kill both", failAndKill],
      ["kill", () => kill(slot)],
      ["stop both", () => this.#slots.map((it) => this.#stop(it.pod))],
      ["failing disk", () => (disk.failsUntilMs = world.nowMs + forMs)],
      ["freeze", () => pod.freeze(forMs)],
      ["operator away", () => this.#operator.leave(forMs)],
      ["cut off", cut(isApart)],
      ["cut off from the operator", cut((...way) => isApart(...way) && way.includes(operatorId))],
    ];
    const [name, strike] = random.pick(faults);
    world.note(() => `fault at ${pod.id} for ${String(forMs)} ms: ${name}`);
    this.#counts.faults += 1;
    strike();
    this.#planFault(random.integer(500, this.#weather === "one" ? 30_000 : 8_000));
  }
}
