/**
 * A Demand in a cluster whose pods are all stopped, again and again: by `Recreate`, by scaling to
 * zero, by a green release that is cut off, and by a drain without room. Interim pods hold its
 * queue.
 */
import { isMemberOf } from "../../../sidecar/terms/members.ts";
import type { TermDecision } from "../../../sidecar/terms/queue-term.ts";
import { Violation } from "../work/observed.ts";
import { SimDemand } from "./sim-demand.ts";
import { operatorId } from "./sim-operator.ts";
import type { SimPod } from "./sim-pod.ts";

const pollMs = 250;
/** The period of `kubectl drain`. */
const evictionRetryMs = 5_000;
/** The API server shows the deletion this long after the webhook has admitted it. */
const deletionMs = 300;
const minuteMs = 60_000;
/** The application has relieved the interim pods this soon after its start. */
const reliefMs = 30_000;

export class StoppedDemand extends SimDemand {
  /** No pod can start before this. */
  #roomAtMs = 0;
  #startingInterim = 0;
  #pending = 0;
  /** From then on, no interim pod may run. */
  #relievedAtMs = Infinity;
  #isSettled = false;

  override get isSettled(): boolean {
    return this.#isSettled;
  }

  protected override drive(): void {
    this.#runInterimPods();
    this.#step();
  }

  protected override onTerm(decision: TermDecision): void {
    const before = this.term?.primary.nodeId;
    super.onTerm(decision);
    const primary = this.pods.get(decision.term.primary.nodeId);
    if (primary?.isInterim && primary.id !== before) this.counts.interimPrimaries += 1;
  }

  #living(isInterim: boolean): SimPod[] {
    const all = [...this.pods.values()].filter((it) => it.isAlive && !it.isStopping);
    return all.filter((it) => it.isInterim === isInterim);
  }

  /** Simulates the operator and the Deployment of interim pods. */
  #runInterimPods(): void {
    const { random, world } = this.dependencies;
    world.after(pollMs, () => this.#runInterimPods());
    const running = this.#living(true);
    if (running.length > 0 && world.nowMs > this.#relievedAtMs && this.weather === "rollouts") {
      throw new Violation("interim-is-last", `${running[0]?.id} still runs`);
    }
    if (this.operator.isAway) return;
    if (!this.operator.needsInterimPods) {
      const member = running.find((it) => this.term && isMemberOf(this.term, it.self));
      if (member !== undefined && !this.mayEnd && this.weather === "rollouts") {
        throw new Violation("interim-stays", `${member.id} is deleted while it has the queue`);
      }
      for (const pod of running) this.stop(pod, 0, 10 * minuteMs);
    } else if (running.length + this.#startingInterim < 2 && world.nowMs >= this.#roomAtMs) {
      this.#startingInterim += 1;
      world.after(random.integer(2_000, 10_000), () => {
        this.#startingInterim -= 1;
        this.start({ isInterim: true });
      });
    }
  }

  /** Each story ends with an application that runs, and calls this again. */
  #step(): void {
    const { random, world } = this.dependencies;
    this.#relievedAtMs = world.nowMs + reliefMs;
    const isLast = world.nowMs >= this.busyUntilMs;
    const stories = isLast
      ? [() => this.#settle(), () => this.#cancelDrain(), () => this.#drain(12 * minuteMs)]
      : [
          () => this.#recreate(),
          () => this.#recreate(),
          () => this.#cutOffGreen(),
          () => this.#drain(45_000),
        ];
    const story = this.mayEnd ? () => this.#settle() : random.pick(stories);
    world.after(random.pick([1_000, 8_000, reliefMs + 1_000]), () => {
      this.#relievedAtMs = Infinity;
      // A queue that has had no job yet may end.
      if (this.dependencies.promises.counts.adds === 0 && !isLast) this.#step();
      else story();
    });
  }

  #settle(afterMs = reliefMs): void {
    const { world } = this.dependencies;
    this.#relievedAtMs = world.nowMs + afterMs;
    if (this.staying().length === 0) this.start();
    if (this.#hasWorkers && this.stayingWorkers().length === 0) this.start({ isWorker: true });
    world.after(afterMs + 1_000, () => (this.#isSettled = true));
  }

  get #hasWorkers(): boolean {
    return this.dependencies.standbys !== "none";
  }

  #stopAll(pods: readonly SimPod[]): void {
    for (const pod of pods) this.stop(pod, this.dependencies.random.pick([0, 200, 1_500]));
  }

  /** While the application is away, something happens to the interim pods. */
  #recreate(): void {
    const { random, world } = this.dependencies;
    this.#stopAll(this.#living(false));
    const awayMs = random.pick([500, 5_000, 70_000]);
    const mishaps = [
      () =>
        this.#living(true)
          .slice(0, 1)
          .forEach((it) => this.end(it, 1_000)),
      () => this.#living(true).forEach((it) => this.stop(it, 0, 10 * minuteMs)),
      () => this.operator.replaceLeader(),
    ];
    if (awayMs > minuteMs) world.after(40_000, random.pick(mishaps));
    world.after(awayMs, () => {
      const producers = random.integer(this.#hasWorkers ? 0 : 1, 2);
      for (let count = producers; count > 0; count--) this.#create(false);
      if (this.#hasWorkers) this.#create(true);
      this.#whenStarted();
    });
  }

  #cutOffGreen(): void {
    const { network, world } = this.dependencies;
    const blue = this.#living(false);
    const green = [this.start(), this.start()];
    const isGreen = (id: string) => green.some((it) => it.id === id);
    const cut = (from: string, to: string) =>
      isGreen(from) !== isGreen(to) && from !== operatorId && to !== operatorId;
    network.cut(cut, world.nowMs + 40_000);
    for (const pod of green) pod.isAdding = false;
    this.#stopAll(blue);
    world.after(55_000, () => {
      for (const pod of green) pod.isAdding = true;
      if (this.#hasWorkers) this.#create(true);
      this.#whenStarted();
    });
  }

  /** Evicts all pods at once. Their replacements find room later, or too late. */
  #drain(roomAfterMs: number): void {
    const { random, world } = this.dependencies;
    const startMs = world.nowMs;
    this.#roomAtMs = startMs + roomAfterMs;
    const left = new Set(this.#living(false));
    const evict = (pod: SimPod): void => {
      if (!pod.isAlive) left.delete(pod);
      else if (!this.operator.isAway && this.#admits(pod)) {
        this.mayEnd ||= world.nowMs - startMs > 9 * minuteMs;
        world.after(deletionMs, () => {
          this.#stopAll([pod]);
          this.#create(pod.worker !== undefined);
          left.delete(pod);
        });
      } else if (world.nowMs - startMs > 10.5 * minuteMs && this.weather === "rollouts") {
        throw new Violation("drain-ends", `the eviction of ${pod.id} still waits`);
      } else world.after(evictionRetryMs, () => evict(pod));
    };
    for (const pod of left) world.after(random.integer(0, 100), () => evict(pod));
    world.after(random.integer(2_000, roomAfterMs), () => this.operator.replaceLeader());
    this.#whenStarted(() => left.size === 0);
  }

  /** The drain of a lone pod is given up after its first attempt. */
  #cancelDrain(): void {
    const { world } = this.dependencies;
    const [last = this.start(), ...others] = this.staying();
    this.#stopAll([...others, ...this.stayingWorkers()]);
    world.after(minuteMs, () => {
      const isRefused = !this.#admits(last);
      world.after(minuteMs, () => {
        const isHeld = this.pods.get(this.term?.backup?.nodeId ?? "")?.isInterim === true;
        if (isRefused && !isHeld && this.weather === "rollouts") {
          throw new Violation("refusal-starts-pods", `${last.id} still has the only replica`);
        }
        this.#settle(2 * minuteMs);
      });
    });
  }

  #admits(pod: SimPod): boolean {
    const isAdmitted = this.operator.admits(pod);
    if (isAdmitted) return true;
    this.counts.refusedEvictions += 1;
    if (this.term !== undefined && isMemberOf(this.term, pod.self)) return false;
    throw new Violation("needless-wait", `${pod.id} has no replica, and its eviction waits`);
  }

  #create(isWorker: boolean): void {
    const { random, world } = this.dependencies;
    this.operator.setPending(++this.#pending > 0);
    world.at(Math.max(world.nowMs, this.#roomAtMs) + random.integer(500, 10_000), () => {
      this.start({ isWorker });
      this.operator.setPending(--this.#pending > 0);
    });
  }

  #whenStarted(isOver = (): boolean => true): void {
    if (this.#pending === 0 && isOver()) this.#step();
    else this.dependencies.world.after(pollMs, () => this.#whenStarted(isOver));
  }
}
