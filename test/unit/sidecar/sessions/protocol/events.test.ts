import { expect, test } from "vitest";
import { maxUnreadEvents, Subscribers } from "../../../../../sidecar/sessions/protocol/events.ts";
import type { ReliefMessage } from "../../../../../sidecar/sessions/protocol/messages.ts";
import { Router } from "../../../../../sidecar/sessions/protocol/router.ts";

test("a front that makes no request is sent a bounded number of events, and then `missed`", () => {
  const sent: string[] = [];
  const subscribers = new Subscribers({
    isOpen: () => true,
    send: (_channel, { type }) => void sent.push(type),
  });
  const publish = (count: number): string[] => {
    sent.length = 0;
    for (let index = 0; index < count; index += 1) {
      subscribers.publish({ type: "event", kind: "delete", key: "ann" });
    }
    subscribers.requested(1);
    return sent.slice(maxUnreadEvents - 1);
  };
  subscribers.add(1);
  expect(publish(maxUnreadEvents + 5)).toEqual(["event", "missed"]);
  expect(publish(maxUnreadEvents)).toEqual(["event"]);
});

test("a recall emits `missed`, and so does a channel that times out", () => {
  const pod = "relief-0";
  const router = new Router({ number: 1, members: [{ nodeId: pod }] });
  const receive = (message: ReliefMessage) => router.handle({ type: "message", pod, message }, 0);
  const missedAt = (nowMs: number) => router.advance(nowMs).some(({ type }) => type === "missed");
  router.handle({ type: "subscribe" }, 0);
  router.handle({ type: "opened", pod }, 0);
  receive({ type: "response", id: 1 });
  receive({ type: "recall", partitions: [1] });
  expect([50, 400, 1_900, 1_950].map(missedAt)).toEqual([true, false, false, true]);
});
