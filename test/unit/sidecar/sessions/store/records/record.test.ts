import { expect, test } from "vitest";
import {
  newerRecord,
  type SessionRecord,
} from "../../../../../../sidecar/sessions/store/records/index.ts";

function recordOf(term: number, version: number, expiresAtMs: number): SessionRecord {
  const stamp = { high: 1, low: version };
  return { term, firstVersion: stamp, version: stamp, expiresAtMs, hardExpiresAtMs: 9 };
}

test.each([
  { wins: "a higher term", newer: recordOf(2, 1, 1), older: recordOf(1, 2, 2) },
  { wins: "a later version of a term", newer: recordOf(1, 2, 1), older: recordOf(1, 1, 2) },
  { wins: "a later expiry of a version", newer: recordOf(1, 1, 2), older: recordOf(1, 1, 1) },
  { wins: "any record over none", newer: recordOf(1, 1, 1), older: undefined },
])("$wins wins, in whichever order replicas are merged", ({ newer, older }) => {
  expect(newerRecord(newer, older)).toBe(newer);
  expect(newerRecord(older, newer)).toBe(newer);
});
