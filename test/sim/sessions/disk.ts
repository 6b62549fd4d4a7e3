/** The volume of a simulated relief pod. */
import type { Epoch, OwnerState } from "../../../sidecar/sessions/ring/index.ts";
import type { StateStore, TermStore } from "../../../sidecar/sessions/store/records/index.ts";
import type { MemoryStore } from "./memory-store.ts";

/** Everything is committed at once: a kill between two commits is the same as a lost input. */
export class Disk implements TermStore, StateStore<OwnerState> {
  readonly records: MemoryStore;
  readonly all: Map<number, number>;
  saved: OwnerState | undefined;
  last: OwnerState | undefined;
  /** Of the last configuration. A process may start with it, before it reaches the operator. */
  epoch: Epoch | undefined;

  constructor(records: MemoryStore, epoch?: Epoch, terms = new Map<number, number>()) {
    this.records = records;
    this.epoch = epoch;
    this.all = terms;
  }

  set(partition: number, term: number): void {
    this.all.set(partition, term);
  }

  save(state: OwnerState): void {
    this.saved = state;
    this.last = state;
  }

  /** The disk as a later boot would find it, if nothing that is written from now on reached it. */
  snapshot(): Disk {
    const disk = new Disk(this.records.copy(), this.epoch, new Map(this.all));
    disk.last = this.last;
    return disk;
  }
}
