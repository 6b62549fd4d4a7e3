/** A node's own queue outlasts a stop of `spillway run`. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Record as QueueRecord } from "../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { readQueueFile, writeQueueFile } from "../../sidecar/work/saved/queue-file.ts";
import { eventually } from "../support/eventually.ts";
import { repository } from "../support/running-folder.ts";
import { Mails, mailsCapability, mailsDemand } from "../support/saved-state.ts";
import { StandaloneNodes } from "../support/standalone-nodes.ts";

const sidecar = { roles: ["sidecar"], labels: { app: "web" } };

async function create(names = ["a"], spec: object = {}) {
  const nodes = await StandaloneNodes.create(names);
  writeFileSync(nodes.path("tier.yaml"), JSON.stringify(mailsDemand(spec)));
  writeFileSync(nodes.path("capability.yaml"), JSON.stringify(mailsCapability()));
  for (const name of names) nodes.writeNode(name, sidecar);
  const file = nodes.path("a/queues/mails.queue");
  return { nodes, file, mails: new Mails(nodes.path("a/app.sock")) };
}

test("all state outlasts a stop, also after a start that has failed", async () => {
  const { nodes, mails, file } = await create();
  await nodes.start(["a"]);
  const ids = await mails.fill();
  const schedules = await mails.schedules();
  expect(await nodes.stop(["a"], "SIGTERM")).toEqual([0]);
  expect(nodes.node("a").output()).not.toMatch(/"level":"(warn|error)"/);

  nodes.writeNode("a", { ...sidecar, admin: `127.0.0.1:${nodes.ports.get("a")}` });
  expect(await nodes.cli("run a.yaml")).toMatchObject({ code: 2 });
  nodes.writeNode("a", sidecar);
  await nodes.start(["a"]);
  expect(nodes.node("a").output()).toContain("mails (4 unfinished, 1 dead)");
  expect(existsSync(file)).toBe(false);
  await mails.expectFilled(ids);
  expect(await mails.schedules()).toEqual(schedules);
});

/** Gives the node the golden file, as if it had been saved that long ago. */
function placeGolden(file: string, awayMs: number): Record<string, string> {
  const golden = join(repository, "test/golden/queue-1");
  const records: QueueRecord[] = [];
  const header = readQueueFile(`${golden}.queue`, (it) => records.push(it)) ?? expect.unreachable();
  writeQueueFile(file, { ...header, savedEpochMs: Date.now() - awayMs }, records);
  return JSON.parse(readFileSync(`${golden}.json`, "utf8"));
}

test("a file of version 1 opens whole", async () => {
  const { nodes, mails, file } = await create();
  const ids = placeGolden(file, 0);
  await nodes.start(["a"]);
  await mails.expectFilled(ids);
});

test("delays and retention go on while nothing runs", async () => {
  const { nodes, mails, file } = await create();
  const ids = placeGolden(file, 8 * 86_400_000);
  await nodes.start(["a"]);
  expect(await mails.call(`/v1/jobs/${ids["delayed"]}`)).toMatchObject({ state: "ready" });
  expect(await mails.call(`/v1/jobs/${ids["dead"]}`)).toMatchObject({ code: "OUTCOME_DROPPED" });
});

test.each([
  ["of a later version", (text: string) => text.replace(":1,", ":2,"), "it has version 2"],
  ["that is cut short", (text: string) => text.slice(0, -9), "incomplete"],
  ["that is empty", () => "", "incomplete"],
])("a file %s refuses the start, until --empty", async (_what, change, reason) => {
  const { nodes, file } = await create();
  placeGolden(file, 0);
  writeFileSync(file, change(readFileSync(file, "latin1")), "latin1");
  const refused = await nodes.cli("run a.yaml");
  expect(refused).toEqual({ code: 2, output: expect.stringMatching(`${reason}.*--empty`) });
  expect(existsSync(file)).toBe(true);
  await nodes.start(["a"], [join(repository, "dist/cli/main.js"), "run", "--empty"]);
  expect(existsSync(file)).toBe(false);
});

test("one of several queues is saved too", async () => {
  const { nodes, mails } = await create(["a", "b"], { schedules: [] });
  await nodes.start(["a", "b"]);
  await eventually(async () => (await mails.call("/v1/demands/mails")).otherQueues?.length === 1);
  const id = await mails.add("delayed", { "spillway-delay": "1h" });
  expect(await nodes.stop(["a"], "SIGTERM")).toEqual([0]);
  await nodes.start(["a"]);
  expect(await mails.call(`/v1/jobs/${id}`)).toMatchObject({ state: "delayed" });
});

test("the Ctrl-C that npm repeats does not cut the stop short", async () => {
  const { nodes, mails, file } = await create();
  await nodes.start(["a"]);
  await mails.add("running");
  const { lease } = await mails.pull();
  nodes.node("a").child.kill("SIGINT");
  nodes.node("a").child.kill("SIGTERM");
  await mails.call(`/v1/leases/${lease}/complete`, null);
  expect(await nodes.node("a").exited).toBe(0);
  expect(existsSync(file)).toBe(true);
});

test("--empty deletes nothing in the folder of another node", async () => {
  const { nodes, mails, file } = await create(["a", "b"]);
  await nodes.start(["a"]);
  await mails.add("ready");
  await nodes.stop(["a"], "SIGTERM");
  nodes.writeNode("b", { ...sidecar, folder: "a" });
  expect(await nodes.cli("run --empty b.yaml")).toMatchObject({ code: 2 });
  expect(existsSync(file)).toBe(true);
});
