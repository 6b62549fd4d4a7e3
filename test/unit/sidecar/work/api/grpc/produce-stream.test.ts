import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { expect, test, vi } from "vitest";
import {
  ProduceCommandSchema,
  type ProduceEvent,
} from "../../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import { produceHandler } from "../../../../../../sidecar/work/api/grpc/produce-stream.ts";
import { createWorkService } from "../../../../../../sidecar/work/node.ts";
import { introducePeers, NodeCluster } from "../../../../../support/node-cluster.ts";

/** A stream for the Demand `echo` at a pod that has added nothing. Its program reads nothing. */
async function rig() {
  const cluster = new NodeCluster();
  const demands = [{ name: "echo" }, { name: "other" }];
  const [web, second] = [
    await cluster.start("web-0", { demands }),
    await cluster.start("web-1", { demands }),
  ];
  await cluster.time.elapse(10_000);
  introducePeers(web, second);
  await cluster.time.elapse(1_000);
  const events: ProduceEvent["kind"][] = [];
  const stream = {
    isFull: false,
    send: ({ kind }: ProduceEvent) => void events.push(kind),
    end: vi.fn(),
  };
  const handler = produceHandler(stream, {
    work: createWorkService(second.node),
    timers: cluster.time,
    names: new Map(),
  });
  const send = (kind: MessageInitShape<typeof ProduceCommandSchema>["kind"]) =>
    handler.onCommands([create(ProduceCommandSchema, { kind })]);
  send({ case: "open", value: { demand: "echo" } });
  const lookUp = async (ticket: string) => {
    send({ case: "call", value: { number: 1n, kind: { case: "lookup", value: ticket } } });
    await cluster.time.elapse(1_000);
    return events.at(-1)?.value;
  };
  return { add: (demand: string) => cluster.add(web, demand), lookUp, stream };
}

test("a lookup finds the item of another pod, but never one of another Demand", async () => {
  const { add, lookUp } = await rig();
  const unknown = { kind: { case: "refusal", value: { code: "UNKNOWN_TICKET" } } };
  expect(await lookUp(await add("echo"))).toMatchObject({ kind: { value: { state: "ready" } } });
  expect(await lookUp(await add("other"))).toMatchObject(unknown);
  for (const text of ["", "?", "AAAA"]) expect(await lookUp(text)).toMatchObject(unknown);
});

test("a program that leaves more than 32 lookups unread loses its stream", async () => {
  const { lookUp, stream } = await rig();
  for (let count = 0; count < 32; count++) await lookUp("");
  expect(stream.end).not.toHaveBeenCalled();
  await lookUp("");
  expect(stream.end.mock.calls).toMatchObject([[{ code: "TOO_MANY_WAITERS" }]]);
});
