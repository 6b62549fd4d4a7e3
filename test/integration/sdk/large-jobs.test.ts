/** Large payloads pass through reused buffers in the SDK and in both sidecars. */
import { join } from "node:path";
import { setImmediate as nextTick } from "node:timers/promises";
import { createFileRegistry, fromBinary, type Message } from "@bufbuild/protobuf";
import type { GenMessage } from "@bufbuild/protobuf/codegenv2";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { expect, onTestFinished, test } from "vitest";
import { Capability, Demand, RetryableError } from "../../../clients/typescript/index.ts";
import { maxSpareMessageBytes } from "../../../runtime/spare-buffers.ts";
import { compileProto } from "../../support/compile-proto.ts";
import { NodeRig } from "../../support/node-rig.ts";
import { sidecarHost, TestSidecar } from "../../support/sdk-host.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { streamRig } from "../streams/stream-rig.ts";

const contract = { json: "job", name: "jobs" } as const;

function at<T extends Pick<Demand, "close">>(sidecar: { socketPath: string }, make: () => T): T {
  const made = sidecarHost(sidecar.socketPath).run(make);
  onTestFinished(() => made.close({ graceMs: 0 }));
  return made;
}

/** Each job has a text of its own, and its worker returns it. @returns the jobs that differ. */
async function echoAll(lengths: readonly number[]): Promise<number[]> {
  const { web, pod } = await streamRig({ demand: { queue: { maxPayloadBytes: 2_000_000 } } });
  const demand = at(web, () => new Demand<string, string>(contract));
  const texts = lengths.map((length, index) => "".padEnd(length, `${index} `));
  const jobs = await Promise.all(texts.map((text) => demand.add(text)));
  at(pod, () => new Capability<string, string>(contract, (text) => nextTick(text)));
  const results = await Promise.all(jobs.map((job) => job.result()));
  return texts.flatMap((text, index) => (results[index] === text ? [] : [index]));
}

test("jobs of all sizes keep their own bytes", async () => {
  const usual = [10, 5_000, 50_000, 70_000, 200_000, 600_000];
  const largest = [maxSpareMessageBytes - 500, maxSpareMessageBytes + 500];
  expect(await echoAll([...usual, ...usual, ...largest, ...usual, ...largest])).toEqual([]);
});

test("a worker and its sidecar do not deadlock when jobs and results are both large", async () => {
  expect(await echoAll(Array<number>(100).fill(400_000))).toEqual([]);
});

test("a large checkpoint can be read after its message was overwritten", async () => {
  const { web, pod } = await streamRig();
  const demand = at(web, () => new Demand<null, string>(contract));
  at(
    pod,
    () =>
      new Capability<null, string>(contract, async (_request, context) => {
        await nextTick();
        const saved = await context.step("text", () => String(context.attempt).repeat(100_000));
        if (context.attempt === 1) throw new RetryableError("AGAIN", "Again.", { delayMs: 1 });
        return saved;
      }),
  );
  const job = await demand.add(null);
  expect((await job.result()) === "1".repeat(100_000)).toBe(true);
});

test("the bytes of a protobuf message stay the program's, in producer and worker", async () => {
  type Photo = Message<"photos.Photo"> & { data: Uint8Array };
  const text = 'syntax = "proto3"; package photos; message Photo { bytes data = 1; }';
  const descriptorSet = compileProto({ "photos.proto": text });
  const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, descriptorSet));
  const schema = registry.getMessage("photos.Photo") as GenMessage<Photo>;
  const names = { demand: "photo", capability: "photo" };
  const types = { request: schema.typeName, response: schema.typeName };
  const sidecar = new TestSidecar(join(temporaryFolder(), "app.sock"));
  await sidecar.start(new NodeRig({ ...names, ...types, descriptorSet }));
  onTestFinished(() => sidecar.stop());
  const messages = { request: schema, response: schema };
  const received: Uint8Array[] = [];
  const demand = at(sidecar, () => new Demand(messages));
  at(
    sidecar,
    () =>
      new Capability(messages, ({ data }) => {
        received.push(data);
        return {};
      }),
  );
  const sizes = [30_000, 30_000, 100_000, 100_000];
  const make = () => sizes.map((sizeBytes, index) => new Uint8Array(sizeBytes).fill(index + 1));
  const sent = make();
  for (const data of sent) await (await demand.add({ data })).result();
  const expected = Buffer.concat(make());
  expect([sent, received].map((it) => Buffer.concat(it).equals(expected))).toEqual([true, true]);
});
