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

/** The node d joins, and c has died before it could hear of that. So d cannot become a voter. */
function ringWithDeadMember() {
  const rig = ring();
  rig.request("a", { type: "add", name: "d" });
  rig.talk("abd");
  for (const name of "abd") rig.lose(name, "c");
  expect(rig.node("a").state.epoch?.next).toHaveLength(4);
  expect(rig.node("d").state.isVoter).toBe(false);
  return rig;
}

const unchanged = { members: [..."abc"].map((nodeId) => ({ nodeId })), number: 3, ringId: "ring" };

test("a change is aborted when a member has been dead for 30 s", () => {
  const { node, talk } = ringWithDeadMember();
  for (let round = 0; round < 7; round += 1) talk("abd");
  expect(node("a").state.epoch?.number).toBe(2);
  for (let round = 0; round < 3; round += 1) talk("abd");
  for (const name of "abd") expect(node(name).state.epoch).toEqual(unchanged);
});

test("removing the node that joins aborts the change, and no other request does", () => {
  const { node, talk, request } = ringWithDeadMember();
  expect(node("a").refusalOf({ type: "remove", name: "c" })?.reason).toBe("CHANGING");
  expect(node("a").refusalOf({ type: "add", name: "d" })?.reason).toBe("CHANGING");
  request("a", { type: "remove", name: "d" });
  talk("abd");
  expect(node("b").state.epoch).toEqual(unchanged);
});

test("adding the node that leaves aborts its removal, so that a dead member can be removed", () => {
  const { node, talk, request, lose } = ring();
  const sync = (names: string): void => {
    talk(names);
    const epoch = node("a").state.epoch?.number ?? 0;
    for (const name of names) node(name).handle({ type: "synced", epoch }, 0);
    talk(names);
  };
  request("a", { type: "add", name: "d" });
  for (const _ of [2, 3]) sync("abcd");
  request("a", { type: "remove", name: "d" });
  sync("abd");
  for (const name of "abd") lose(name, "c");
  request("a", { type: "add", name: "d" });
  sync("abd");
  request("a", { type: "remove", name: "c" });
  sync("abd");
  expect(node("d").state.epoch?.members.map(({ nodeId }) => nodeId)).toEqual([..."abd"]);
});
