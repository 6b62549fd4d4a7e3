/** Schedules that the simulation `membership` meets too rarely. */
import { expect, test } from "vitest";
import { Consensus, type RingChange } from "../../../../../sidecar/sessions/ring/index.ts";

/** A ring of a, b and c in epoch 1, beside the nodes d and e. Names are given as one string. */
function ring() {
  const nodes = new Map<string, Consensus>();
  let nowMs = 0;
  const node = (name: string): Consensus => nodes.get(name) as Consensus;
  const startEmpty = (self: string): void => {
    const options = { self, incarnation: nowMs, zone: undefined, saved: undefined };
    nodes.set(self, new Consensus(options, { next: () => 0.5 }));
  };
  /** These nodes exchange their states for a few seconds. */
  const talk = (names: string): void => {
    for (let round = 0; round < 12; round += 1) {
      nowMs += 300;
      for (const from of names) {
        for (const to of names.replace(from, "")) {
          node(to).handle({ type: "peer", from, state: node(from).state }, nowMs);
        }
      }
    }
  };
  const request = (name: string, change: RingChange) =>
    node(name).handle({ type: "change", change }, nowMs);
  const lose = (name: string, from: string) =>
    node(name).handle({ type: "peer", from, state: undefined }, nowMs);
  for (const name of "abcde") startEmpty(name);
  talk("abcde");
  request("a", { type: "init", names: ["a", "b", "c"], ringId: "ring" });
  talk("abcde");
  for (const name of "abc") node(name).handle({ type: "synced", epoch: 1 }, nowMs);
  talk("abcde");
  return { node, startEmpty, talk, request, lose };
}

test("a member that has lost its disk does not help to choose a second value for an epoch", () => {
  const { node, startEmpty, talk, request } = ring();
  request("a", { type: "add", name: "d" });
  talk("ab");
  expect(node("a").state.epoch?.next?.at(-1)).toEqual({ nodeId: "d" });
  startEmpty("b");
  request("c", { type: "add", name: "e" });
  talk("bc");
  expect(node("c").state.epoch?.number).toBe(1);
  expect(node("b").isConfirmed).toBe(false);
  talk("abc");
  expect(node("c").state.epoch).toEqual(node("a").state.epoch);
  expect(node("b").state.isVoter).toBe(false);
  talk("abcd");
  expect(node("b").isConfirmed).toBe(true);
});

test("a change is refused without a majority, during another, or if it leaves two members", () => {
  const { node, talk, request, lose } = ring();
  expect(node("a").refusalOf({ type: "remove", name: "b" })?.reason).toBe("TOO_FEW");
  for (const other of "bc") lose("a", other);
  const refusal = node("a").refusalOf({ type: "add", name: "d" });
  expect(refusal).toEqual({ reason: "NO_MAJORITY", names: ["b", "c"] });
  request("b", { type: "add", name: "d" });
  talk("abcde");
  expect(node("a").refusalOf({ type: "add", name: "e" })?.reason).toBe("CHANGING");
});
