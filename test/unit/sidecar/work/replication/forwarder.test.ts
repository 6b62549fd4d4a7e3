/** The watches of the pod `b` at the primary `a`. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { QueuePodInput } from "../../../../../sidecar/work/replication/pod-events.ts";
import { PodsRig } from "./pods-rig.ts";

function rigWithJob() {
  const rig = new PodsRig();
  const reply = rig.add("c", { idempotencyKey: "key", withoutOutcome: true })();
  if (reply?.kind !== "added") throw new Error("the add was refused");
  const { id } = reply;
  /** Ends the job. @returns whether the primary has sent its outcome to any pod. */
  const end = (): boolean => {
    const sequence = rig.queue.sequenceOfForeign(id) ?? 0;
    rig.give("a", { type: "cancel", call: 1_000, sequence });
    return rig
      .all("sendToPod")
      .some(({ message: { kind } }) => kind.case === "results" && kind.value.ended.length > 0);
  };
  return { rig, id, end };
}

const steps = fc.constantFrom("add", "watch", "leave", "tick", "deliver", "reconnect");

test("an outcome is sent if and only if a waiter is left, however they came and went", async () => {
  const property = fc.property(
    fc.array(steps, { maxLength: 16, size: "max" }),
    fc.constantFrom("a", "b"),
    (plan, slowPod) => {
      const { rig, id, end } = rigWithJob();
      const waiters: { call?: number }[] = [];
      const inputs: QueuePodInput[] = [];
      for (const step of [...plan, "deliver"]) {
        rig.isHeld = (_, to) => to === slowPod;
        if (step === "add" || step === "watch") {
          const waiter: { call?: number } = {};
          const add = rig.addInput({ idempotencyKey: "key", waiter });
          if (step === "add") waiter.call = add.call;
          waiters.push(waiter);
          inputs.push(step === "add" ? add : { type: "watchJob", id, waiter });
        } else if (step === "leave") {
          const waiter = waiters.shift() ?? {};
          if (waiter.call !== undefined) inputs.push({ type: "addCancelled", call: waiter.call });
          inputs.push({ type: "unwatchJob", id, waiter });
        } else if (step === "reconnect") {
          rig.give("b", ...inputs.splice(0));
          rig.release();
          rig.give("a", { type: "podDisconnected", nodeId: "b" });
          inputs.push({ type: "podConnected", nodeId: "a" });
        } else rig.give("b", ...inputs.splice(0));
        if (step === "deliver") rig.release();
      }
      const isAwaited = waiters.length > 0;
      expect([rig.pod("b").awaits(id), end()]).toEqual([isAwaited, isAwaited]);
      expect(rig.all("addedJobEnded")).toHaveLength(isAwaited ? 1 : 0);
    },
  );
  // In the example, the end of a watch crosses the response to an add of the same job.
  await fc.assert(property, { numRuns: 400, examples: [[["watch", "add", "tick", "leave"], "b"]] });
});

test("a new round ends a watch whose end was lost", () => {
  const { rig, id, end } = rigWithJob();
  const watch = { id, waiter: {} };
  rig.give("b", { type: "watchJob", ...watch });
  rig.give("b", { type: "unwatchJob", ...watch }, { type: "podConnected", nodeId: "a" });
  rig.add("b");
  expect(end()).toBe(false);
});
