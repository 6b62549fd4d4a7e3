/**
 * Stores an owner's state in its file, and decides whether it can be trusted after a restart.
 *
 * The state claims that the store has lost nothing. Commits do not wait for the disk, so that holds
 * only while the same kernel has the file's pages, and no write has failed. A volume that was
 * flushed before a reboot is not trusted either, because it may have been restored from a backup.
 */
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { deserialize, serialize } from "node:v8";
import type { CheckedTable } from "./checked-table.ts";
import type { StateStore } from "./records/index.ts";
import type { Transactions } from "./transactions.ts";

/** It is stored with its field names, so a change needs a new `formatVersion` (flushed-file.ts). */
interface Stored<State> {
  /** The host's boot id. */
  readonly boot: string;
  readonly state: State;
}

/** Buffers the newest state until `commit`. */
export class SavedState<State> implements StateStore<State> {
  readonly saved: State | undefined;
  readonly last: State | undefined;
  readonly hasAllCommits: boolean;
  readonly #transactions: Transactions;
  readonly #table: CheckedTable;
  readonly #key = Buffer.from("state");
  readonly #file: string;
  readonly #boot: string;
  #pending: State | undefined;

  constructor(transactions: Transactions, file: string, boot: string) {
    this.#transactions = transactions;
    this.#table = transactions.openTable("state");
    this.#file = file;
    this.#boot = boot;
    const bytes = this.#table.get(this.#key);
    const found: unknown = bytes && deserialize(bytes);
    const stored = isStored<State>(found) ? found : undefined;
    this.last = stored?.state;
    this.hasAllCommits = !existsSync(markerOf(file));
    this.saved = this.hasAllCommits && stored?.boot === boot ? stored.state : undefined;
  }

  save(state: State): void {
    this.#pending = state;
  }

  /** Call it after the records that were put before `save` have been committed. */
  commit(): void {
    const state = this.#pending;
    if (state === undefined) return;
    this.#pending = undefined;
    const stored: Stored<State> = { boot: this.#boot, state };
    try {
      const put = (bytes: Buffer): void => this.#table.put(this.#key, bytes);
      this.#transactions.commit([serialize(stored)], ({ length }) => 2 * length, put);
    } catch {
      // Only the next process needs the state. This one must continue, because only it can free
      // space.
      distrustState(this.#file);
      return;
    }
    rmSync(markerOf(this.#file), { force: true });
  }
}

/** Call it after a failed write or a rollback, so that the state is not trusted any more. */
export function distrustState(file: string): void {
  writeFileSync(markerOf(file), "");
}

/** The path of an empty file, which needs no space on a full volume. */
function markerOf(file: string): string {
  return `${file}.failed`;
}

function isStored<State>(found: unknown): found is Stored<State> {
  return typeof found === "object" && found !== null && "boot" in found;
}
