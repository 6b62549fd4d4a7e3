import { expect, test } from "vitest";
import { deliveryHeaders } from "../../../../../sidecar/work/service/delivery-fields.ts";

test("the headers of a push have the last attempt, holds and scheduled time, if any", () => {
  const item = { ticket: "t", lease: "l", attempt: 1, request: new Uint8Array(0) };
  const always = { "spillway-ticket": "t", "spillway-lease": "l", "spillway-attempt": "1" };
  expect(deliveryHeaders(item)).toStrictEqual(always);
  expect(deliveryHeaders({ ...item, isLastAttempt: true, holds: 2, scheduledEpochMs: 0 })).toEqual({
    ...always,
    "spillway-is-last-attempt": "true",
    "spillway-holds": "2",
    "spillway-scheduled-at": "1970-01-01T00:00:00.000Z",
  });
});
