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
import type { OwnerState, StateStore } from "../ring/engine/index.ts";

/** Change it with `OwnerState`. A state of another release is ignored. */
const layoutVersion = 1;

interface Stored {
  /** The layout version and the host's boot id. */
  readonly writtenBy: string;
  readonly state: OwnerState;
}

/** Buffers the newest state until `commit`. */
export class SavedState implements StateStore {
  readonly saved: OwnerState | undefined;
  readonly #db: Database<Buffer, Buffer>;
  readonly #key = Buffer.from("state");
  readonly #writtenBy: string;
  /** The path of an empty marker file, which needs no space on a full volume. */
  readonly #failureMarker: string;
  #pending: OwnerState | undefined;

  constructor(db: Database<Buffer, Buffer>, file: string, boot: string) {
    this.#db = db;
    this.#writtenBy = `${layoutVersion} ${boot}`;
    this.#failureMarker = `${file}.failed`;
    const bytes = existsSync(this.#failureMarker) ? undefined : db.getBinary(this.#key);
    const stored: unknown = bytes && deserialize(bytes);
    this.saved = isWrittenBy(stored, this.#writtenBy) ? stored.state : undefined;
  }

  save(state: OwnerState): void {
    this.#pending = state;
  }

  /** Call it after the records that were put before `save` have been committed. */
  commit(): void {
    const state = this.#pending;
    if (state === undefined) return;
    this.#pending = undefined;
    const stored: Stored = { writtenBy: this.#writtenBy, state };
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

function isWrittenBy(stored: unknown, writtenBy: string): stored is Stored {
  const isObject = typeof stored === "object" && stored !== null;
  return isObject && "writtenBy" in stored && stored.writtenBy === writtenBy;
}
