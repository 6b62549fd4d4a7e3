/**
 * Stores an owner's state in its file, and decides whether it can be trusted after a restart.
 *
 * The state claims that the store has lost nothing. Commits do not wait for the disk, so that holds
 * only while the same kernel has the file's pages, and no write has failed. A volume that was
 * flushed before a reboot is not trusted either, because it may have been restored from a backup.
 */
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { deserialize, serialize } from "node:v8";
import type { Database } from "lmdb";
import type { StateStore } from "./records/index.ts";

/** Change it with the type of the state. A state with another version is ignored. */
const layoutVersion = 1;

interface Stored<State> {
  /** The layout version and the host's boot id. */
  readonly writtenBy: string;
  readonly state: State;
}

/** Buffers the newest state until `commit`. */
export class SavedState<State> implements StateStore<State> {
  readonly saved: State | undefined;
  readonly #db: Database<Buffer, Buffer>;
  readonly #key = Buffer.from("state");
  readonly #writtenBy: string;
  /** The path of an empty marker file, which needs no space on a full volume. */
  readonly #failureMarker: string;
  #pending: State | undefined;

  constructor(db: Database<Buffer, Buffer>, file: string, boot: string) {
    this.#db = db;
    this.#writtenBy = `${layoutVersion} ${boot}`;
    this.#failureMarker = `${file}.failed`;
    const bytes = existsSync(this.#failureMarker) ? undefined : db.getBinary(this.#key);
    const stored: unknown = bytes && deserialize(bytes);
    this.saved = isWrittenBy<State>(stored, this.#writtenBy) ? stored.state : undefined;
  }

  save(state: State): void {
    this.#pending = state;
  }

  /** Call it after the records that were put before `save` have been committed. */
  commit(): void {
    const state = this.#pending;
    if (state === undefined) return;
    this.#pending = undefined;
    const stored: Stored<State> = { writtenBy: this.#writtenBy, state };
    try {
      this.#db.putSync(this.#key, serialize(stored));
    } catch {
      // Only the next process needs the state. This one must continue, because only it can free
      // space.
      this.distrust();
      return;
    }
    rmSync(this.#failureMarker, { force: true });
  }

  /** Call it after a failed write, so that the next process does not trust the state. */
  distrust(): void {
    writeFileSync(this.#failureMarker, "");
  }
}

function isWrittenBy<State>(stored: unknown, writtenBy: string): stored is Stored<State> {
  const isObject = typeof stored === "object" && stored !== null;
  return isObject && "writtenBy" in stored && stored.writtenBy === writtenBy;
}
