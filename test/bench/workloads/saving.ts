/**
 * The part `saving` stops and starts `spillway up` with two sidecars and a default queue that is
 * full of jobs of 128 bytes, and with an empty one. A start ends when a program counts all jobs.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eventually } from "../../support/eventually.ts";
import type { Json } from "../../support/manifests.ts";
import { repository, runCli } from "../../support/running-folder.ts";
import { Mails, mailsDemand } from "../../support/saved-state.ts";
import type { Part } from "../sessions/part.ts";
import type { Plan } from "./rounds.ts";

const pageJobs = 1_000;

async function startUp(stack: AsyncDisposableStack, folder: string) {
  const env = { ...process.env, XDG_STATE_HOME: folder };
  const args = [join(repository, "dist/cli/main.js"), "up", join(folder, "shop")];
  const up = spawn(process.execPath, args, { env, stdio: ["ignore", "pipe", "inherit"] });
  const exited = once(up, "exit");
  const stop = async (): Promise<void> => void (up.kill("SIGINT"), await exited);
  stack.defer(stop);
  let output = "";
  up.stdout.on("data", (chunk) => (output += chunk));
  await eventually(() => output.includes("started"), { intervalMs: 10, what: "the programs" });
  return stop;
}

export const saving: Part<Plan> = async ({ rounds, share }, figures) => {
  await using stack = new AsyncDisposableStack();
  const folder = mkdtempSync(join(tmpdir(), "sw-bench-"));
  stack.defer(() => rmSync(folder, { recursive: true, force: true }));
  const shop = join(folder, "shop");
  const command = ["sh", "-c", "echo started; exec sleep 3600"];
  const apps = [{ name: "web", labels: { app: "web" }, command, replicas: 2 }];
  mkdirSync(shop);
  writeFileSync(join(shop, "apps.yaml"), JSON.stringify({ apps }));
  writeFileSync(join(shop, "mails.yaml"), JSON.stringify(mailsDemand({ schedules: [] })));
  let stop = await startUp(stack, folder);
  const { programs } = JSON.parse(runCli(["status", shop, "--json"]).stdout);
  const [mails, other] = programs.map((it: Json) => new Mails(it.sidecar.socketPath));
  const isRedundant = async (it: Mails): Promise<boolean> =>
    (await it.call("/v1/demands/mails")).replication.isRedundant;
  const jobs = Array.from({ length: pageJobs }, () => ({ request: "x".repeat(126) }));
  for (const count of [0, share * 100_000]) {
    for (let added = 0; added < count; added += pageJobs) await mails.call("jobs/bulk", { jobs });
    const title = `${count.toLocaleString("en")} jobs`;
    for (let round = 0; round < rounds; round++) {
      await eventually(async () => (await isRedundant(mails)) || isRedundant(other));
      const stoppingMs = performance.now();
      await stop();
      const startingMs = performance.now();
      stop = await startUp(stack, folder);
      const { counts } = await mails.call("counts");
      if (counts.ready !== count) throw new Error(`${counts.ready} of ${title} were restored`);
      figures.add(`the stop with ${title}`, "spillway", "ms", startingMs - stoppingMs);
      figures.add(`the start with ${title}`, "spillway", "ms", performance.now() - startingMs);
    }
  }
  return [];
};
