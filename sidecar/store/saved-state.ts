/**
 * An owner's state in its file, and whether it can be believed after a restart.
 *
 * The state says that the store has lost nothing. Commits do not wait for the disk, so that holds
 * only while the same kernel has the file's pages, and no write has failed. A volume that was
 * flushed before a reboot is not believed either, because it may have been restored from a backup.
 */
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { deserialize, serialize } from "node:v8";
import type { Database } from "lmdb";
import type { OwnerState, StateStore } from "../ring/engine/index.ts";

/** Change it with `OwnerState`. A state of another release is ignored. */
const layoutVersion = 1;

interface Stored {
  /** The layout, and the boot of the machine. */
  readonly writtenBy: string;
  readonly state: OwnerState;
}

/** Buffers the newest state until `commit`. */
export class SavedState implements StateStore {
  readonly saved: OwnerState | undefined;
  readonly #list: Database<Buffer, Buffer>;
  readonly #key = Buffer.from("state");
  readonly #writtenBy: string;
  /** An empty file beside the store, which needs no room on a full volume. */
  readonly #failureMark: string;
  #pending: OwnerState | undefined;

  constructor(list: Database<Buffer, Buffer>, file: string, boot: string) {
    this.#list = list;
    this.#writtenBy = `${layoutVersion} ${boot}`;
    this.#failureMark = `${file}.failed`;
    const bytes = existsSync(this.#failureMark) ? undefined : list.getBinary(this.#key);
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
      this.#list.putSync(this.#key, serialize(stored));
    } catch {
      // Only the next process needs it. This one must go on, because it alone can make room.
      this.distrust();
      return;
    }
    rmSync(this.#failureMark, { force: true });
  }

  /** A write to the file has failed, so the next process must not believe the state. */
  distrust(): void {
    writeFileSync(this.#failureMark, "");
  }
}

function isWrittenBy(stored: unknown, writtenBy: string): stored is Stored {
  const isObject = typeof stored === "object" && stored !== null;
  return isObject && "writtenBy" in stored && stored.writtenBy === writtenBy;
}
