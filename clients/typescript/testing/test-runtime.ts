/**
 * Connects a program's objects to the current test node, and moves its clock.
 *
 * **Settled.** Commands and events take a turn of the event loop each. The engine has settled when
 * several turns in a row have passed without one.
 *
 * **Tasks.** Each attempt and each call of a Demand's handler is a task. The clock moves only when
 * the engine has settled and every task has returned or waits for an outcome. That exception is
 * needed because the awaited job may be delayed.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { produceHandler } from "../../../sidecar/work/api/grpc/produce-stream.ts";
import { workHandler } from "../../../sidecar/work/api/grpc/work-stream.ts";
import type { Endpoint, StreamListener } from "../client-stream.ts";
import { registerCapability } from "../embedded-backend/index.ts";
import { type HandlerFactory, LocalStream } from "../embedded-backend/local-stream.ts";
import type { ObservedAdd, Program, TestMode } from "../program.ts";
import { SdkError } from "../sdk-error.ts";
import type { ResolvedSessionOptions } from "../sessions/session-options.ts";
import type { Outcome } from "../work/outcome.ts";
import type { CapabilitySpec, DemandSpec } from "../work/work-backend.ts";
import type { Manifests } from "./manifests.ts";
import { TestNode } from "./test-node.ts";
import type { AddedJob, TestOptions } from "./test-values.ts";

interface Task {
  readonly title: string;
  awaitedCount: number;
}

/** A command, the engine's yield and the event that follows take three turns. */
const quietTurns = 4;

const currentTask = new AsyncLocalStorage<Task>();

/** The inside of a `TestEnvironment`. */
export class TestRuntime implements TestMode {
  node: TestNode;
  readonly #program: Program;
  /** Several objects may use one Demand, as with a sidecar. The last one's options hold. */
  readonly #demands = new Set<DemandSpec>();
  /** It also has those that are closed. */
  readonly #demandNames = new Set<string>();
  readonly #capabilities = new Map<string, CapabilitySpec>();
  readonly #jobs = new Map<string, AddedJob<unknown, unknown> & ObservedAdd>();
  readonly #tasks = new Set<Task>();
  /** Each moves a stream or a SessionCacheManager to the current node. */
  readonly #movers = new Set<() => unknown>();
  /** Unexpected errors of the program's functions, which `advance` has yet to throw. */
  readonly #errors: unknown[] = [];
  /** Each fails a wait of the test for an outcome. */
  readonly #rejecters = new Set<(error: unknown) => void>();
  #advanceCount = 0;
  /** The calls of `advance` and the awaited outcomes, for whose sake workers take jobs. */
  #waiterCount = 0;
  /** Counts the events of streams and the runs of queues. */
  #activity = 0;

  constructor(program: Program) {
    this.#program = program;
    this.node = this.#createNode({});
  }

  openDemand(spec: DemandSpec): ReturnType<TestMode["openDemand"]> {
    this.#demands.add(spec);
    this.#demandNames.add(spec.name);
    const remove = () => this.#demands.delete(spec);
    return this.#endpoint((stream) => produceHandler(stream, this.node.context), remove);
  }

  openCapability(spec: CapabilitySpec): ReturnType<TestMode["openCapability"]> {
    registerCapability(this.#capabilities, spec);
    const remove = () =>
      this.#capabilities.get(spec.name) === spec && this.#capabilities.delete(spec.name);
    return this.#endpoint((stream) => workHandler(stream, this.node.context), remove);
  }

  async openSessions(options: ResolvedSessionOptions, reopen: () => Promise<unknown>) {
    // Tests without sessions do not load the native addon.
    const shm = await import("../../../sidecar/sessions/shm/index.ts");
    const move = () => this.#movers.delete(move) && reopen();
    this.#movers.add(move);
    return this.node.openSessions(options, shm);
  }

  async close(): Promise<void> {}

  async run<T>(title: string, action: () => Promise<T>): Promise<T> {
    const task = { title, awaitedCount: 0 };
    this.#tasks.add(task);
    try {
      return await currentTask.run(task, action);
    } finally {
      this.#tasks.delete(task);
      this.#stir();
    }
  }

  reportError(error: unknown): void {
    if (this.node.allowsErrors) return;
    if (this.#advanceCount > 0 || this.#rejecters.size === 0) this.#errors.push(error);
    for (const reject of this.#rejecters) reject(error);
  }

  checkTransaction(demand: string): void {
    this.node.checkTransaction(demand);
  }

  newChildren(demand: string, batch: string): Promise<string[]> {
    return this.node.newChildren(demand, batch);
  }

  nowEpochMs(): number {
    return this.node.nowEpochMs();
  }

  crashesAfter(name: string): boolean {
    const crash = this.node.crashes.find((it) => it.step === name && !it.hasHappened);
    if (crash !== undefined) crash.hasHappened = true;
    return crash !== undefined;
  }

  observe(add: ObservedAdd, outcome: Promise<Outcome<unknown>>): void {
    if (add.options.ifExists === "keep" && this.#jobs.has(add.id)) return;
    const job = { ...add, outcome: undefined };
    this.#jobs.set(add.id, job);
    void outcome.then((it) => Object.assign(job, { outcome: it }));
  }

  async awaitOutcome<T>(outcome: Promise<T>): Promise<T> {
    const task = currentTask.getStore();
    const { promise: failure, reject } = Promise.withResolvers<never>();
    // The test gets an error, and not the function that happens to wait.
    if (task === undefined) this.#rejecters.add(reject);
    else task.awaitedCount += 1;
    try {
      return await this.#working(() => Promise.race([outcome, failure]));
    } finally {
      this.#rejecters.delete(reject);
      if (task !== undefined) task.awaitedCount -= 1;
    }
  }

  async jobsOf(which: { readonly name: string } | string): Promise<AddedJob<unknown, unknown>[]> {
    const name = typeof which === "string" ? which : which.name;
    // With a misspelt name, a test that expects no jobs could not fail.
    if (typeof which === "string" && !this.#demandNames.has(name)) {
      const known = [...this.#demandNames].join(", ") || "none";
      const message = `added: the program has no Demand "${name}". It has: ${known}.`;
      throw new SdkError("INVALID_OPTION", message);
    }
    await this.#settle();
    return [...this.#jobs.values()].flatMap(({ demand, ...job }) => (demand === name ? [job] : []));
  }

  async advance(durationMs: number): Promise<void> {
    const { node } = this;
    const endMs = node.clock.nowMs() + durationMs;
    // The queue first gets all earlier adds, so that their priorities and keys take effect.
    await this.#settle();
    const runDue = async (): Promise<void> => {
      await this.#settle(true);
      if (this.#errors.length > 0) throw this.#errors.splice(0)[0];
    };
    this.#advanceCount += 1;
    await this.#working(async () => {
      do await runDue();
      while (this.node === node && node.clock.fireNext(endMs));
      node.clock.advanceTo(Math.max(endMs, node.clock.nowMs()));
      node.sweepSessions();
      await runDue();
    }).finally(() => (this.#advanceCount -= 1));
  }

  async reset(options: TestOptions): Promise<void> {
    const { manifests: path } = options;
    // Tests without manifests do not load the YAML parser.
    const manifests =
      path === undefined ? undefined : (await import("./manifests.ts")).readManifests(path);
    const next = this.#createNode(options, manifests);
    this.#configure(next);
    this.node.setWorking(false);
    await this.#settle();
    const old = this.node;
    const movers = [...this.#movers];
    this.node = next;
    this.#configure();
    // The old streams stay until they have reported the end of their jobs.
    old.close();
    await this.#settle();
    this.#jobs.clear();
    this.#tasks.clear();
    this.#errors.length = 0;
    await Promise.all(movers.map(async (move) => move()));
    await this.#settle();
  }

  #createNode(options: TestOptions, manifests?: Manifests): TestNode {
    const { config, warn } = this.#program;
    const isEmbedded = () => config.isEmbedded;
    return new TestNode(options, { manifests, isEmbedded, warn, onQueueRan: this.#stir });
  }

  readonly #stir = (): void => {
    this.#activity += 1;
  };

  async #working<T>(action: () => Promise<T>): Promise<T> {
    if (++this.#waiterCount === 1) this.node.setWorking(true);
    try {
      return await action();
    } finally {
      if (--this.#waiterCount === 0) this.node.setWorking(false);
    }
  }

  #configure(node = this.node): void {
    const demands = new Map([...this.#demands].map((spec) => [spec.name, spec]));
    node.configure({
      demands: [...demands.values()],
      capabilities: [...this.#capabilities.values()],
    });
    node.setWorking(this.#waiterCount > 0);
  }

  #endpoint<Command, Event>(
    createHandler: HandlerFactory<Command, Event>,
    remove: () => void,
  ): Endpoint<Command, Event> {
    try {
      this.#configure();
    } catch (error) {
      remove();
      throw error;
    }
    const open = (listener: StreamListener<Event>) => {
      const { node } = this;
      const move = () => stream.cancel();
      const stream = new LocalStream(Promise.resolve(createHandler), {
        onEvent: (event) => {
          this.#stir();
          listener.onEvent(event);
        },
        onEnd: (end) => {
          this.#movers.delete(move);
          // No manifest will change, so a refused stream is not tried again.
          listener.onEnd({ ...end, kind: this.node === node ? "failed" : "moved" });
        },
      });
      this.#movers.add(move);
      return stream;
    };
    const close = async () => {
      remove();
      this.#configure();
    };
    return { open, close };
  }

  /** @throws {SdkError} `TEST_TIMEOUT`. */
  async #settle(waitsForTasks = false): Promise<void> {
    const { timeoutMs } = this.node;
    const deadlineMs = performance.now() + timeoutMs;
    for (let quiet = 0, idle = 0; quiet < quietTurns;) {
      const before = this.#activity;
      await nextTurn();
      const task = waitsForTasks && [...this.#tasks].find((it) => it.awaitedCount === 0);
      idle = this.#activity === before ? idle + 1 : 0;
      quiet = task || idle === 0 ? 0 : quiet + 1;
      if (quiet === 0 && performance.now() > deadlineMs) {
        const message =
          `The work that is due has not ended after ${timeoutMs} ms of real time` +
          `${task ? `, and ${task.title} still runs` : ""}. Look for a function that never ` +
          "returns or for jobs that add jobs without end, or raise timeoutMs in `reset`.";
        throw new SdkError("TEST_TIMEOUT", message);
      }
      // A function that waits for real I/O, and not for the engine, should have the processor.
      if (task && idle >= quietTurns) await sleep(1);
    }
  }
}
