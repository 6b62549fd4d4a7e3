/** Watches manifests and .proto files. It watches their folders, because editors replace files. */
import { type FSWatcher, watch } from "node:fs";
import { isManifestName } from "./folder-files.ts";
import { appsFileName } from "./apps-file.ts";

/** An editor causes several events for one change, and `git checkout` hundreds. */
const debounceMs = 150;

export type FolderChange = "resources" | "apps";

export class FolderWatch {
  readonly #watchers: FSWatcher[] = [];
  readonly #onChange: (changes: ReadonlySet<FolderChange>) => void;
  #changes = new Set<FolderChange>();
  #timer: NodeJS.Timeout | undefined;

  /**
   * @param folders Absolute paths. Manifests count only in the first, .proto files in all.
   * @param onChange Called once there has been no event for `debounceMs`.
   */
  constructor(folders: readonly string[], onChange: (changes: ReadonlySet<FolderChange>) => void) {
    this.#onChange = onChange;
    for (const [index, folder] of folders.entries()) {
      const watcher = watch(folder, (_event, name) => this.#changed(name, index === 0));
      // The folder was removed. The run continues with what it has read.
      watcher.on("error", () => watcher.close());
      this.#watchers.push(watcher);
    }
  }

  /** No callback is made after this. */
  close(): void {
    clearTimeout(this.#timer);
    for (const watcher of this.#watchers) watcher.close();
  }

  #changed(name: string | null, isTop: boolean): void {
    if (name === null || name.endsWith(".proto")) this.#changes.add("resources");
    else if (isTop && name === appsFileName) this.#changes.add("apps");
    else if (isTop && isManifestName(name)) this.#changes.add("resources");
    else return;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      const changes = this.#changes;
      this.#changes = new Set();
      this.#onChange(changes);
    }, debounceMs);
  }
}
