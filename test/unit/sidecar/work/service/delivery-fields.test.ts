import { expect, test } from "vitest";
import { deliveryHeaders } from "../../../../../sidecar/work/service/delivery-fields.ts";

test("the headers of a push have the last attempt, pauses and dates, if any", () => {
  const job = { id: "t", lease: "l", attempt: 1, request: new Uint8Array(0) };
  const always = { "spillway-job-id": "t", "spillway-lease": "l", "spillway-attempt": "1" };
  expect(deliveryHeaders(job)).toStrictEqual(always);
  const dates = { createdEpochMs: 1, scheduledEpochMs: 0 };
  expect(deliveryHeaders({ ...job, isLastAttempt: true, pauses: 2, ...dates })).toEqual({
    ...always,
    "spillway-is-last-attempt": "true",
    "spillway-pauses": "2",
    "spillway-created-at": "1970-01-01T00:00:00.001Z",
    "spillway-scheduled-at": "1970-01-01T00:00:00.000Z",
  });
});
