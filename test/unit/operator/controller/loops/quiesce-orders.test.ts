import { expect, test } from "vitest";
import { QuiesceOrders } from "../../../../../operator/controller/loops/quiesce-orders.ts";
import { FakeClock } from "../../../../support/fake-clock.ts";

function rig() {
  const clock = new FakeClock();
  const orders: string[] = [];
  const quiesce = new QuiesceOrders({
    cluster: {
      podOf: (uid) => (uid === "gone" ? undefined : { metadata: { name: uid } }),
      capabilityUidsOf: () => ["c2", "c1"],
    },
    sidecars: { quiesce: (pod, uids) => orders.push(`${pod}: ${uids.join(" ")}`) },
    clock,
  });
  return { clock, orders, quiesce };
}

test("a pod is quiesced for all its Capabilities, with one order", () => {
  const { orders, quiesce } = rig();
  quiesce.setQuiesced("c1", ["p"]);
  quiesce.setQuiesced("c1", ["p"]);
  expect(orders).toEqual(["p: c1 c2"]);
});

test("a pod resumes when no Capability wants it removed", () => {
  const { orders, quiesce } = rig();
  quiesce.setQuiesced("c1", ["p"]);
  quiesce.setQuiesced("c2", ["p"]);
  quiesce.setQuiesced("c1", []);
  expect(orders).toEqual(["p: c1 c2"]);
  quiesce.setQuiesced("c2", []);
  expect(orders).toEqual(["p: c1 c2", "p: "]);
});

test("an active order is renewed before it expires", () => {
  const { clock, orders, quiesce } = rig();
  quiesce.setQuiesced("c1", ["p"]);
  clock.advance(59_999);
  quiesce.setQuiesced("c1", ["p"]);
  expect(orders).toHaveLength(1);
  clock.advance(1);
  quiesce.setQuiesced("c1", ["p"]);
  expect(orders).toHaveLength(2);
});

test("a deleted pod gets no order", () => {
  const { orders, quiesce } = rig();
  quiesce.setQuiesced("c1", ["gone"]);
  quiesce.setQuiesced("c1", []);
  expect(orders).toEqual([]);
});
