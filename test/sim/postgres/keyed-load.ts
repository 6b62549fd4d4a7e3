/** Adds with unique keys, and the program that runs their jobs. They fail, sleep and die. */
import { ReleaseCause } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { PulledJob, Settlement } from "../../../sidecar/work/worker/capability-events.ts";
import { rowIdOf } from "../../../sidecar/work/window/index.ts";
import {
  brokenKeyPromises,
  type KeyedAdd,
  type KeyedRun,
} from "../../torture/unique-key-history.ts";
import { Violation } from "../work/observed.ts";
import type { PostgresDependencies, PostgresPod } from "./postgres-pod.ts";

type Worker = NonNullable<PostgresDependencies["program"]>["workers"][number];

interface Run {
  readonly dependencies: PostgresDependencies;
  readonly alive: readonly PostgresPod[];
}

const error = { code: "SIM", message: "it failed", retryable: true, details: "" };

export class KeyedLoad {
  readonly workers: Worker[] = [];
  readonly #run: Run;
  readonly #adds: KeyedAdd[] = [];
  readonly #runs: KeyedRun[] = [];

  constructor(run: Run) {
    this.#run = run;
  }

  /** One transaction, which may commit late or never. */
  add(): void {
    const { random, database, world, requestBytes } = this.#run.dependencies;
    const kind = random.pick(["one", "one", "other"]);
    const uniqueKey = random.pick(["u", "v"]);
    const keeps = random.chance(0.3);
    const request = Buffer.alloc(requestBytes);
    request.writeUInt16BE(this.#adds.length);
    const lane = { priority: random.pick([4, 7]), key: random.pick(["", "x"]) };
    const key = `${kind} ${uniqueKey} of the tenant "${lane.key}"`;
    const delayMs = random.pick([0, 0, 0, 300, 3_000]);
    const row = database.insert({ request, ...lane, kind, uniqueKey, keeps, delayMs });
    const times = { beganAtMs: world.nowMs, commitFromMs: Infinity, commitByMs: Infinity };
    const add: KeyedAdd = { key, keeps, id: row.jobId, ...times };
    this.#adds.push(add);
    if (random.chance(0.1)) return;
    world.after(random.chance(0.2) ? random.integer(1, 3_000) : 1, () => {
      row.commit();
      add.commitFromMs = add.commitByMs = world.nowMs;
      world.note(
        () => `the row ${row.rowId} (${row.jobId}) ${keeps ? "keeps" : "replaces"} ${key}`,
      );
      if (random.chance(0.3)) world.after(random.pick([1, 2_000]), () => this.#watch(row.jobId));
      if (random.chance(0.05)) this.#change(row.jobId, "cancel");
    });
  }

  run(worker: Worker, { id, lease, request }: PulledJob): void {
    const { random, world } = this.#run.dependencies;
    const add = this.#adds[Buffer.from(request).readUInt16BE()];
    if (add === undefined) throw new Error("a worker got a request that nobody added");
    const run: KeyedRun = { add, id, fromMs: world.nowMs };
    this.#runs.push(run);
    world.note(() => `${id} runs with the request of ${add.id}`);
    const delayMs = random.pick([200, 3_000]);
    const settlement: Settlement = random.chance(0.55)
      ? { kind: "complete", result: new Uint8Array(1) }
      : random.pick<Settlement>([
          { kind: "fail", error, delayMs },
          { kind: "reject", error },
          { kind: "release", reason: "", delayMs, cause: ReleaseCause.SLEEP },
        ]);
    if (settlement.kind === "release") worker.act(lease, { kind: "save", checkpoint: request });
    if (settlement.kind === "reject") this.#change(id, "redrive");
    world.after(random.pick([5, 200, 1_500]), () => {
      const untilMs = world.nowMs;
      worker.act(lease, settlement, ({ kind }) => {
        if (kind === "settled") run.validUntilMs = untilMs;
      });
    });
  }

  /** Call it when every row has ended. */
  check(): void {
    const jobOf = (id: string) => this.#run.dependencies.database.endOf(rowIdOf(id) ?? 0);
    const [broken] = brokenKeyPromises({ adds: this.#adds, runs: this.#runs, jobOf });
    if (broken !== undefined) throw new Violation(...broken);
  }

  #watch(id: string): void {
    const pod = this.#run.alive.at(-1);
    if (pod === undefined) return;
    this.#run.dependencies.promises.awaitOutcome(pod, id);
    pod.run(() => pod.handle({ type: "watchJob", id }));
  }

  #change(id: string, type: "cancel" | "redrive"): void {
    const { random, world } = this.#run.dependencies;
    world.after(random.integer(1, 6_000), () => {
      for (const pod of this.#run.alive) {
        pod.run(() => pod.pin(rowIdOf(id) ?? 0, (sequence) => ({ type, sequence })));
      }
    });
  }
}
