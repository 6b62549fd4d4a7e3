/** A Demand under `spillway up`, which is stopped and started again and again. */
import type { TermDecision } from "../../../sidecar/terms/queue-term.ts";
import type { SavedQueue } from "../../../sidecar/work/replication/index.ts";
import { Violation } from "../work/observed.ts";
import { SimDemand } from "./sim-demand.ts";

const pollMs = 250;

/** A file in memory. The simulation has one clock, so no age needs a correction. */
export function simFile(): SavedQueue {
  let saved: ReturnType<SavedQueue["read"]>;
  return {
    read: () => saved,
    remove: () => void (saved = undefined),
    write(queue, { queueId, finishedSince = queueId }, nowMs) {
      const records = queue.sequences().flatMap((sequence) => {
        const record = queue.record(sequence, nowMs);
        return record === undefined ? [] : [{ record, sequence, recordedAtMs: nowMs }];
      });
      saved = { queueId, finishedSince, savedEpochMs: nowMs, numbers: queue.numbers, records };
      return true;
    },
  };
}

export class SavedDemand extends SimDemand {
  #isSettled = false;

  override get isSettled(): boolean {
    return this.#isSettled;
  }

  /** The checkers go on as if the queue had never ended. */
  protected override isSaved({ cause }: TermDecision): boolean {
    return cause === "first" || cause === "finished" || cause === "abandoned";
  }

  protected override drive(): void {
    const { random, world, saved } = this.dependencies;
    if (saved?.read(world.nowMs) !== undefined) {
      throw new Violation("stale-file", "the file exists while the queue runs");
    }
    this.#isSettled = world.nowMs >= this.busyUntilMs;
    if (this.#isSettled) return;
    // `up` lists all sidecars as stopping first. A job that its worker abandons needs its lease.
    const pods = [...this.staying(), ...this.stayingWorkers()];
    for (const pod of pods) this.stop(pod, random.pick([0, 200, 1_500]), 120_000);
    this.#startWhenStopped();
  }

  #startWhenStopped(): void {
    const { random, world } = this.dependencies;
    if ([...this.pods.values()].some((it) => it.isAlive)) {
      world.after(pollMs, () => this.#startWhenStopped());
      return;
    }
    world.after(random.integer(2_000, 20_000), () => {
      this.counts.restores += 1;
      for (let count = random.integer(1, 3); count > 0; count--) this.start();
      this.start({ isWorker: true });
      world.after(random.integer(8_000, 20_000), () => this.drive());
    });
  }
}
