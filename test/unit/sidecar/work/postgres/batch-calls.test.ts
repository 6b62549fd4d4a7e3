import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { BatchCallSchema } from "../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import {
  BatchCalls,
  DatabaseError,
  type DemandRows,
} from "../../../../../sidecar/work/postgres/index.ts";

test("pages that wait for a silent database are limited in their size and in their time", async () => {
  const silence = Promise.withResolvers<never>();
  let nowMs = 0;
  let statements = 0;
  const demand = {
    registration() {
      statements += 1;
      return silence.promise;
    },
    forgetRegistration() {},
  };
  const calls = new BatchCalls(demand as unknown as DemandRows, { nowMs: () => nowMs });
  const jobs = [{ request: new Uint8Array(15 * 1_048_576) }];
  const call = create(BatchCallSchema, { id: "1.parent.0.send", page: { jobs } });
  const send = () => calls.call(call, 0).then((it) => it.ok || it.refusal.code);
  const waiting = [send(), send(), send(), send()];
  expect(await send()).toBe("TOO_MANY_WAITERS");
  nowMs = 10_000;
  silence.reject(new DatabaseError("FULL", "The disk is full."));
  expect((await Promise.all(waiting)).join()).toBe("STORAGE_FULL,QUEUE_AWAY,QUEUE_AWAY,QUEUE_AWAY");
  expect(statements).toBe(1);
  expect(await send()).toBe("STORAGE_FULL");
});
