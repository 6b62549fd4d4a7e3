/** A queue in memory outlasts a stop of `spillway up`, with real sidecars. */
import { existsSync, globSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { nameFolder } from "../../../cli/up/folder-name.ts";
import { eventually } from "../../support/eventually.ts";
import { repository } from "../../support/running-folder.ts";
import { Mails, mailsCapability, mailsDemand } from "../../support/saved-state.ts";
import { processesOf, UpProcess } from "../../support/up-process.ts";
import { prepareUp } from "./up-folder.ts";

function project(replicas = 2) {
  const folders = prepareUp({
    demand: mailsDemand(),
    capability: mailsCapability(),
    apps: [{ name: "web", labels: { app: "web" }, command: ["sleep", "infinity"], replicas }],
  });
  const sidecar = [process.execPath, join(repository, "dist/sidecar/main.js")];
  const state = `${process.env["XDG_STATE_HOME"]}/spillway/${nameFolder(folders.folder).hash8}`;
  const spawn = (empty = false) => new UpProcess({ ...folders, sidecar, empty });
  const start = async (empty = false) => {
    const up = spawn(empty);
    await up.ready();
    const stop = async (): Promise<void> => {
      up.child.kill("SIGINT");
      expect(await up.ended, up.stdout + up.stderr).toBe(0);
    };
    return { up, stop, mails: new Mails(up.program("web-0").sidecar.socketPath) };
  };
  const setDemand = (manifest: object): void => {
    const files = globSync(join(folders.folder, "**/*.yaml"));
    const file = files.find((it) => /\bDemand\b/.test(readFileSync(it, "utf8"))) ?? "";
    writeFileSync(file, JSON.stringify(manifest));
  };
  return { ...folders, sidecar, spawn, start, setDemand, file: join(state, "queues/mails.queue") };
}

/** A project whose last run has saved one job. */
async function saved() {
  const shop = project(1);
  const { mails, stop } = await shop.start();
  const id = await mails.add("ready");
  await stop();
  return { ...shop, id };
}

test("jobs, outcomes, keys, schedules, plans, pauses and erasures outlast Ctrl-C", async () => {
  const { start, file } = project();
  const first = await start();
  const ids = await first.mails.fill();
  const schedules = await first.mails.schedules();
  await first.stop();
  expect(first.up.stdout).toContain("saved mails (4 unfinished, 1 dead)");
  expect(first.up.stdout).not.toMatch(/warn|lost/);
  expect([statSync(file).mode & 0o777, statSync(dirname(file)).mode & 0o777]).toEqual([
    0o600, 0o700,
  ]);
  expect(readFileSync(file, "latin1")).not.toMatch(/bob|erased/);

  const second = await start();
  expect(second.up.stdout).toContain("restored mails (4 unfinished, 1 dead)");
  expect(existsSync(file)).toBe(false);
  await second.mails.expectFilled(ids);
  expect(schedules).toHaveLength(2);
  expect(await second.mails.schedules()).toEqual(schedules);
});

test("a job that finishes during the stop does not run again, and one that hangs does", async () => {
  const { start } = project();
  const first = await start();
  const ids = [await first.mails.add("quick"), await first.mails.add("hangs")];
  const quick = await first.mails.pull();
  const other = new Mails(first.up.program("web-1").sidecar.socketPath);
  expect(await other.pull()).toMatchObject({ id: ids[1] });
  const stopped = first.stop();
  await eventually(() => first.up.stdout.includes("stopping"));
  await first.mails.call(`/v1/leases/${quick.lease}/complete`, "sent");
  await stopped;

  const { mails } = await start();
  expect(await mails.call(`/v1/jobs/${ids[0]}`)).toMatchObject({ state: "done" });
  expect(await mails.pull()).toMatchObject({ id: ids[1] });
});

test("the sidecars save the queue when up itself is killed", async () => {
  const { start, runtimeFolder } = project();
  const first = await start();
  const id = await first.mails.add("ready");
  await eventually(
    async () => (await first.mails.call("/v1/demands/mails")).replication.isRedundant,
  );
  first.up.child.kill("SIGKILL");
  await eventually(() => processesOf(runtimeFolder).length === 0);
  expect(await (await start()).mails.pull()).toMatchObject({ id });
});

test("the only sidecar keeps its queue through a restart of its own", async () => {
  const { up, mails } = await project(1).start();
  const id = await mails.add("ready");
  const pid = up.sidecarPidOf("web-0");
  process.kill(pid, "SIGTERM");
  await eventually(() => up.sidecarPidOf("web-0") !== pid);
  expect(await mails.pull()).toMatchObject({ id });
  expect(up.stdout).not.toContain("lost");
});

test("a start that fails after the restore saves the queue again", async () => {
  const { start, file, sidecar, ...folders } = project();
  const first = await start();
  const id = await first.mails.add("ready");
  await first.stop();
  const failsLate =
    'case "$*" in *web-1*) while [ -e "$0" ]; do sleep 0.1; done; exit 2;; esac; exec "$@"';
  const failed = new UpProcess({ ...folders, sidecar: ["sh", "-c", failsLate, file, ...sidecar] });
  expect(await failed.ended, failed.stdout + failed.stderr).not.toBe(0);
  expect(failed.stderr).toContain("web-1");
  expect(await (await start()).mails.pull()).toMatchObject({ id });
});

test("a save that takes longer than a second shows its progress", async () => {
  const { start, file } = project(1);
  const { up, mails, stop } = await start();
  await mails.add("ready");
  // This is a sidecar that has written 3 MB, and whose disk then hangs.
  const pid = up.sidecarPidOf("web-0");
  process.kill(pid, "SIGSTOP");
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(`${file}.next`, Buffer.alloc(3e6));
  const stopped = stop();
  await eventually(() => up.stdout.includes("saving mails (3 MB so far)"));
  process.kill(pid, "SIGCONT");
  await stopped;
  expect(up.stdout).toContain("saved mails (1 unfinished)");
});

test("a damaged file refuses the start, and only --empty deletes it", async () => {
  const { spawn, start, file, id } = await saved();
  const damaged = Buffer.from(readFileSync(file, "latin1").replace('"ready"', '"reedy"'), "latin1");
  writeFileSync(file, damaged);
  const refused = spawn();
  expect(await refused.ended).toBe(2);
  expect(refused.stderr).toMatch(/mails\.queue: .* damaged .*--empty/);
  expect(readFileSync(file)).toEqual(damaged);

  const { mails } = await start(true);
  expect(await mails.call(`/v1/jobs/${id}`)).toMatchObject({ code: "QUEUE_LOST" });
});

test("a file waits for its Demand, which a reload cannot bring back with other types", async () => {
  const { start, setDemand, file, id } = await saved();
  setDemand({ ...mailsDemand(), metadata: { name: "letters" } });
  const { up, mails } = await start();
  expect(up.stdout).toMatch(/mails\.queue.* does not run here/);

  setDemand(mailsDemand({ contract: { json: "other" } }));
  await eventually(() => /its message types are .*other.* still runs/.test(up.stdout));
  expect(existsSync(file)).toBe(true);
  setDemand(mailsDemand());
  expect(await mails.pull()).toMatchObject({ id });
});

test("a stop that cannot write the file says that jobs are lost", async () => {
  const { start, file } = project(1);
  const { up, mails, stop } = await start();
  await mails.add("ready");
  mkdirSync(`${file}.next`, { recursive: true });
  await stop();
  expect(up.stdout).toMatch(/the queue cannot be saved[^]*unfinished jobs are lost/);
  expect(up.stdout).not.toContain("saved mails");
});
