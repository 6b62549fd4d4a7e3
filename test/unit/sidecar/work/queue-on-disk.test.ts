import { expect, onTestFinished, test } from "vitest";
import { silentLogger } from "../../../../runtime/index.ts";
import { WriteAheadLog } from "../../../../sidecar/store/write-ahead-log.ts";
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

test("whoever sends the same item again and again keeps nobody else's from the disk", async () => {
  const add = await rig();
  const first = await add("same");
  for (let count = 0; count < 40; count += 1) expect(await add("same")).toEqual(first);
  expect(await add("another")).toMatchObject({ ok: true });
});

test("nor does who goes away before the answer", async () => {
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

test("items that come at once have no more room than others", async () => {
  const add = await rig();
  const added = await Promise.all(Array.from({ length: 40 }, (_, at) => add(`${at}`)));
  expect(added.filter(({ ok }) => ok)).toHaveLength(24);
});
