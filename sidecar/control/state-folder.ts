/**
 * A private folder (mode 0700, files 0600) for state that outlives a restart of the sidecar. Each
 * file is written under a temporary name and then renamed, so a kill leaves the old version. A
 * header with the format and a SHA-256 checksum detects corruption. There is no fsync, because the
 * operator sends again whatever a host crash loses.
 */
import { createHash } from "node:crypto";
import { mkdirSync } from "node:fs";
import { chmod, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ControlError } from "./control-error.ts";
import { errorMessage } from "../../runtime/error-message.ts";

/** The file format. Files in any other format are ignored. */
const format = "spillway-control 1";

const maxFileBytes = 8 * 1024 * 1024;

export type StoredFile =
  | { readonly found: true; readonly content: Uint8Array }
  /** `damage` says why an existing file cannot be used. It is undefined if there is no file. */
  | { readonly found: false; readonly damage: string | undefined };

export class StateFolder {
  readonly path: string;
  /** Writes are serialized, so that the last write to a file wins. */
  #lastWrite: Promise<void> = Promise.resolve();

  private constructor(path: string) {
    this.path = path;
  }

  /**
   * Opens the folder, and creates it if it is missing.
   * @throws {ControlError} `STATE_UNWRITABLE`.
   */
  static async open(path: string): Promise<StateFolder> {
    try {
      mkdirSync(path, { recursive: true, mode: 0o700 });
      // An existing folder may have looser permissions.
      await chmod(path, 0o700);
    } catch (cause) {
      const reason = errorMessage(cause);
      throw new ControlError("STATE_UNWRITABLE", `the state folder ${path}: ${reason}`, { cause });
    }
    return new StateFolder(path);
  }

  /** The names of the files, without temporary ones. */
  async names(): Promise<string[]> {
    const names = await readdir(this.path);
    return names.filter((name) => !name.endsWith(".new"));
  }

  /** Never throws: a file that cannot be read counts as not found. */
  async read(name: string): Promise<StoredFile> {
    let bytes: Buffer;
    try {
      bytes = await readFile(join(this.path, name));
    } catch (error) {
      const missing = error instanceof Error && "code" in error && error.code === "ENOENT";
      const damage = errorMessage(error);
      return { found: false, damage: missing ? undefined : damage };
    }
    return decodeFile(bytes);
  }

  /** Replaces a file. @throws {ControlError} `STATE_UNWRITABLE`. */
  write(name: string, content: Uint8Array): Promise<void> {
    return this.#enqueue(async () => {
      const file = join(this.path, name);
      await writeFile(`${file}.new`, encodeFile(content), { mode: 0o600 });
      await rename(`${file}.new`, file);
    });
  }

  /** Removes a file, if it exists. */
  remove(name: string): Promise<void> {
    return this.#enqueue(() => rm(join(this.path, name), { force: true }));
  }

  #enqueue(task: () => Promise<void>): Promise<void> {
    const next = this.#lastWrite.then(task).catch((cause: unknown) => {
      const reason = errorMessage(cause);
      throw new ControlError("STATE_UNWRITABLE", `the state folder: ${reason}`, { cause });
    });
    this.#lastWrite = next.catch(() => undefined);
    return next;
  }
}

function encodeFile(content: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from(`${format} ${sha256(content)}\n`), content]);
}

function decodeFile(bytes: Buffer): StoredFile {
  if (bytes.length > maxFileBytes) return damaged(`it has ${String(bytes.length)} bytes`);
  const end = bytes.indexOf("\n");
  const header = bytes.subarray(0, Math.max(0, end)).toString("latin1");
  if (!header.startsWith(`${format} `)) return damaged(`it is not of the format ${format}`);
  const content = new Uint8Array(bytes.subarray(end + 1));
  return header === `${format} ${sha256(content)}`
    ? { found: true, content }
    : damaged("its content does not match its checksum");
}

function damaged(damage: string): StoredFile {
  return { found: false, damage };
}

function sha256(content: Uint8Array): string {
  return createHash("sha256").update(content).digest("hex");
}
