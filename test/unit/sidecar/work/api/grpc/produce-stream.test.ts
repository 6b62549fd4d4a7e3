import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { expect, test, vi } from "vitest";
import {
  type CallSchema,
  ProduceCommandSchema,
  type ProduceEvent,
} from "../../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import { produceHandler } from "../../../../../../sidecar/work/api/grpc/produce-stream.ts";
import { NodeCluster } from "../../../../../support/node-cluster.ts";
import { ReplicatedPods } from "../../replicated-pods.ts";

type CallKind = MessageInitShape<typeof CallSchema>["kind"];

/** A stream for the Demand `echo` at a pod that has added nothing. Its program reads nothing. */
async function rig() {
  const cluster = new NodeCluster();
  const demands = [{ name: "echo" }, { name: "other" }];
  const spec = { demands, peers: ["web-0", "web-1"], hasAuthority: true };
  const web = await cluster.start("web-0", spec);
  const second = await cluster.start("web-1", spec);
  await cluster.time.elapse(2_000);
  const events: ProduceEvent["kind"][] = [];
  const stream = {
    isFull: false,
    send: ({ kind }: ProduceEvent) => void events.push(kind),
    end: vi.fn(),
  };
  const handler = produceHandler(stream, {
    work: second.work,
    timers: cluster.time,
  });
  const send = (kind: MessageInitShape<typeof ProduceCommandSchema>["kind"]) =>
    handler.onCommands([create(ProduceCommandSchema, { kind })]);
  send({ case: "open", value: { demand: "echo" } });
  const call = async (kind: CallKind) => {
    send({ case: "call", value: { number: 1n, kind } });
    await cluster.time.elapse(1_000);
    return events.at(-1)?.value;
  };
  const add = (demand: string) => cluster.after(cluster.add(web, demand), 1_000);
  const lookUp = (id: string) => call({ case: "lookup", value: id });
  return { add, call, lookUp, send, events, stream };
}

test("a lookup finds the job of another pod, but never one of another Demand", async () => {
  const { add, lookUp } = await rig();
  const unknown = { kind: { case: "refusal", value: { code: "UNKNOWN_JOB" } } };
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

test("an invalid call is refused, and the stream goes on", async () => {
  const { call, stream } = await rig();
  const calls: CallKind[] = [
    undefined,
    { case: "list", value: { limit: 0 } },
    { case: "list", value: { limit: 1, filter: { state: "asleep" } } },
    { case: "bulk", value: { action: "purge", all: true } },
    { case: "bulk", value: { action: "cancel" } },
    { case: "bulk", value: { action: "count", filter: { olderThanMs: Infinity } } },
    { case: "bulk", value: { action: "count", cursor: "x" } },
    { case: "batch", value: { id: "x" } },
  ];
  const refused = { kind: { case: "refusal", value: { code: "INVALID_ARGUMENT" } } };
  for (const kind of calls) expect(await call(kind)).toMatchObject(refused);
  expect(stream.end).not.toHaveBeenCalled();
});

test("a queue in memory ignores hints, and they use nothing of the window", async () => {
  const { send, events, stream } = await rig();
  for (let count = 0; count < 20_000; count++) send({ case: "expect", value: {} });
  expect(events).toMatchObject([{ case: "opened" }]);
  expect(stream.end).not.toHaveBeenCalled();
});

test("a watch ends with `unwatch` or with its stream, unless another waiter is left", async () => {
  const pods = await ReplicatedPods.start();
  const pod = pods.role("forwarder");
  const timers = pods.cluster.time;
  const feed = pods.feed(pod);
  const open = () => {
    const [ids, outcomes]: [string[], string[]] = [[], []];
    const onEvent = ({ kind }: ProduceEvent): void => {
      if (kind.case === "added") ids.push(kind.value.id);
      if (kind.case === "outcome") outcomes.push(kind.value.id);
    };
    const stream = { isFull: false, send: onEvent, end: vi.fn() };
    const handler = produceHandler(stream, { work: pod.work, timers });
    const send = (kind: MessageInitShape<typeof ProduceCommandSchema>["kind"]) =>
      handler.onCommands([create(ProduceCommandSchema, { kind })]);
    send({ case: "open", value: { demand: "echo" } });
    return { handler, send, ids, outcomes };
  };
  const staying = open();
  const closing = open();
  for (const number of [1n, 2n]) staying.send({ case: "add", value: { number } });
  await timers.elapse(100);
  const [left = "", shared = ""] = staying.ids;
  staying.send({ case: "watch", value: { number: 3n, id: shared } });
  closing.send({ case: "watch", value: { number: 1n, id: shared } });
  closing.send({ case: "add", value: { number: 2n } });
  await timers.elapse(100);
  staying.send({ case: "unwatch", value: { number: 1n, id: left } });
  staying.send({ case: "unwatch", value: { number: 2n, id: shared } });
  // This add is still pending when its stream closes.
  closing.send({ case: "add", value: { number: 3n } });
  closing.handler.onClose([]);
  await timers.elapse(100);
  for (let count = 0; count < 4; count++) await pods.work();
  expect([feed.map(({ job }) => job.id), staying.outcomes]).toEqual([[shared], [shared]]);
});
