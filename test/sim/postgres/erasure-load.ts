/** A tenant that is erased and resumed again and again, while its transactions commit late. */
import type { PulledJob } from "../../../sidecar/work/worker/capability-events.ts";
import { rowIdOf } from "../../../sidecar/work/window/index.ts";
import { Violation } from "../work/observed.ts";
import type { PostgresDependencies, PostgresPod } from "./postgres-pod.ts";

type Worker = NonNullable<PostgresDependencies["program"]>["workers"][number];

interface Run {
  readonly dependencies: PostgresDependencies;
  readonly alive: readonly PostgresPod[];
}

interface Add {
  /** How often the tenant had been resumed when it began. */
  readonly resumes: number;
  isCommitted: boolean;
  /** It was committed after an erasure had begun that covers it. */
  isLate: boolean;
  hasRun: boolean;
}

const tenant = "erased";

export class ErasureLoad {
  readonly workers: Worker[] = [];
  readonly #run: Run;
  readonly #adds = new Map<number, Add>();
  #erasures = 0;
  #resumes = 0;

  constructor(run: Run) {
    this.#run = run;
  }

  /** One transaction. */
  add(): void {
    const { random, database, world, requestBytes } = this.#run.dependencies;
    const row = database.insert({
      request: Buffer.alloc(requestBytes),
      priority: 4,
      key: tenant,
      kind: "one",
      orderingKey: random.chance(0.5) ? "k" : undefined,
      delayMs: random.pick([0, 0, 10_000]),
    });
    const add = { resumes: this.#resumes, isCommitted: false, isLate: false, hasRun: false };
    this.#adds.set(row.rowId, add);
    world.after(random.pick([1, 1, 2_000, 15_000]), () => {
      row.commit();
      add.isCommitted = true;
      add.isLate = this.#erasures > add.resumes;
    });
  }

  /** Erases the tenant unless it is erased, and resumes it some time after. */
  erase(): void {
    if (this.#erasures > this.#resumes) return;
    this.#erasures += 1;
    const { database, world } = this.#run.dependencies;
    world.note(() => "the tenant is erased");
    this.#cancelAll(database.setTombstone(tenant));
  }

  run(worker: Worker, { id, lease }: PulledJob): void {
    const add = this.#adds.get(rowIdOf(id) ?? 0);
    if (add === undefined) throw new Error("a worker got a job that nobody added");
    if (add.isLate) throw new Violation("erased", `${id} runs, although its tenant was erased`);
    add.hasRun = true;
    const complete = () => worker.act(lease, { kind: "complete", result: new Uint8Array(1) });
    this.#run.dependencies.world.after(200, complete);
  }

  /** Call it when every row has ended. */
  check(): void {
    for (const [rowId, { resumes, isCommitted, hasRun }] of this.#adds) {
      if (resumes < this.#erasures || !isCommitted || hasRun) continue;
      throw new Violation("resumed", `the row ${rowId} was added after a resume, and never ran`);
    }
  }

  /** The pass of an erasure, which is repeated until its rows have ended. */
  #cancelAll(rowIds: readonly number[]): void {
    const { random, database, world } = this.#run.dependencies;
    const open = rowIds.filter((it) => database.isOpen(it));
    for (const pod of this.#run.alive) {
      const cancel = (sequence: number) => ({ type: "cancel", sequence }) as const;
      for (const rowId of open) pod.run(() => pod.pin(rowId, cancel));
    }
    if (open.length > 0) return void world.after(1_000, () => this.#cancelAll(open));
    database.finishTombstone(tenant);
    world.after(random.pick([1, 5_000]), () => {
      world.note(() => "the tenant is resumed");
      database.resume(tenant);
      this.#resumes += 1;
    });
  }
}
