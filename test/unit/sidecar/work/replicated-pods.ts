/** Pods with one replicated Demand `echo`, and a worker: whole nodes on fake time. */
import type { Logger } from "../../../../runtime/index.ts";
import { silentLogger } from "../../../../runtime/index.ts";
import type { Result } from "../../../../sidecar/refusals/refusal.ts";
import type { OutcomeEvent, Settlement } from "../../../../sidecar/work/service/work-service.ts";
import {
  type ClusterNode,
  type ClusterNodeSpec,
  NodeCluster,
} from "../../../support/node-cluster.ts";
import { splitAdd, type TestAdd } from "../../../support/split-add.ts";

export type Pod = ClusterNode;

export const echoResult = Uint8Array.of(0x10, 0x05);

const names = ["web-0", "web-1", "web-2", "web-3"];

export class ReplicatedPods {
  readonly cluster = new NodeCluster();
  /** The messages of all warnings and errors, except those about connections. */
  readonly warnings: string[] = [];
  readonly #pods = new Map<string, Pod>();
  readonly #settings: object;
  #worker: ClusterNode | undefined;

  constructor(settings: object) {
    this.#settings = settings;
  }

  /** Starts the pods, and waits until the queue has a backup if it can have one. */
  static async start(count = 3, settings = {}): Promise<ReplicatedPods> {
    const pods = new ReplicatedPods(settings);
    for (const name of names.slice(0, count)) await pods.startPod(name);
    await pods.cluster.time.elapse(2_000);
    return pods;
  }

  get all(): Pod[] {
    return [...this.#pods.values()];
  }

  /** What each pod is configured with. */
  get spec(): ClusterNodeSpec {
    return { demands: [{ name: "echo", more: this.#settings }], peers: names, hasAuthority: true };
  }

  async startPod(name: string, more: ClusterNodeSpec = {}): Promise<Pod> {
    const warn = (_: unknown, message = ""): void => {
      if (!message.startsWith("disconnected")) this.warnings.push(message);
    };
    const logger: Logger = { ...silentLogger, warn, error: warn };
    const pod = await this.cluster.start(name, { ...this.spec, logger, ...more });
    this.#pods.set(name, pod);
    return pod;
  }

  /** The first pod with this role in the authority's term. */
  role(role: "primary" | "backup" | "forwarder"): Pod {
    const term = this.cluster.authority.termOf("echo");
    const pair = [term?.primary.nodeId, term?.backup?.nodeId];
    const index = ["primary", "backup"].indexOf(role);
    const pod = this.all.find(({ nodeId }) => pair.indexOf(nodeId) === index);
    if (pod === undefined) throw new Error(`there is no ${role}`);
    return pod;
  }

  /** Lets time pass until the call has its response. */
  response<T>(call: Promise<T>): Promise<T> {
    return this.cluster.after(call, 40_000);
  }

  async value<T>(call: Promise<Result<T>>): Promise<T> {
    const result = await this.response(call);
    if (!result.ok) throw new Error(`${result.refusal.code}: ${result.refusal.detail}`);
    return result.value;
  }

  /** @returns the code of the refusal, or `ok`. */
  async code(call: Promise<Result<unknown>>): Promise<string> {
    const result = await this.response(call);
    return result.ok ? "ok" : result.refusal.code;
  }

  async add(pod: Pod, add: TestAdd = {}): Promise<string> {
    const { options, caller } = splitAdd(add);
    return (await this.value(pod.work.add("echo", new Uint8Array(), options, caller))).id;
  }

  /** Subscribes to the outcomes at a pod. @returns a list that grows. */
  feed(pod: Pod): OutcomeEvent[] {
    const events: OutcomeEvent[] = [];
    pod.work.subscribeOutcomes("echo", {}, (event) => events.push(event));
    return events;
  }

  /** It starts when it is first needed. */
  async worker(more: ClusterNodeSpec = {}): Promise<ClusterNode> {
    const spec = { capabilities: [{ name: "echo" }], peers: names, ...more };
    return (this.#worker ??= await this.cluster.start("worker", spec));
  }

  /** Pulls one job, and settles it. @returns its id. */
  async work(settlement: Settlement = { kind: "complete", result: echoResult }): Promise<string> {
    const worker = await this.worker();
    const { lease, id } = await this.cluster.pull(worker, "echo");
    await this.value(worker.node.capabilities.settle(lease, settlement));
    await this.cluster.time.elapse(20);
    return id;
  }

  /** Silently stops all traffic of a pod with the other nodes, or lets it go on. */
  cutOff({ nodeId }: Pod, how: "halfOpen" | "heal" = "halfOpen"): void {
    for (const other of [...names, "worker"]) this.cluster.network[how](nodeId, other);
  }

  /** Kills pods at the same moment. The authority then learns that they have ended. */
  async kill(...pods: readonly Pod[]): Promise<void> {
    for (const pod of pods) {
      this.#pods.delete(pod.nodeId);
      this.cluster.authority.reportTerminated(pod.nodeId);
      pod.node.close("it is killed");
    }
    for (const pod of pods) await pod.kill();
  }

  /** Drains a pod and ends it. @returns how long it stayed, in ms. */
  async stop(pod: Pod): Promise<number> {
    const startedMs = this.cluster.time.nowMs();
    await this.response(pod.node.drain());
    const stayedMs = this.cluster.time.nowMs() - startedMs;
    await this.kill(pod);
    return stayedMs;
  }
}
