import { expect, onTestFinished, test } from "vitest";
import { nextCronEpochMs } from "../../../../runtime/calendar.ts";
import { silentLogger } from "../../../../runtime/index.ts";
import { WriteAheadLog } from "../../../../sidecar/store/write-ahead-log.ts";
import { QueueOnDisk } from "../../../../sidecar/work/queue-on-disk.ts";
import { DemandRig } from "../../../support/demand-rig.ts";
import { NodeCluster } from "../../../support/node-cluster.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const mebibyte = 1_048_576;

/** A node with a queue on a volume that has room for 24 MiB of items. */
async function rig() {
  const log = new WriteAheadLog(temporaryFolder(), silentLogger, 96 * mebibyte);
  onTestFinished(() => log.close());
  const cluster = new NodeCluster();
  const demands = [{ name: "echo", durability: "disk" as const }];
  const { node } = await cluster.start("producer", { demands, openStore: () => log });
  const request = new Uint8Array(mebibyte);
  return (key: string, signal?: AbortSignal, bytes = request) =>
    node.demands.add("echo", bytes, { idempotencyKey: key }, signal);
}

test("repeated adds of one item do not use up the disk quota", async () => {
  const add = await rig();
  const first = await add("same");
  for (let count = 0; count < 40; count += 1) expect(await add("same")).toEqual(first);
  expect(await add("another")).toMatchObject({ ok: true });
});

test("aborted adds do not use up the disk quota", async () => {
  const add = await rig();
  await add("same");
  for (let count = 0; count < 40; count += 1) await add("same", AbortSignal.abort());
  expect(await add("another")).toMatchObject({ ok: true });
});

test("a retry in another encoding gets the same ticket, and another message does not", async () => {
  const add = await rig();
  const first = await add("東京", undefined, Uint8Array.of(0x0a, 1, 7));
  expect(first).toMatchObject({ ok: true });
  expect(await add("東京", undefined, Uint8Array.of(0x0a, 1, 8, 0x0a, 1, 7))).toEqual(first);
  expect(await add("東京", undefined, Uint8Array.of(0x0a, 1, 8))).toMatchObject({
    refusal: { code: "IDEMPOTENCY_CONFLICT" },
  });
});

test("concurrent adds cannot exceed the disk quota", async () => {
  const add = await rig();
  const added = await Promise.all(Array.from({ length: 40 }, (_, at) => add(`${at}`)));
  expect(added.filter(({ ok }) => ok)).toHaveLength(24);
});

test("keys, holds and schedule times survive a restart, and leave the log when they end", async () => {
  const folder = temporaryFolder();
  const schedule = { name: "tick", cron: "* * * * *", timeZone: "UTC", request: Uint8Array.of(5) };
  const start = (incarnation: number, startEpochMs: number) => {
    const wallClock = { nowEpochMs: () => startEpochMs + rig.nowMs };
    const rig: DemandRig = new DemandRig(
      { retention: { maxItems: 0 }, schedules: [schedule] },
      {
        self: { nodeId: "web-0", incarnation },
        calendar: { ...wallClock, nextEpochMs: nextCronEpochMs },
      },
    );
    const store = new WriteAheadLog(folder, silentLogger);
    const clock = { nowMs: () => rig.nowMs };
    const disk = new QueueOnDisk("echo", { store, clock, wallClock, logger: silentLogger });
    const restored = disk.restore();
    rig.queue.adopt(restored, rig.nowMs);
    for (const { record } of restored) {
      disk.setTicket(rig.queue.adoptedRecordSequence(record.ticket) ?? 0, record.ticket);
    }
    rig.queue.trackChanges(true);
    rig.elapse(0);
    const stop = async (): Promise<void> => {
      const records = [...rig.queue.takeChanges()].map((sequence) => ({
        $typeName: "spillway.queues.v1.Record" as const,
        sequence: BigInt(sequence),
        item: rig.queue.record(sequence, rig.nowMs),
      }));
      expect(await disk.write({ records, isSnapshot: false })).toBe(true);
      await store.close();
    };
    return { rig, stop, states: restored.map(({ record }) => record.state).sort() };
  };

  const first = start(1, 0);
  const keyed = first.rig.add({ idempotencyKey: "once" });
  const { ticket } = first.rig.queue.item(keyed) ?? {};
  first.rig.cancel(keyed);
  const worker = first.rig.provider("worker-0", 1);
  first.rig.add({ fairnessKey: "held" });
  worker.fail(worker.lease(), { holdKeyMs: 600_000 });
  first.rig.add({ uniqueKey: "one", delayMs: 600_000 });
  first.rig.elapse(60_000);
  await first.stop();

  const { rig: second, stop, states } = start(2, 130_000);
  expect(states).toEqual(["delayed", "hold", "key", "ready", "ready", "schedule"]);
  expect(second.tryAdd({ idempotencyKey: "once" })).toMatchObject({ ticket, created: false });
  expect(second.tryAdd({ uniqueKey: "one" })).toMatchObject({ created: false });
  expect(second.queue.snapshot(second.nowMs)).toMatchObject({
    limited: { items: 1, by: ["holdKey"] },
    schedules: [{ added: 1, skipped: 1, lastEpochMs: 120_000 }],
  });
  second.elapse(25 * 3_600_000);
  await stop();

  const third = start(3, 26 * 3_600_000);
  expect(third.states).toEqual(["ready", "ready", "ready", "schedule"]);
  await third.stop();
});
