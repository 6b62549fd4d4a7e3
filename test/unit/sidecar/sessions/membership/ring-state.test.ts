import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { create, toBinary } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { RingStateSchema } from "../../../../../proto/gen/spillway/ring/v1/ring_pb.ts";
import type { RingEpoch } from "../../../../../sidecar/sessions/ring/index.ts";
import {
  acceptorMessageOf,
  decodeRingState,
  readAcceptorFile,
  writeAcceptorFile,
} from "../../../../../sidecar/sessions/membership/ring-state.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const members = [{ nodeId: "a", zone: "east" }, { nodeId: "b" }, { nodeId: "c" }];
const epoch = { ringId: "ring", number: 3, members };

test("the acceptor's saved promises survive a restart, and a damaged file is refused", () => {
  const file = join(temporaryFolder(), "rings/logins.json");
  expect(readAcceptorFile(file)).toBeUndefined();
  const value = { ...epoch, number: 4, next: [...members, { nodeId: "d" }] };
  const accepted = { ballot: { round: 1, proposer: "a 7" }, value };
  const state = { epoch, promised: { round: 2, proposer: "b 9" }, accepted, isVoter: true };
  writeAcceptorFile(file, acceptorMessageOf(state));
  expect(readAcceptorFile(file)).toEqual(state);
  writeFileSync(file, "{");
  expect(() => readAcceptorFile(file)).toThrow(file);
});

test("a file in which a number or a name has changed is refused", () => {
  const file = join(temporaryFolder(), "logins.json");
  writeAcceptorFile(file, acceptorMessageOf({ epoch, isVoter: true }));
  const text = readFileSync(file, "utf8");
  for (const damaged of [text.replace('"number": 3', '"number": 7'), text.replace('"b"', '"f"')]) {
    writeFileSync(file, damaged);
    expect(() => readAcceptorFile(file)).toThrow(file);
  }
});

test.each([1, 3])("a file of format %i is refused, and not called damaged", (format) => {
  const file = join(temporaryFolder(), "logins.json");
  writeFileSync(file, JSON.stringify({ format, isVoter: true }));
  expect(() => readAcceptorFile(file)).toThrow(/format \d.*Nothing was deleted/);
});

test("an invalid epoch is refused", () => {
  const decode = (it: RingEpoch) => {
    const acceptor = acceptorMessageOf({ epoch: it, isVoter: true });
    return decodeRingState(toBinary(RingStateSchema, create(RingStateSchema, { acceptor })));
  };
  expect(decode(epoch)).toBeDefined();
  const many = Array.from({ length: 16 }, (_, index) => ({ nodeId: `n${index}` }));
  const changes = [{ number: 0 }, { members: [] }, { next: many }, { members: [{ nodeId: "\n" }] }];
  for (const change of changes) expect(decode({ ...epoch, ...change })).toBeUndefined();
});

test("the decoder never throws on random bytes", async () => {
  await fc.assert(fc.property(fc.uint8Array(), (bytes) => void decodeRingState(bytes)));
});
