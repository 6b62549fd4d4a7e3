/**
 * A Demand whose pods are scaled in and out, down to none, replaced one by one, or run as
 * Kubernetes Jobs.
 */
import type { TermDecision } from "../../../sidecar/terms/queue-term.ts";
import { Violation } from "../work/observed.ts";
import { maxFillMessageMs } from "./dependencies.ts";
import { SimDemand } from "./sim-demand.ts";
import type { SimPod } from "./sim-pod.ts";

/** Without faults, stops and changes of place are over this soon after their cause. */
const settleMs = 6_000;
const pollMs = 250;

const steps = ["scale", "scale", "scale", "replace", "job", "only a job", "short grace"] as const;

export class ScaledDemand extends SimDemand {
  #pending = 0;
  /** When a pod last started or stopped, or the last pod had work. */
  #changedAtMs = 0;

  protected override drive(): void {
    this.#step();
    if (this.weather === "rollouts") this.#check();
  }

  protected override onTerm(decision: TermDecision): void {
    super.onTerm(decision);
    const { primary } = decision.term;
    if (this.staying().some(({ id }) => id === primary.nodeId)) this.mayEnd = false;
  }

  protected override onWorkersChanged(): void {
    this.#changedAtMs = Math.max(this.#changedAtMs, this.dependencies.world.nowMs + 1_500);
  }

  #step(): void {
    const { random, world } = this.dependencies;
    if (world.nowMs >= this.busyUntilMs) {
      this.#scale(Math.max(1, this.#replicas().length));
      return;
    }
    const [replica] = this.#replicas();
    const step = random.pick(steps);
    if (step === "short grace" && this.staying().every((it) => !it.isOfKubernetesJob)) {
      for (const pod of this.#replicas()) this.#stop(pod, 300);
      this.mayEnd = true;
    }
    if (step === "scale") this.#scale(random.pick([0, 1, 1, 2, 2, 3]));
    if (step === "only a job") this.#scale(0);
    if (step.endsWith("job")) this.#runKubernetesJob();
    if (step === "replace" && replica !== undefined) {
      this.#create();
      this.#stop(replica);
    }
    world.after(random.integer(1_000, 20_000), () => this.#step());
  }

  #replicas(): SimPod[] {
    return this.staying().filter((it) => !it.isOfKubernetesJob);
  }

  #scale(count: number): void {
    const replicas = this.#replicas();
    for (let now = replicas.length + this.#pending; now < count; now++) this.#create();
    while (replicas.length > count) {
      const at = this.dependencies.random.integer(0, replicas.length - 1);
      for (const pod of replicas.splice(at, 1)) this.#stop(pod);
    }
  }

  /** A pod is pending while it is scheduled and its images are pulled. */
  #create(): void {
    const { random, world } = this.dependencies;
    this.operator.setPending(++this.#pending > 0);
    world.after(random.integer(500, 10_000), () => {
      this.#changedAtMs = world.nowMs;
      this.start();
      this.operator.setPending(--this.#pending > 0);
    });
  }

  #stop(pod: SimPod, graceMs?: number): void {
    const { random, world } = this.dependencies;
    const programMs = random.pick([0, 0, 200, 4_000]);
    this.#changedAtMs = Math.max(this.#changedAtMs, world.nowMs + programMs);
    this.stop(pod, programMs, graceMs);
    const hasStandbys = this.dependencies.standbys === "on";
    this.mayEnd ||= this.staying().length + this.#pending === 0 && !hasStandbys;
  }

  /** A Kubernetes Job adds jobs for a while, and ends when it has all their outcomes. */
  #runKubernetesJob(): void {
    const { promises, random, world } = this.dependencies;
    const pod = this.start({ isOfKubernetesJob: true });
    this.#changedAtMs = Math.max(this.#changedAtMs, world.nowMs);
    this.counts.kubernetesJobPods += 1;
    const wait = (): void => {
      pod.isAdding = false;
      if (!pod.isAlive) return;
      if (promises.isWaiting(pod)) world.after(pollMs, wait);
      else this.#stop(pod);
    };
    world.after(random.integer(3_000, 20_000), wait);
  }

  #check(): void {
    const { world } = this.dependencies;
    world.after(pollMs, () => this.#check());
    const staying = this.staying();
    const stopping = [...this.pods.values()].filter((it) => it.isAlive && it.isStopping);
    const hasWork = stopping.some(({ engine }) => (engine.queue?.openJobs ?? 0) > 0);
    if (this.#pending > 0 || hasWork) this.#changedAtMs = Math.max(this.#changedAtMs, world.nowMs);
    const copiesMs = this.dependencies.recordMs > 0 ? 3 * maxFillMessageMs : 0;
    if (world.nowMs < this.#changedAtMs + settleMs + copiesMs) return;
    const slow = stopping.find((it) => !it.isLingering);
    if (slow !== undefined) throw new Violation("slow-stop", `${slow.id} waits for nothing`);
    const primary = this.pods.get(this.term?.primary.nodeId ?? "");
    if (primary?.worker !== undefined && this.#replicas().length > 0) {
      throw new Violation("standby-is-last", `the standby ${primary.id} has the queue needlessly`);
    }
    // Non-members come last, so no pod of a Kubernetes Job may stand before another pod.
    const order = [this.term?.backup?.nodeId, this.term?.primary.nodeId];
    const ranked = staying.toSorted(
      (one, other) => order.indexOf(other.id) - order.indexOf(one.id),
    );
    const job = ranked.slice(0, 2).findIndex((it) => it.isOfKubernetesJob && order.includes(it.id));
    if (job >= 0 && ranked.slice(job).some((it) => !it.isOfKubernetesJob)) {
      throw new Violation(
        "job-is-last",
        `the Kubernetes Job ${ranked[job]?.id} has the queue needlessly`,
      );
    }
  }
}
