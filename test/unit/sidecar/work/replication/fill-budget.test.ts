import { expect, test, vi } from "vitest";
import { FillBudget } from "../../../../../sidecar/work/replication/index.ts";

const mib = 1_048_576;

function fillTo(nodeId: string, inFlightBytes: number, rank = 1) {
  return { peer: { nodeId, incarnation: 1 }, inFlightBytes, rank };
}

test("a slow receiver holds up no other, until the budget of the sidecar is used up", () => {
  const budget = new FillBudget();
  const slow = { onTurn: vi.fn() };
  const other = { onTurn: vi.fn() };
  const fill = fillTo("fast", 0, 9);
  const stalled = ["a", "b", "c", "d"].map((nodeId) => fillTo(nodeId, mib));
  budget.set(slow, stalled);
  budget.set(other, [fill]);
  expect(budget.maySend(fill)).toBe(false);
  budget.set(slow, stalled.slice(1));
  budget.set(slow, stalled.slice(2));
  expect(budget.maySend(fill)).toBe(true);
  expect(other.onTurn).toHaveBeenCalledOnce();
  expect(slow.onTurn).not.toHaveBeenCalled();
});

test("of the fills to one pod, only that with the lowest rank may send", () => {
  const budget = new FillBudget();
  const fills = [3, 1, 2].map((rank) => fillTo("a", 0, rank));
  budget.set({ onTurn: vi.fn() }, fills);
  expect(fills.map((it) => budget.maySend(it))).toEqual([false, true, false]);
});
