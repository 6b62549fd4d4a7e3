/** What Ctrl-C says about queues in memory, with real sidecars. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { capabilityManifest, demandManifest, type Json } from "../../support/manifests.ts";
import { repository } from "../../support/running-folder.ts";
import { prepareUp } from "./up-folder.ts";
import { spillway, UpProcess } from "../../support/up-process.ts";

const worker = `
  import { Capability, RejectError } from "${repository}/dist/library/index.js";
  new Capability("mails", { mail: (to) => {
    if (to === "nobody") throw new RejectError("BAD_ADDRESS", "The address has no @.");
  } });`;

function named(manifest: Json): void {
  manifest.metadata.name = "mails";
  delete manifest.spec.contract;
}

/**
 * @param jobs One for each state: a job of another kind than `mail` finds no worker.
 * @returns the lines of the stop that speak of jobs or of a queue.
 */
async function stopWith(...jobs: readonly ("done" | "dead" | "ready")[]): Promise<string[]> {
  const folders = prepareUp({
    demand: demandManifest(named),
    capability: capabilityManifest(named),
    apps: [
      { name: "web", labels: { app: "web" }, command: ["sleep", "infinity"], replicas: 2 },
      { name: "worker", labels: { app: "worker" }, command: ["node", "worker.mjs"] },
    ],
    files: { "worker.mjs": worker },
  });
  const sidecar = [process.execPath, join(repository, "dist/sidecar/main.js")];
  const up = new UpProcess({ ...folders, sidecar });
  await up.ready();
  for (const state of jobs) {
    const flags = state === "ready" ? ["--kind", "letter"] : ["--kind", "mail", "--wait"];
    const data = state === "dead" ? '"nobody"' : '"ann"';
    const sent = spillway(["send", folders.folder, "mails", data, ...flags], up.runtimeFolder);
    expect(sent.stdout, sent.stderr).toContain(state === "ready" ? '"id"' : state);
  }
  up.child.kill("SIGINT");
  expect(await up.ended).toBe(0);
  const ofStop = up.stdout.slice(up.stdout.indexOf("SIGINT"));
  return ofStop.split("\n").filter((line) => /job|queue/i.test(line));
}

test("Ctrl-C says in one line, which is no warning, what was in memory and how to keep it", async () => {
  const lines = await stopWith("done", "dead", "ready", "ready");
  expect(lines).toEqual([expect.stringMatching(/mails \(2 unfinished, 1 dead\).*store: Postgres/)]);
  expect(lines[0]).not.toContain("warn");
});

test("Ctrl-C also counts the dead jobs of a queue that has finished its work", async () => {
  expect(await stopWith("dead")).toEqual([expect.stringContaining("mails (1 dead)")]);
});

test("Ctrl-C says nothing of a queue whose jobs are done", async () => {
  expect(await stopWith("done")).toEqual([]);
});
