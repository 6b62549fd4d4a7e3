/** test/scenarios/window.ts has the journal in a queue, and test/sim/postgres/ under faults. */
import { expect, test } from "vitest";
import { type FirstLease, Journal } from "../../../../../sidecar/work/window/journal.ts";

const worker = { nodeId: "worker-0", incarnation: 1, capability: "mailer" };
const leaseOf = (sequence: number) =>
  ({ rowId: sequence, job: { sequence }, worker }) as FirstLease;

test("the journal is empty only when the write that reaches its last row is committed", () => {
  const journal = new Journal();
  const [page] = journal.takeChanges([leaseOf(1), leaseOf(2)], 1_000);
  journal.written();
  journal.remove(1);
  expect(journal.takeChanges([], 1_010)).toEqual([]);
  journal.written();
  journal.remove(2);
  expect(journal.takeChanges([], 1_020)).toEqual([{ sequence: page?.sequence, record: undefined }]);
  expect(journal.isEmpty).toBe(false);
  journal.written();
  expect(journal.isEmpty).toBe(true);
});
