/** The recipe of docs/jobs/recipes.md that updates a row, with real sidecars and real crashes. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { expect, onTestFinished, test } from "vitest";
import { stringify } from "yaml";
import { eventually } from "../../support/eventually.ts";
import { writeFiles } from "../../support/mail-queue.ts";
import { installPacked } from "../../support/packed-package.ts";
import { writePageFiles } from "../../support/page-files.ts";
import { hasPython, needsPython, pythonPath } from "../../support/python.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { processesOf, spillway, UpProcess } from "../../support/up-process.ts";
import { top } from "../../tidy/tree.ts";

/** Each is the producer and the worker, so a crash ends both. Only its first upload succeeds. */
const programs = {
  "main.mjs": `
    import { encoder, upload } from "./videos.ts";
    encoder.encode = async (id) => {
      if (id === "crashes") process.kill(process.pid, "SIGKILL");
      if (id === "hangs") await new Promise(() => {});
    };
    await upload("crashes").catch(() => {});`,
  "main.py": `
import contextlib, os, sqlite3, threading, videos
def encode(id):
    if id == "crashes": os._exit(1)
    if id == "hangs": threading.Event().wait()
videos.encode = encode
with contextlib.suppress(sqlite3.IntegrityError): videos.upload("crashes")
videos.worker.run()`,
};

async function checkRecipe(command: readonly string[]): Promise<void> {
  const folder = temporaryFolder();
  const runtimeFolder = temporaryFolder();
  installPacked(folder, [], ["spillway"]);
  writePageFiles(readFileSync(join(top, "docs/jobs/recipes.md"), "utf8"), folder);
  const apps = [{ name: "studio", labels: { app: "studio" }, command }];
  writeFiles(folder, { ...programs, "apps.yaml": stringify({ apps }) });
  const db = new DatabaseSync(join(folder, "videos.db"), { timeout: 5_000 });
  onTestFinished(() => db.close());
  const sweep = (): void => {
    const { code, stderr } = spillway(["send", folder, "sweeps", "{}", "--wait"], runtimeFolder);
    expect(code, stderr).toBe(0);
  };
  const sweepUntil = (states: Record<string, string>) =>
    eventually(() => {
      sweep();
      const rows = db.prepare("SELECT id, state FROM videos").all();
      expect(Object.fromEntries(rows.map(({ id, state }) => [id, state]))).toEqual(states);
      return true;
    });
  const sidecar = [process.execPath, join(top, "dist/sidecar/main.js")];
  const up = new UpProcess({ folder, runtimeFolder, sidecar });
  await up.ready();
  await sweepUntil({ crashes: "failed" });

  // A producer that crashes before its add leaves such rows.
  db.exec("INSERT INTO videos (id, state) VALUES ('works', 'pending'), ('hangs', 'pending')");
  sweep();
  await sweepUntil({ crashes: "failed", works: "done", hangs: "pending" });

  // The queue is lost with the machine. If only `up` were killed, the sidecars would save it.
  for (const pid of processesOf(runtimeFolder)) process.kill(pid, "SIGKILL");
  up.child.kill("SIGKILL");
  await up.ended;
  await new UpProcess({ folder, runtimeFolder, sidecar }).ready();
  await sweepUntil({ crashes: "failed", works: "done", hangs: "failed" });
}

const promise = "a row fails when its job has crashed for good or is lost, and not while it runs";

test(promise, () => checkRecipe(["node", "main.mjs"]));

skipUnless(hasPython(), needsPython)("Python", () => {
  test(promise, () => checkRecipe([pythonPath(), "main.py"]));
});
