import { create, type DescField, ScalarType } from "@bufbuild/protobuf";
import { describe, expect, test } from "vitest";
import { CallSchema } from "../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import { ToQueueSchema } from "../../../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { silentLogger } from "../../../../../runtime/index.ts";
import { createWorkService } from "../../../../../sidecar/work/create-work-service.ts";
import { QueueClient } from "../../../../../sidecar/work/pods/queue-client.ts";
import type { Call } from "../../../../../sidecar/work/service/calls.ts";
import { ReplicatedPods } from "../replicated-pods.ts";

const fields = [...CallSchema.fields, ...ToQueueSchema.fields].filter(
  ({ oneof, message }) => oneof !== undefined && message !== CallSchema,
);

/** The calls that are invalid with an empty message. */
const values: Record<string, (id: string) => Record<string, unknown>> = {
  list: () => ({ limit: 1 }),
  bulk: () => ({ action: "count" }),
  changeTenant: () => ({ kind: { case: "resume", value: true } }),
  batch: (id) => ({ id: `1.${id}.0.name` }),
};

function callOf({ localName, message, scalar }: DescField, id: string): Call {
  const plain = scalar === ScalarType.BOOL ? true : id;
  const value = message ? create(message, values[localName]?.(id)) : plain;
  return { demand: "echo", case: localName, value } as Call;
}

/** A primary that only stands by for `echo` and also has `secret`, and a producer of `echo`. */
async function start() {
  const pods = new ReplicatedPods({});
  const standby = await pods.startPod("web-0", {
    demands: [{ name: "echo", isStandby: true }, { name: "secret" }],
  });
  const producer = await pods.startPod("web-1", { isOfKubernetesJob: true });
  await pods.cluster.time.elapse(2_000);
  return { pods, standby, producer, id: await pods.add(producer) };
}

describe.for(fields)("the call $localName", (field) => {
  test("is refused to the program of a standby, which serves other pods and the console", async () => {
    const { pods, standby, producer, id } = await start();
    const call = callOf(field, id);
    expect(await pods.code(standby.work.call(call))).toBe("UNKNOWN_DEMAND");
    const needsDeadJob = call.case === "redrive" || call.case === "restart";
    for (const work of [producer.work, createWorkService(standby.node, "operations")]) {
      expect(await pods.code(work.call(call))).toBe(needsDeadJob ? "INVALID_ARGUMENT" : "ok");
    }
  });
});

test("the program of a standby can neither see the Demand, add to it nor await its jobs", async () => {
  const { pods, standby, id } = await start();
  const { work } = standby;
  expect(work.demands().map(({ name }) => name)).toEqual(["secret"]);
  expect(work.contractOf("demand", "echo")).toBeUndefined();
  expect(work.demand("echo").ok).toBe(false);
  expect(work.watch(id, {})).toBe(false);
  expect(await pods.code(work.job(id))).toBe("UNKNOWN_DEMAND");
  expect(await pods.code(work.add("echo", new Uint8Array(), {}))).toBe("UNKNOWN_DEMAND");
});

test("the hint of a program reaches only the store of a Demand that selects its pod", async () => {
  const { standby } = await start();
  const hinted: string[] = [];
  for (const { name, store } of standby.node.demands.hosts.values()) {
    store.expect = () => void hinted.push(name);
  }
  for (const name of ["echo", "secret", "unknown"]) standby.work.expect(name);
  expect(hinted).toEqual(["secret"]);
});

test("no call on the channel of one Demand reaches a job of another", async () => {
  const { pods, standby, producer } = await start();
  const { time } = pods.cluster;
  const { id } = await pods.value(standby.work.add("secret", new Uint8Array(), {}));
  const { channels } = producer.node.neighbourhood;
  const client = new QueueClient(
    { nodeId: standby.nodeId, demand: "echo" },
    { clock: time, timers: time, logger: silentLogger, channels },
  );
  for (const field of fields.filter(({ scalar }) => scalar === ScalarType.STRING)) {
    const response = await pods.response(client.request(callOf(field, id)));
    expect(response, field.name).toMatchObject({ case: "refused", value: { code: "" } });
  }
  expect(await pods.value(standby.work.job(id))).toMatchObject({ state: "ready" });
});
