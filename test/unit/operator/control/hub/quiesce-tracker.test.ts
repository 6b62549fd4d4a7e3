import { describe, expect, test } from "vitest";
import type { StreamId } from "../../../../../operator/control/hub/hub-messages.ts";
import { testCapability, testPod } from "../control-rig.ts";
import { HubRig } from "../hub-rig.ts";

const capability = testCapability();
const capabilityUids = [capability.uid];

/** A pod that has confirmed an order of 20 s, the first one. */
class Quiet {
  readonly rig = HubRig.leading();
  readonly pod = this.rig.assign(testPod(), { capabilities: [capability] });
  stream = this.rig.attach(this.pod);

  constructor() {
    this.order();
    this.confirm(101n);
    expect(this.confirmed()).toEqual(capabilityUids);
  }

  order(ttlMs = 20_000, uids: readonly string[] = capabilityUids): void {
    this.rig.handle({ type: "quiesce", podUid: this.pod.uid, capabilityUids: uids, ttlMs });
  }

  confirm(sequence: bigint, stream: StreamId = this.stream): void {
    const capabilities = [{ uid: capability.uid, idle: true }];
    this.rig.send(stream, { case: "quiesceConfirmation", value: { sequence, capabilities } });
  }

  /** Uids that count as confirmed. */
  confirmed(): string[] {
    return [...(this.rig.hub.sidecar(this.pod.uid)?.quiesced.keys() ?? [])];
  }

  attach(incarnation: bigint): void {
    this.stream = this.rig.attach(this.pod, { incarnation });
  }
}

describe("a quiesce confirmation does not count", () => {
  test("after the sidecar restarts, until it confirms again", () => {
    const quiet = new Quiet();
    quiet.attach(1n);
    expect(quiet.confirmed()).toEqual([]);
    quiet.confirm(101n);
    expect(quiet.confirmed()).toEqual(capabilityUids);
  });

  test("after a reconnect, because the sidecar may have taken jobs meanwhile", () => {
    const quiet = new Quiet();
    quiet.attach(0n);
    expect(quiet.confirmed()).toEqual([]);
  });

  test("after its order expires, which is reported as a change", () => {
    const quiet = new Quiet();
    quiet.rig.elapse(19_999);
    expect(quiet.confirmed()).toEqual(capabilityUids);
    quiet.rig.effects.length = 0;
    quiet.rig.elapse(1);
    expect(quiet.confirmed()).toEqual([]);
    expect(quiet.rig.effects).toEqual([{ type: "changed", podUid: quiet.pod.uid }]);
  });

  test("for a newer order", () => {
    const quiet = new Quiet();
    quiet.order();
    expect(quiet.confirmed()).toEqual([]);
    quiet.confirm(101n);
    expect(quiet.confirmed()).toEqual([]);
    quiet.confirm(102n);
    expect(quiet.confirmed()).toEqual(capabilityUids);
  });

  test("if it arrives after its order has expired", () => {
    const quiet = new Quiet();
    quiet.rig.elapse(20_000);
    quiet.confirm(101n);
    expect(quiet.confirmed()).toEqual([]);
  });
});

test("a repeated order lasts for the TTL of the new one", () => {
  const quiet = new Quiet();
  quiet.rig.elapse(15_000);
  quiet.order();
  quiet.confirm(102n);
  quiet.rig.elapse(19_999);
  expect(quiet.confirmed()).toEqual(capabilityUids);
  quiet.rig.elapse(1);
  expect(quiet.confirmed()).toEqual([]);
});

test("the order of a released pod has no effect when it would expire", () => {
  const quiet = new Quiet();
  quiet.rig.handle({ type: "released", podUid: quiet.pod.uid });
  quiet.rig.effects.length = 0;
  quiet.rig.elapse(60_000);
  expect(quiet.rig.effects).toEqual([]);
});
