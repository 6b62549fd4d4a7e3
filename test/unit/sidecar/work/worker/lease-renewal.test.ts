/** A worker's leases of a replicated queue. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { ToWorkerSchema } from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import type {
  CapabilityEffect,
  CapabilityInput,
} from "../../../../../sidecar/work/worker/capability-events.ts";
import { CapabilityPool } from "../../../../../sidecar/work/worker/capability-pool.ts";
import { poolOptions } from "../../../../support/engine-options.ts";
import { SeededRandom } from "../../../../support/seeded-random.ts";

const contract = {
  request: "test.Request",
  response: "test.Response",
  contractHash: new Uint8Array(32),
  descriptorSet: new Uint8Array(1),
};
const lease = { sequence: 1n, delivery: 1 };

/** A pool that was admitted by the primary `a` at time 0, with leases of 15 s, and that pulls. */
function joinedPool() {
  const pool = new CapabilityPool(
    { name: "mailer", contract, options: poolOptions({ joinJitterMs: 0 }) },
    { self: { nodeId: "w", incarnation: 1 }, random: new SeededRandom(1) },
  );
  const effects: CapabilityEffect[] = [];
  let nowMs = 0;
  const give = (input: CapabilityInput): void => void effects.push(...pool.handle(input, nowMs));
  const all = <T extends CapabilityEffect["type"]>(type: T) =>
    effects.filter((it): it is Extract<CapabilityEffect, { type: T }> => it.type === type);
  const hear = (kind: NonNullable<MessageInitShape<typeof ToWorkerSchema>["kind"]>): void => {
    const channelId = all("openChannel").at(-1)?.channelId ?? 0;
    give({ type: "message", channelId, message: create(ToWorkerSchema, { kind }) });
  };
  const announce = (nodeId: string, number: number, queueId = 7): void => {
    const counts = { desired: 1, max: 1, connected: 0 };
    const candidate = { nodeId, incarnation: 1, demand: "mails", term: { number, queueId } };
    give({ type: "connectionUp", nodeId, incarnation: 1 });
    give({ type: "candidates", candidates: [{ ...candidate, ...counts }] });
  };
  const admit = (incarnation: bigint): void =>
    hear({ case: "admit", value: { incarnation, leaseDurationMs: 15_000 } });
  const deliver = (): void => hear({ case: "deliver", value: { jobs: [{ lease, id: "AAAA" }] } });
  const runUntil = (untilMs: number): void => {
    for (; pool.nextDeadlineMs() <= untilMs; effects.push(...pool.advance(nowMs))) {
      nowMs = Math.max(nowMs, pool.nextDeadlineMs());
    }
    nowMs = untilMs;
  };
  const sent = () => all("send").map(({ message }) => message.kind);
  const pulled = () =>
    all("reply").flatMap(({ reply }) => (reply.kind === "pulled" ? reply.jobs : []));
  announce("a", 1);
  admit(7n);
  give({ type: "pull", call: 1, max: 1, waitMs: 60_000 });
  return { give, all, hear, announce, admit, deliver, runUntil, sent, pulled };
}

test("a lease lasts from the sending of its last acknowledged renewal", () => {
  const { all, hear, deliver, runUntil } = joinedPool();
  runUntil(1_000);
  deliver();
  runUntil(9_000);
  hear({ case: "renewed", value: { leases: [lease], sentAtMs: 5_000 } });
  hear({ case: "renewed", value: { leases: [lease], sentAtMs: 1e9 } });
  runUntil(19_999);
  expect(all("leaseEnded")).toEqual([]);
  runUntil(20_000);
  expect(all("leaseEnded")).toMatchObject([{ reason: "LEASE_LOST" }]);
});

test("a delivery that may have been delayed for most of its lease is released", () => {
  const { deliver, runUntil, sent, pulled } = joinedPool();
  runUntil(10_000);
  deliver();
  expect(pulled()).toEqual([]);
  expect(sent().filter((it) => it.case === "release")).toHaveLength(1);
});

test("the pool follows a later term with its leases, and never an earlier one", () => {
  const { all, announce, deliver, sent } = joinedPool();
  deliver();
  announce("b", 3);
  announce("c", 2);
  expect(all("openChannel").map(({ nodeId }) => nodeId)).toEqual(["a", "b"]);
  expect(sent().at(-1)).toMatchObject({ value: { held: [lease], heldOfIncarnation: 7n } });
  expect(all("leaseEnded")).toEqual([]);
});

test("a late result is not sent to the successor of a lost queue", () => {
  const { give, announce, admit, deliver, runUntil, sent, pulled } = joinedPool();
  deliver();
  runUntil(16_000);
  announce("b", 1, 8);
  admit(8n);
  const action = { kind: "complete", result: new Uint8Array(1) } as const;
  give({ type: "leaseAction", call: 2, lease: pulled()[0]?.lease ?? "", action });
  expect(pulled()).toHaveLength(1);
  expect(sent().filter((it) => it.case === "complete")).toEqual([]);
});
