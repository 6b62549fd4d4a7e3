import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import {
  BatchCallSchema,
  CallSchema,
  ProduceCommandSchema,
} from "../../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import { spares } from "../../../../../../runtime/spare-buffers.ts";
import { produceMethod } from "../../../../../../sidecar/work/api/grpc/methods.ts";

test("the page of a batch outlasts the spare buffer in which it has arrived", () => {
  const request = new Uint8Array(50_000).fill(7);
  const batch = create(BatchCallSchema, { page: { jobs: [{ request }] } });
  const call = create(CallSchema, { kind: { case: "batch", value: batch } });
  const command = create(ProduceCommandSchema, { kind: { case: "call", value: call } });
  const message = Buffer.concat(produceMethod.commands.encode([command]));
  const spare = spares.borrow(message.length);
  spare.set(message);
  expect(spares.has(spare)).toBe(true);
  const decoded = produceMethod.commands.decode(spare);
  spares.giveBack(spare);
  expect(Buffer.concat(produceMethod.commands.encode([...decoded])).equals(message)).toBe(true);
});
