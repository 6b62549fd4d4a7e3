import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { create } from "@bufbuild/protobuf";
import { expect, onTestFinished, test, vi } from "vitest";
import { RecordSchema } from "../../../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { realClock, realWallClock, silentLogger } from "../../../../../runtime/index.ts";
import { WriteAheadLog } from "../../../../../sidecar/work/log/write-ahead-log.ts";
import { LogSlots } from "../../../../../sidecar/work/host/log-slots.ts";
import type { ReplicaWrite } from "../../../../../sidecar/work/replication/index.ts";
import { eventually } from "../../../../support/eventually.ts";
import { NodeCluster } from "../../../../support/node-cluster.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const mebibyte = 1_048_576;
const writer = { nodeId: "queue-0", incarnation: 1, foundSequence: 0 };

function openLog(folder: string, volumeBytes?: number): WriteAheadLog {
  const log = new WriteAheadLog(folder, silentLogger, volumeBytes);
  onTestFinished(() => log.close());
  return log;
}

/** What a new pod finds in the folder. */
function open(folder: string, uid = "uid") {
  const clocks = { clock: realClock, wallClock: realWallClock };
  const components = { store: openLog(folder), ...clocks, logger: silentLogger };
  const disk = new LogSlots({ name: "mails", uid: () => uid, isGroupOfOne: false }, components);
  const { writers, state, jobs } = disk.read();
  return { disk, found: { writers, tick: state?.version.tick, jobs: [...jobs.keys()].sort() } };
}

/** @param tick undefined for a fill that is not complete. */
function write(kind: ReplicaWrite["kind"], sequences: number[], tick?: number): ReplicaWrite {
  const job = { request: new Uint8Array(600_000) };
  const records = sequences.map((it) => create(RecordSchema, { sequence: BigInt(it), job }));
  const numbers = { lastSequence: 9, lastOutcome: 0 };
  const state = { queueId: 1, version: { primarySince: 1, tick: tick ?? 0 }, numbers };
  const header = tick === undefined ? undefined : { writers: [writer], state };
  return { type: "writeReplica", kind, records, header };
}

async function folderWith(...writes: ReplicaWrite[]): Promise<string> {
  const folder = temporaryFolder();
  const { disk } = open(folder);
  for (const it of writes) expect((await disk.write(it)).hasFailed).toBe(false);
  return folder;
}

function changeFile(folder: string, change: (bytes: Buffer) => Buffer): void {
  const path = join(folder, readdirSync(folder).sort().at(-1) ?? "");
  writeFileSync(path, change(readFileSync(path)));
}

test("a fill replaces the stored replica only when it is complete", async () => {
  const begun = [write("newFill", [1], 1), write("newFill", [2, 3, 4])];
  expect(open(await folderWith(...begun)).found).toMatchObject({ tick: 1, jobs: [1] });
  const complete = await folderWith(...begun, write("fill", [5], 2));
  expect(open(complete).found).toMatchObject({ tick: 2, jobs: [2, 3, 4, 5] });
});

test("a torn write restores the previous tick, however large the write is", async () => {
  const folder = await folderWith(write("newFill", [1], 1), write("change", [2, 3, 4], 2));
  changeFile(folder, (bytes) => bytes.subarray(0, -10));
  expect(open(folder).found).toMatchObject({ writers: [writer], tick: 1, jobs: [1] });
});

test("a disk that lost a completed write is not trusted as its last writer's replica", async () => {
  const changes = [write("change", [2], 2), write("change", [3], 3)];
  const folder = await folderWith(write("newFill", [1], 1), ...changes);
  changeFile(folder, (bytes) => bytes.fill(7, 900_000, 900_001));
  expect(open(folder).found).toEqual({ writers: [], tick: 3, jobs: [1, 3] });
});

test("the replica of an earlier Demand of the same name is ignored", async () => {
  const folder = await folderWith(write("newFill", [1], 1));
  expect(open(folder, "other").found).toEqual({ writers: [], tick: undefined, jobs: [] });
});

/** A primary whose disk has a capacity of 12 MiB. It never reaches the other pod. */
async function lonePrimary() {
  const cluster = new NodeCluster();
  const start = (nodeId: string, log: WriteAheadLog) => {
    const queue = { durability: "replicated", dedicated: { storage: 128 * mebibyte } };
    const demands = [{ name: "echo", more: { queue } }];
    return cluster.start(nodeId, { demands, isPersistent: true, openStore: () => log });
  };
  const log = openLog(temporaryFolder(), 76 * mebibyte);
  await start("queue-0", openLog(temporaryFolder()));
  const { work } = await start("queue-1", log);
  /** The disk takes real time. @returns the code of the refusal, or the job's state. */
  const add = async (sizeBytes: number): Promise<string> => {
    let reply: string | undefined;
    void work.add("echo", new Uint8Array(sizeBytes), {}).then((it) => {
      reply = it.ok ? it.value.state : it.refusal.code;
    });
    return await eventually(() => cluster.time.elapse(1).then(() => reply), { intervalMs: 2 });
  };
  return { cluster, log, add };
}

test("adds are refused when the queue takes a third of the disk", async () => {
  const { add } = await lonePrimary();
  const replies = [];
  for (let count = 0; count < 5; count += 1) replies.push(await add(mebibyte - 1_000));
  expect(replies).toEqual(["ready", "ready", "ready", "ready", "STORAGE_FULL"]);
});

test("while the disk fails, no add is acknowledged, and new ones are refused", async () => {
  const { cluster, log, add } = await lonePrimary();
  expect(await add(1)).toBe("ready");
  const commit = vi.spyOn(log, "commit").mockRejectedValue(new Error("EIO"));
  let isAcknowledged = false;
  const pending = add(1).finally(() => (isAcknowledged = true));
  await eventually(() => commit.mock.calls.length > 0);
  expect([await add(1), isAcknowledged]).toEqual(["STORAGE_FULL", false]);
  commit.mockRestore();
  await cluster.time.elapse(5_000);
  expect([await pending, await add(1)]).toEqual(["ready", "ready"]);
});
