/**
 * One folder in memory, which promises no more than POSIX. A file's contents are durable once the
 * file is synced, and its creation or removal once the folder is.
 */
import { basename } from "node:path";
import type {
  LogFileHandle,
  LogFileSystem,
} from "../../../../../sidecar/work/log/log-file-system.ts";

export const folder = "/log";

/** The synced contents of a file, then its contents after each change since. */
type Versions = readonly Buffer[];

/** The state of the disk and the page cache. It is immutable, so a test can return to it. */
export interface DiskState {
  /** The contents by name. A removed file stays here, because its removal may be lost. */
  readonly files: ReadonlyMap<string, Versions>;
  readonly names: readonly string[];
  readonly syncedNames: readonly string[];
}

/** A disk on which these files are durable. */
export function diskWith(files: readonly (readonly [string, Buffer])[]): DiskState {
  const names = files.map(([name]) => name);
  return { files: new Map(files.map(([name, it]) => [name, [it]])), names, syncedNames: names };
}

/** The disks that a power cut can leave. Each file and each directory entry fares on its own. */
export function afterPowerCut({ files, names, syncedNames }: DiskState): DiskState[] {
  let disks: (readonly [string, Buffer])[][] = [[]];
  for (const name of new Set([...syncedNames, ...names])) {
    const contents = survivorsOf(files.get(name) ?? []);
    const mayBeAbsent = names.includes(name) !== syncedNames.includes(name);
    disks = disks.flatMap((others) => [
      ...(mayBeAbsent ? [others] : []),
      ...contents.map((it) => [...others, [name, it] as const]),
    ]);
  }
  return disks.map(diskWith);
}

/** An unsynced append is lost, complete, or torn: cut short, or with zeros for its last bytes. */
function survivorsOf(versions: Versions): Buffer[] {
  return versions.flatMap((contents, index) => {
    const start = versions[index - 1]?.length ?? Infinity;
    if (start >= contents.length) return [contents];
    const middle = (start + contents.length) >> 1;
    return [contents.subarray(0, start + 3), Buffer.from(contents).fill(0, middle), contents];
  });
}

/** A call takes longer than any chain of promises in the log, so a missing `await` shows. */
const microtasksPerCall = 30;

async function latency(): Promise<void> {
  for (let count = 0; count < microtasksPerCall; count += 1) await Promise.resolve();
}

export class FakeFileSystem implements LogFileSystem {
  state: DiskState;
  /** Called after each change of `state`. */
  onChange = (): void => undefined;
  /** The path of each descriptor. */
  readonly #paths: string[] = [];
  #calls = 0;

  constructor(state = diskWith([])) {
    this.state = state;
  }

  /** Resolves when the work in the background has finished. */
  async idle(): Promise<void> {
    for (let seen = -1; seen !== this.#calls; ) {
      seen = this.#calls;
      await latency().then(latency);
    }
  }

  statfsSync() {
    return { bsize: 4_096, blocks: 2 ** 20 };
  }

  readdirSync(): string[] {
    return [...this.state.names];
  }

  readFileSync(path: string): Buffer {
    const contents = this.#versionsOf(path).at(-1);
    if (contents === undefined) throw new Error(`ENOENT: ${path}`);
    return contents;
  }

  copyFileSync(from: string, to: string): void {
    this.#setFile(to, [this.readFileSync(from)]);
  }

  truncateSync(path: string, length: number): void {
    this.#setFile(path, [...this.#versionsOf(path), this.readFileSync(path).subarray(0, length)]);
  }

  openSync(path: string): number {
    return this.#paths.push(path) - 1;
  }

  writeSync(fd: number, bytes: Uint8Array): number {
    const path = this.#paths[fd] ?? "";
    this.#setFile(path, [
      ...this.#versionsOf(path),
      Buffer.concat([this.readFileSync(path), bytes]),
    ]);
    return bytes.length;
  }

  fdatasyncSync(fd: number): void {
    this.#startSync(this.#paths[fd] ?? "")();
  }

  closeSync(): void {}

  async open(path: string, flags?: "ax"): Promise<LogFileHandle> {
    if (flags === "ax") await this.#later(() => this.#setFile(path, [Buffer.alloc(0)]));
    const fd = this.openSync(path);
    const sync = () => this.#later(this.#startSync(path));
    return {
      fd,
      appendFile: (bytes) => this.#later(() => void this.writeSync(fd, bytes as Uint8Array)),
      truncate: (length = 0) => this.#later(() => this.truncateSync(path, length)),
      datasync: sync,
      sync,
      close: () => this.#later(() => undefined),
    };
  }

  readFile(path: string): Promise<Buffer> {
    return this.#later(() => this.readFileSync(path));
  }

  async writeFile(path: string, bytes: Buffer, { flush }: { flush: boolean }): Promise<void> {
    await this.#later(() => this.#setFile(path, [...this.#versionsOf(path), Buffer.alloc(0)]));
    await this.#later(() => this.#setFile(path, [...this.#versionsOf(path), bytes]));
    if (flush) await this.#later(this.#startSync(path));
  }

  rm(path: string): Promise<void> {
    return this.#later(() => {
      this.#change({ names: this.state.names.filter((name) => name !== basename(path)) });
    });
  }

  /** A sync covers only what was written before it started. @returns its completion. */
  #startSync(path: string): () => void {
    const { names } = this.state;
    if (path === folder) return () => this.#change({ syncedNames: names });
    const contents = this.readFileSync(path);
    return () => {
      const versions = this.#versionsOf(path);
      const index = versions.indexOf(contents);
      if (index > 0) this.#setFile(path, versions.slice(index));
    };
  }

  #versionsOf(path: string): Versions {
    const name = basename(path);
    return (this.state.names.includes(name) ? this.state.files.get(name) : undefined) ?? [];
  }

  #setFile(path: string, versions: Versions): void {
    const { files, names } = this.state;
    const name = basename(path);
    this.#change({
      files: new Map(files).set(name, versions),
      names: [...new Set([...names, name])],
    });
  }

  #change(fields: Partial<DiskState>): void {
    this.state = { ...this.state, ...fields };
    this.onChange();
  }

  async #later<T>(call: () => T): Promise<T> {
    this.#calls += 1;
    await latency();
    return call();
  }
}
