/**
 * Finds the source files that have changed, for `up --watch`. It polls, because a recursive
 * `fs.watch` also descends into node_modules, and events may not cross a container's mounts.
 *
 * Only new content counts, and a deleted file does not. So a build that runs at each start of a
 * program, and writes the same files again, causes no endless restarts.
 */
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { FolderName } from "../folder-name.ts";
import { listFiles } from "./folder-files.ts";

const minPollMs = 250;
/** In a large folder, the pause is this many times as long as a scan. */
const pausePerScan = 20;

/** The last content of each file, by its path relative to the folder. */
export type Sources = ReadonlyMap<string, string>;

export class SourceWatch {
  readonly #folder: FolderName;
  readonly #isSource: (path: string) => boolean;
  readonly #stamps = new Map<string, string>();
  readonly #sources = new Map<string, string>();
  #timer: NodeJS.Timeout;

  constructor(
    folder: FolderName,
    isSource: (path: string) => boolean,
    onChange: (paths: readonly string[], sources: Sources) => void,
  ) {
    this.#folder = folder;
    this.#isSource = isSource;
    this.#scan();
    const poll = (): void => {
      const startMs = performance.now();
      const changed = this.#scan();
      const pauseMs = Math.max(minPollMs, (performance.now() - startMs) * pausePerScan);
      this.#timer = setTimeout(poll, pauseMs);
      if (changed.length > 0) onChange(changed, this.#sources);
    };
    this.#timer = setTimeout(poll, minPollMs);
  }

  /** No callback is made after this. */
  close(): void {
    clearTimeout(this.#timer);
  }

  #scan(): string[] {
    return listFiles(this.#folder, this.#isSource).filter((path) => this.#hasChanged(path));
  }

  #hasChanged(path: string): boolean {
    const file = join(this.#folder.path, path);
    try {
      const stats = statSync(file);
      const stamp = [stats.ino, stats.size, stats.ctimeMs].join();
      if (!stats.isFile() || this.#stamps.get(path) === stamp) return false;
      const before = this.#sources.get(path);
      this.#sources.set(path, readFileSync(file, "latin1"));
      this.#stamps.set(path, stamp);
      return this.#sources.get(path) !== before;
    } catch {
      // An editor is replacing the file. The next scan finds it.
      return false;
    }
  }
}
