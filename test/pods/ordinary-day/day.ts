/**
 * The set-up and the checks that the tests of this folder and of `releases` share. Each test has a
 * namespace with the Demand `asks`, and sidecars with the default limits. Every wait fails at once
 * if a queue is lost, or if a sidecar runs out of memory.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext } from "vitest";
import type { StoredTerm } from "../../../resources/index.ts";
import { eventually, hangsAfterMs } from "../../support/eventually.ts";
import { top } from "../../tidy/tree.ts";
import { optedInNamespace } from "../installed.ts";
import { kubectl, kubectlAside } from "../pod-cluster.ts";
import { Producers } from "../producers.ts";
import { apply, applyPrograms } from "../program-pods.ts";
import { applyRoute } from "../route.ts";
import { type Pod, type ProgramLine, Timeline } from "./timeline.ts";
import type { Deployment } from "./workloads.ts";

const timelinesFolder = join(top, "tmp/ordinary-day");
const sampleJobs = 500;
const keptStates = ["ready", "delayed", "running", "done"];

/** More fields for the specs of the Demand and the Capability. */
interface Specs {
  readonly demand?: object;
  readonly capability?: object;
}

export class Day {
  readonly namespace: string;
  readonly timeline: Timeline;
  readonly #replicas = new Map<string, number>();
  #backlog: readonly string[] = [];

  constructor(context: TestContext, name: string, { demand, capability }: Specs = {}) {
    const namespace = `day-${name}`;
    this.namespace = namespace;
    optedInNamespace(namespace);
    applyPrograms(namespace);
    this.timeline = new Timeline(namespace);
    context.onTestFinished(({ task }) => {
      const text = this.timeline.close();
      mkdirSync(timelinesFolder, { recursive: true });
      writeFileSync(join(timelinesFolder, `${name}.log`), text);
      if (task.result?.state === "fail") process.stdout.write(`${namespace}:\n${text}`);
      kubectl(["delete", "namespace", namespace, "--wait=false"]);
      // The last pod would work off the backlog for its whole grace period.
      const byForce = ["--force", "--grace-period=0", "--wait=false"];
      kubectl(["-n", namespace, "delete", "pods", "--all", ...byForce]);
    });
    // The empty sections replace the example's by the defaults.
    applyRoute(namespace, { lease: {}, retry: {}, ...demand }, capability);
  }

  /** Runs kubectl in the namespace. */
  kubectl(...args: readonly string[]): Promise<string> {
    this.timeline.note("TEST", `kubectl ${args.join(" ")}`);
    return kubectlAside(["-n", this.namespace, ...args], { timeoutMs: 300_000 });
  }

  /** Waits until the probe returns something other than false or undefined. */
  async until<T>(what: string, probe: () => T | Promise<T>, timeoutMs = hangsAfterMs) {
    this.timeline.note("TEST", `waits for ${what}`);
    const probeUnlessLost = async () => this.#disasters().length > 0 || (await probe());
    const found = await eventually(probeUnlessLost, { what, timeoutMs, intervalMs: 100 });
    expect(this.#disasters().join("\n"), `while waiting for ${what}`).toBe("");
    return found as Exclude<T, false | undefined>;
  }

  /** The pods of `asks` or `does`, also those that are stopping. */
  pods(app: string): readonly Pod[] {
    return [...this.timeline.pods.values()].filter((it) => it.app === app);
  }

  /** The pods that are ready and are not stopping. */
  running(app: string): readonly Pod[] {
    return this.pods(app).filter(({ isReady, isStopping }) => isReady && !isStopping);
  }

  /** Creates the Deployments, and waits until their pods are ready. */
  async deploy(...deployments: readonly Deployment[]): Promise<void> {
    apply(this.namespace, deployments);
    for (const { metadata, spec } of deployments) this.#replicas.set(metadata.name, spec.replicas);
    await this.replaced([]);
  }

  /** Waits until these pods are gone, and each Deployment has all its replicas again. */
  async replaced(old: readonly Pod[], timeoutMs = 90_000): Promise<void> {
    const isDone = () =>
      old.every(({ name }) => !this.timeline.pods.has(name)) &&
      [...this.#replicas].every(([app, replicas]) => this.running(app).length === replicas);
    await this.until("the new pods, and the end of the old ones", isDone, timeoutMs);
  }

  /** Scales a Deployment, and waits until it has exactly that many pods, and all are ready. */
  async scale(app: string, replicas: number): Promise<void> {
    this.#replicas.set(app, replicas);
    await this.kubectl("scale", `deployment/${app}`, `--replicas=${replicas}`);
    const isDone = () => [this.pods(app), this.running(app)].every((it) => it.length === replicas);
    await this.until(`${replicas} pods of ${app}`, isDone, 180_000);
  }

  /** Begins a rollout of these Deployments. @returns their old pods. */
  async restart(...apps: readonly string[]): Promise<readonly Pod[]> {
    const old = apps.flatMap((it) => this.pods(it));
    await this.kubectl("rollout", "restart", ...apps.map((it) => `deployment/${it}`));
    return old;
  }

  /** Adds a backlog. @returns how many were acknowledged, and the refusal if that ended it. */
  async fill(count: number, bytes = 128): Promise<{ added: number; refusal: string }> {
    const lines = (await this.backlogProgram("add", String(bytes), String(count))).split("\n");
    const refusal = lines.find((it) => it.startsWith("refused: ")) ?? "";
    const ids = lines.filter((it) => it !== "" && it !== refusal);
    this.#backlog = this.#backlog.concat(ids);
    this.timeline.note("TEST", `added ${ids.length} jobs of ${bytes} bytes. ${refusal}`);
    return { added: ids.length, refusal };
  }

  /** Waits until the Demand says `Redundant`, and both members of its term run. */
  async redundant(accepts = (_members: readonly Pod[]) => true): Promise<StoredTerm> {
    return await this.until("a redundant queue", () => {
      const { term, conditions = [] } = this.timeline.status;
      const names = [term?.primary.pod, term?.backup?.pod];
      const running = [...this.running("asks"), ...this.running("does")];
      const members = running.filter(({ name }) => names.includes(name));
      const isSaid = conditions.some(
        (it) =>
          it.type === "Redundant" && (it.status === "True" || it.reason === "BacklogTooLarge"),
      );
      return isSaid && members.length === 2 && accepts(members) && term;
    });
  }

  /** The jobs that workers have finished. */
  done(): readonly ProgramLine[] {
    return this.timeline.programLines.filter((it) => it.what === "done" && (it.status ?? 0) < 300);
  }

  /** Waits until a worker finishes another job. */
  async works(): Promise<void> {
    const fromMs = Date.now();
    await this.until("a finished job", () => this.done().some(({ atMs }) => atMs > fromMs));
  }

  /** Waits until a job is finished, and each producer has another add acknowledged. */
  async goesOn(): Promise<void> {
    const fromMs = Date.now();
    await this.works();
    await this.until("an acknowledged add of each producer", () => {
      const recent = this.#steadyAdds().filter(({ atMs }) => atMs > fromMs);
      return this.running("asks").every(({ name }) => recent.some(({ pod }) => pod === name));
    });
  }

  /**
   * Expects every acknowledged job to be in the queue, or done. It looks up each add of the steady
   * producers, because those were made during the fault, and a sample of the backlog. The queue's
   * counts cover the rest of the backlog.
   */
  async expectNothingLost(): Promise<void> {
    const steady = [...new Set(this.#steadyAdds().flatMap(({ id }) => id ?? []))];
    const step = Math.ceil(this.#backlog.length / sampleJobs);
    const ids = [...steady, ...this.#backlog.toReversed().filter((_, at) => at % step === 0)];
    const { states, counts } = await this.until("the states of the jobs", async () => {
      const counts = JSON.parse(await this.backlogProgram("count")) as Record<string, number>;
      // A primary that is restoring its queue has no counts yet.
      if (Object.keys(counts).length === 0) return false;
      const states = new Producers(this.namespace).look(this.#producer(), ids);
      return !("503 QUEUE_AWAY" in states) && { states, counts };
    });
    const acknowledged = steady.length + this.#backlog.length;
    const facts = JSON.stringify({ acknowledged, counts, lookedUp: states });
    this.timeline.note("TEST", facts);
    const kept = (all: Readonly<Record<string, number>>) =>
      keptStates.reduce((sum, state) => sum + (all[state] ?? 0), 0);
    expect(acknowledged).toBeGreaterThan(0);
    expect(kept(states), facts).toBe(ids.length);
    expect(kept(counts), facts).toBeGreaterThanOrEqual(acknowledged);
  }

  /** Runs `programs/backlog.ts` in a producer. */
  backlogProgram(...args: readonly string[]): Promise<string> {
    const command = ["node", "/programs/backlog.ts", ...args];
    return this.kubectl("exec", this.#producer(), "-c", "app-0", "--", ...command);
  }

  #steadyAdds(): readonly ProgramLine[] {
    return this.timeline.programLines.filter((it) => it.what === "add" && it.id !== undefined);
  }

  #producer(): string {
    return this.running("asks")[0]?.name ?? expect.fail("no producer runs");
  }

  #disasters(): string[] {
    const { events, terms, outOfMemory } = this.timeline;
    const queueIds = new Set(terms.map(({ queueId }) => queueId));
    return [
      ...events.filter(({ reason }) => reason === "QueueLost").map(({ message }) => message),
      ...(queueIds.size > 1 ? ["Another queue has begun."] : []),
      ...[...outOfMemory].map((pod) => `The sidecar of ${pod} has run out of memory.`),
    ];
  }
}
