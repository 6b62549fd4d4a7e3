import { describe, expect, it } from "vitest";
import {
  LeaseElector,
  type LeaseRecord,
} from "../../../../../operator/kubernetes/core/lease-elector.ts";

function note(holder: string, version: number, durationMs = 15_000): LeaseRecord {
  return { holder, durationMs, resourceVersion: `${version}` };
}

function elector() {
  const me = new LeaseElector("me", {}, { next: () => 0 });
  me.handle({ type: "start" }, 0);
  return me;
}

/** Leads since 0 with version 1. */
function leader() {
  const me = elector();
  me.handle({ type: "seen", record: undefined }, 0);
  me.handle({ type: "written", record: note("me", 1) }, 0);
  expect(me.isLeader(0)).toBe(true);
  return me;
}

const failed = { type: "failed", conflict: false } as const;
const conflict = { type: "failed", conflict: true } as const;

describe("a follower", () => {
  it("acquires a lease that is missing, released or already in its own name", () => {
    const write = { type: "write", purpose: "take" };
    expect(elector().handle({ type: "seen", record: undefined }, 0).at(-1)).toMatchObject(write);
    expect(
      elector()
        .handle({ type: "seen", record: note("", 4) }, 0)
        .at(-1),
    ).toMatchObject({
      ...write,
      resourceVersion: "4",
    });
    expect(
      elector()
        .handle({ type: "seen", record: note("me", 4) }, 0)
        .at(-1),
    ).toMatchObject(write);
  });

  it("acquires an orphaned lease, whose holder can no longer write", () => {
    const orphaned = { ...note("other", 4), isOrphaned: true };
    expect(elector().handle({ type: "seen", record: orphaned }, 0).at(-1)).toMatchObject({
      type: "write",
      purpose: "take",
    });
  });

  it("measures lease expiry from when it saw the last change, on its own clock", () => {
    const me = elector();
    me.handle({ type: "seen", record: note("other", 1) }, 0);
    for (let atMs = 2_000; atMs <= 12_000; atMs += 2_000) {
      expect(me.advance(atMs)).toEqual([{ type: "read" }]);
      me.handle({ type: "seen", record: note("other", atMs < 6_000 ? 1 : 2) }, atMs);
    }
    // Changed at 6 s: free at 21 s, and not before.
    me.advance(20_000);
    expect(me.handle({ type: "seen", record: note("other", 2) }, 20_000)).toEqual([]);
    expect(me.nextDeadlineMs()).toBe(21_000);
    me.advance(21_000);
    expect(me.handle({ type: "seen", record: note("other", 2) }, 21_000)).toEqual([
      { type: "write", purpose: "take", resourceVersion: "2" },
    ]);
  });

  it("does not acquire a lease that changed during a long gap between reads", () => {
    const me = elector();
    me.handle({ type: "seen", record: note("other", 1) }, 0);
    me.advance(60_000);
    expect(me.handle({ type: "seen", record: note("other", 30) }, 60_000)).toEqual([]);
  });

  it("reads the lease again after a conflict or a failed read", () => {
    const me = elector();
    me.handle({ type: "seen", record: undefined }, 0);
    expect(me.handle(conflict, 1)).toEqual([{ type: "read" }]);
    me.handle(failed, 2);
    expect(me.nextDeadlineMs()).toBe(2_002);
  });

  it("does not become leader if the response arrives after the renew deadline", () => {
    const me = elector();
    me.handle({ type: "seen", record: undefined }, 0);
    expect(me.handle({ type: "written", record: note("me", 1) }, 10_000)).not.toContainEqual({
      type: "elected",
    });
    expect(me.isLeader(10_000)).toBe(false);
  });
});

describe("a leader", () => {
  it("renews each period, and counts its deadline from the request, not the response", () => {
    const me = leader();
    expect(me.nextDeadlineMs()).toBe(2_000);
    expect(me.advance(2_000)).toEqual([{ type: "write", purpose: "renew", resourceVersion: "1" }]);
    me.handle({ type: "written", record: note("me", 2) }, 5_000);
    expect(me.isLeader(11_999)).toBe(true);
    expect(me.isLeader(12_000)).toBe(false);
  });

  it("steps down when a renewal misses the deadline, even if it then succeeds", () => {
    const me = leader();
    me.advance(2_000);
    expect(me.handle({ type: "written", record: note("me", 2) }, 10_000)).toEqual([
      { type: "lost", why: "notRenewed" },
      { type: "ended" },
    ]);
    expect(me.isLeader(10_000)).toBe(false);
    expect(me.handle({ type: "start" }, 11_000)).toEqual([]);
  });

  it("reads the lease after a conflict, and renews only if it is still the holder", () => {
    const mine = leader();
    mine.advance(2_000);
    expect(mine.handle(conflict, 2_100)).toEqual([{ type: "read" }]);
    expect(mine.handle({ type: "seen", record: note("me", 7) }, 2_200)).toEqual([
      { type: "write", purpose: "renew", resourceVersion: "7" },
    ]);
    const taken = leader();
    taken.advance(2_000);
    taken.handle(conflict, 2_100);
    const effects = taken.handle({ type: "seen", record: note("other", 7) }, 2_200);
    expect(effects).toContainEqual({ type: "lost", why: "taken" });
    expect(taken.isLeader(2_200)).toBe(false);
  });

  it("shortens its deadline by the time that the host was suspended", () => {
    const me = leader();
    me.handle({ type: "slept", sleptMs: 4_000 }, 1_000);
    expect(me.isLeader(5_999)).toBe(true);
    expect(me.isLeader(6_000)).toBe(false);
    const effects = me.handle({ type: "slept", sleptMs: 60_000 }, 1_001);
    expect(effects).toContainEqual({ type: "lost", why: "notRenewed" });
  });

  it("waits for an in-flight renewal, then releases with the new resource version", () => {
    const me = leader();
    me.advance(2_000);
    expect(me.handle({ type: "release" }, 2_100)).toEqual([{ type: "lost", why: "released" }]);
    expect(me.isLeader(2_100)).toBe(false);
    expect(me.handle({ type: "written", record: note("me", 2) }, 2_200)).toEqual([
      { type: "write", purpose: "release", resourceVersion: "2" },
    ]);
    const effects = me.handle({ type: "written", record: note("", 3) }, 2_300);
    expect(effects.at(-1)).toEqual({ type: "ended" });
  });

  it("releases the Lease although a renewal that timed out has changed its version", () => {
    const me = leader();
    me.advance(2_000);
    me.handle(failed, 6_000);
    me.handle({ type: "release" }, 6_100);
    expect(me.handle(conflict, 6_200)).toEqual([{ type: "read" }]);
    expect(me.handle({ type: "seen", record: note("me", 2) }, 6_300)).toEqual([
      { type: "write", purpose: "release", resourceVersion: "2" },
    ]);
    me.handle(conflict, 6_400);
    const effects = me.handle({ type: "seen", record: note("other", 3) }, 6_500);
    expect(effects.at(-1), "another holder's Lease stays").toEqual({ type: "ended" });
  });

  it("stops waiting for the release after a timeout", () => {
    const me = leader();
    me.handle({ type: "release" }, 100);
    expect(me.nextDeadlineMs()).toBe(3_100);
    expect(me.advance(3_100)).toEqual([{ type: "ended" }]);
  });
});

describe("a candidate that never led", () => {
  it("stops at once on release", () => {
    expect(elector().handle({ type: "release" }, 0)).toEqual([{ type: "ended" }]);
  });

  it("ignores a response that it did not request", () => {
    const me = elector();
    expect(me.handle({ type: "written", record: note("me", 1) }, 0)).toEqual([]);
    expect(me.isLeader(0)).toBe(false);
  });
});
