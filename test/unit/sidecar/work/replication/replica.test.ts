import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { ChangesSchema } from "../../../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import { Replica } from "../../../../../sidecar/work/replication/replica.ts";

test.each([
  { queueId: 7, primarySince: 4, isTaken: false },
  { queueId: 6, primarySince: 9, isTaken: false },
  { queueId: 7, primarySince: 5, isTaken: true },
  { queueId: 8, primarySince: 1, isTaken: true },
])("a replica from a disk is never replaced by that of a former primary: %o", (it) => {
  const { queueId, primarySince, isTaken } = it;
  const own = { primarySince: 5, tick: 1 };
  const state = { queueId: 7, version: own, numbers: { lastSequence: 0, lastOutcome: 0 } };
  const space = { tryReserve: () => true, release: () => undefined };
  const replica = new Replica(undefined, { writers: [], state, jobs: new Map(), space });
  const version = { primarySince, tick: 99 };
  const fill = create(ChangesSchema, {
    index: 1,
    version,
    records: { stream: 1, isCaughtUp: true },
  });
  const primary = { nodeId: "a", incarnation: 1 };
  replica.receive(fill, { number: 9, queueId, primary, primarySince, backup: undefined }, 0);
  expect(replica.version).toEqual(isTaken ? version : own);
});
