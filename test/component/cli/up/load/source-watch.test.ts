import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { nameFolder } from "../../../../../cli/up/folder-name.ts";
import { SourceWatch } from "../../../../../cli/up/load/source-watch.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

/** Watches a folder that has `worker.ts`. `scan` returns the changes that one scan finds. */
function watched() {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const folder = temporaryFolder();
  const write = (path: string, text = "new"): void => {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  };
  write("worker.ts", "first");
  const changes: string[] = [];
  const isSource = (path: string): boolean => /\.(ts|py)$/.test(path);
  const watch = new SourceWatch(nameFolder(folder), isSource, (paths) => changes.push(...paths));
  onTestFinished(() => watch.close());
  const scan = (): string[] => {
    vi.runOnlyPendingTimers();
    return changes.splice(0);
  };
  return { folder, write, scan };
}

test("each save is reported once, also if the editor saves by renaming", () => {
  const { folder, write, scan } = watched();
  write("worker.ts");
  expect([scan(), scan()]).toEqual([["worker.ts"], []]);
  for (const text of ["one", "two"]) {
    write("worker.ts.tmp", text);
    renameSync(join(folder, "worker.ts.tmp"), join(folder, "worker.ts"));
    expect(scan()).toEqual(["worker.ts"]);
  }
});

test("a file in a new folder is reported", () => {
  const { write, scan } = watched();
  write("lib/mail/send.py");
  expect(scan()).toEqual(["lib/mail/send.py"]);
});

test("a build that deletes a file and writes it again unchanged is not reported", () => {
  const { folder, write, scan } = watched();
  rmSync(join(folder, "worker.ts"));
  expect(scan()).toEqual([]);
  write("worker.ts", "first");
  expect(scan()).toEqual([]);
});

test("data, packages, environments and hidden files are not reported", () => {
  const { write, scan } = watched();
  const environments = [".venv/a.py", "env/pyvenv.cfg", "env/bin/a.py"];
  for (const path of ["outbox.txt", "node_modules/a/a.ts", ".#worker.ts", ...environments]) {
    write(path);
  }
  expect(scan()).toEqual([]);
});
