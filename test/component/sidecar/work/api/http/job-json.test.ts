import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { expect, test } from "vitest";
import { encodeJobJson } from "../../../../../../sidecar/work/api/http/job-json.ts";
import { resolveContract } from "../../../../../../sidecar/contract/contract.ts";
import type { JobInfo } from "../../../../../../sidecar/work/service/work-service.ts";
import { compileProto } from "../../../../../support/compile-proto.ts";

const descriptorSet = compileProto({
  "a.proto": 'syntax = "proto3"; package a; message Text { string text = 1; }',
});
const resolved = resolveContract({ request: "a.Text", response: "a.Text" }, descriptorSet);
if (!resolved.ok) throw new Error(resolved.failure.message);
const { contract } = resolved;
const work = { contractOf: () => contract, clocks: () => ({ nowMs: 0, nowEpochMs: 0 }) };

function shownResult(text: string): Record<string, unknown> {
  const result = new BinaryWriter().tag(1, WireType.LengthDelimited).string(text).finish();
  const job: JobInfo = {
    id: "t",
    demand: "d",
    state: "done",
    priority: 4,
    createdAtMs: 0,
    sequence: 1,
    acquired: 1,
    failed: 0,
    outcome: { run: 1, kind: "result", result },
  };
  const shown = encodeJobJson(job, work);
  expect(encodeJobJson(job, work)).toBe(shown);
  return (JSON.parse(shown.toString()) as { outcome: Record<string, unknown> }).outcome;
}

test("a result whose JSON is six times its size is returned as base64", () => {
  expect(shownResult("a")).toEqual({ run: 1, result: { text: "a" } });
  const { result, resultProtobuf } = shownResult("\u0001".repeat(6_000_000));
  expect(result).toBeUndefined();
  expect(String(resultProtobuf)).toHaveLength(8_000_008);
});
