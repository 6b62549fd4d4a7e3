/** Tests the console while some pods, or all processes of the folder, are down. */
import { expect, onTestFinished, test } from "vitest";
import { ConsoleClient, startConsole } from "../../integration/console/console-client.ts";
import { startConsoleFolder } from "../../integration/console/console-folder.ts";
import { eventually } from "../../support/eventually.ts";
import { runCli, startFolder } from "../../support/running-folder.ts";
import { socketCall } from "../../support/socket-client.ts";

const demand = "thumbnails";

test("a frozen primary is named, and its successor lists and changes all jobs", async () => {
  const up = await startConsoleFolder();
  onTestFinished(() => up.remove());
  const add = async (pod: string): Promise<string> =>
    (await up.call(pod, `/v1/demands/${demand}/jobs`, {})).id;
  const ids = [await add("web-0"), await add("web-1")];
  for (const pod of ["web-0", "web-1"]) {
    const path = "/v1/tiers/carts/sessions/ann-s-session";
    const put = { method: "PUT", path, headers: { "spillway-tags": "ann" }, body: "cart" };
    expect((await socketCall(up.sidecar(pod).socketPath, put)).status).toBeLessThan(300);
  }
  // The worker holds a role only until both producers run.
  const primary = await eventually(async () => {
    const { replication: it } = await up.client.read("demand", { name: demand });
    const isSettled = [it?.primary, it?.backup].every((pod) => pod?.startsWith("web-"));
    return it?.state === "redundant" && isSettled ? it.primary : undefined;
  });
  const pid = up.sidecar(primary).pid ?? NaN;
  process.kill(pid, "SIGSTOP");
  onTestFinished(() => void process.kill(pid, "SIGCONT"));
  await eventually(async () => {
    expect(await up.client.read("demand", { name: demand })).toMatchObject({
      silent: [{ pod: primary }],
      demand: { waiting: 2 },
    });
    return true;
  });
  expect(await up.client.read("jobs", {})).toMatchObject({ silent: [], jobs: { length: 2 } });
  expect(await up.client.change("change-jobs", { action: "cancel", ids })).toEqual({
    changed: 2,
    problems: [],
  });
  expect((await up.client.read("job", { id: ids[1] ?? "" })).state).toBe("cancelled");
  expect(await up.client.change("end-sessions", { tier: "carts", tag: "ann" })).toEqual({
    changed: 1,
    problems: [expect.stringContaining(primary)],
  });
  expect(runCli(["jobs", up.folder, demand]).code).toBe(0);
  // A new command cannot know whether the frozen sidecar has further Demands.
  expect(runCli(["jobs", up.folder]).code).toBe(1);
});

test("while no pod of a Demand responds, lists and actions say so", async () => {
  const up = await startConsoleFolder();
  onTestFinished(() => up.remove());
  const { id } = await up.call("web-0", `/v1/demands/${demand}/jobs`, {});
  await up.client.read("job", { id });
  for (const pod of ["web-0", "web-1", "worker-0"]) {
    const pid = up.sidecar(pod).pid ?? NaN;
    process.kill(pid, "SIGSTOP");
    onTestFinished(() => void process.kill(pid, "SIGCONT"));
  }
  await eventually(async () => (await up.client.read("overview", {})).silent.length === 3);
  expect(await up.client.read("demand", { name: demand })).toMatchObject({
    demand: { waiting: null },
    history: null,
    failures: null,
  });
  expect(await up.client.change("change-jobs", { action: "cancel", ids: [id] })).toEqual({
    changed: 0,
    problems: [expect.stringContaining("web-0")],
  });
  await expect(up.client.read("job", { id })).rejects.toThrow(/^503 /);
  const listed = runCli(["jobs", up.folder]);
  expect([listed.code, listed.stdout]).toEqual([1, expect.stringMatching(/\nweb-1: /)]);
});

test("the console survives a stop of its folder, and recovers when it restarts", async () => {
  const up = await startConsoleFolder();
  onTestFinished(() => up.remove());
  const { client, stop } = await startConsole([up.folder]);
  onTestFinished(async () => void (await stop()));
  expect(await up.end("SIGINT")).toBe(0);
  await eventually(async () => {
    await expect(client.read("overview", {})).rejects.toThrow(/^503 .*unreachable.*Nothing runs/);
    return true;
  });
  const again = await startFolder(up.folder, up.port, ["--console", "--json"]);
  onTestFinished(() => again.remove());
  await eventually(async () => (await client.read("jobs", { demand })).silent.length === 0);
  const line = await eventually(() => /^.*"ready":.*$/m.exec(again.output())?.[0]);
  const own = new ConsoleClient(JSON.parse(line).ready.consoleUrl);
  expect(await own.read("target", {})).toMatchObject({ kind: "folder", isReadOnly: false });
});
