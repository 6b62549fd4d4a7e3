import { expect, test } from "vitest";
import { apiLimits } from "../../../../sidecar/http/limits.ts";
import { mergePages } from "../../../../sidecar/work/item-pages.ts";
import type { ItemView } from "../../../../sidecar/work/work-service.ts";
import { rigTickets } from "../../../support/demand-rig.ts";

function item(sequence: number, resultBytes = 0): ItemView {
  return {
    ticket: rigTickets("web-0", 1).write(sequence),
    demand: "echo",
    state: "done",
    attempts: { acquired: 1, failed: 0 },
    priority: 4,
    createdAtMs: 0,
    outcome: { run: 1, kind: "result", result: new Uint8Array(resultBytes) },
  };
}

test("a merged page ends where a shortened page ends, so that its next items are not skipped", () => {
  const shortened = { items: [item(2)], more: true };
  const complete = { items: [item(1), item(2), item(5)], more: false };
  expect(mergePages(complete, shortened, 100)).toEqual({ items: [item(1), item(2)], more: true });
});

test("a merged page has no more bytes of results than the page of one queue", () => {
  const pageOf = (sequence: number) => ({
    items: [item(sequence, apiLimits.pageResultBytes)],
    more: false,
  });
  const { items, more } = mergePages(pageOf(2), pageOf(1), 100);
  expect([items.map(({ ticket }) => ticket), more]).toEqual([[item(1).ticket], true]);
});
