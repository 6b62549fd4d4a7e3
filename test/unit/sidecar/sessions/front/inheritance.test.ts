import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { noStamp } from "../../../../../runtime/pure/stamp.ts";
import type { FrontHost } from "../../../../../sidecar/sessions/front/front-host.ts";
import { writeSuccessor } from "../../../../../sidecar/sessions/front/inheritance.ts";
import { endTagged } from "../../../../../sidecar/sessions/front/tagged-sessions.ts";
import type {
  CallResult,
  KeyCall,
  SearchCall,
} from "../../../../../sidecar/sessions/protocol/messages.ts";
import { planCall } from "../../../../../sidecar/sessions/protocol/plan-call.ts";
import type { SessionRecord } from "../../../../../sidecar/sessions/store/records/index.ts";

const tag = "ann";
const fenceKey = "fence";
const prefix = "database 0";
const lifetime = { ttlMs: 3_600_000, maxAgeMs: 86_400_000 };
const empty = { value: Uint8Array.of(1), prefixes: [prefix] };

/** The primaries of a tier, which begins with Ann's session `m`. A search gives one key a page. */
class Tier {
  nowMs = 1;
  beforeCall: (call: KeyCall | SearchCall) => unknown = () => undefined;
  readonly #records = new Map<string, SessionRecord>();
  readonly #front = {
    call: async (call: KeyCall | SearchCall) => {
      await this.beforeCall(call);
      return this.#execute(call);
    },
  } as unknown as FrontHost;

  constructor() {
    this.#execute({ type: "write", key: "m", session: { ...empty, tags: [tag] } });
  }

  get signedIn(): string[] {
    return [...this.#records].filter(([, it]) => it.tags?.includes(tag)).map(([key]) => key);
  }

  revoke() {
    return endTagged(this.#front, { tag, ifPrefixed: prefix }, fenceKey);
  }

  signIn(key: string): void {
    this.#execute({ type: "write", key, session: { ...empty, tags: [tag] } });
  }

  /** @param savesFirst The successor is saved without the tag first. @returns whether it got it. */
  async renew(from: string, key: string, savesFirst = false): Promise<boolean> {
    await this.#front.call({ type: "end", key: from, revokes: false });
    const saved = savesFirst && (await this.#front.call({ type: "write", key, session: empty }));
    const expected = saved && saved.type === "session" ? saved.version : noStamp;
    const session = { ...empty, tags: [tag], inheritedTags: [tag], expected };
    const ancestors = [{ key: from, tag, fenceKey }];
    const result = await writeSuccessor(
      this.#front,
      { type: "write", key, session },
      key,
      ancestors,
    );
    return result.type === "session";
  }

  #execute(call: KeyCall | SearchCall): CallResult {
    if (call.type === "search") {
      const retaining = [...this.#records].filter(([, it]) => it.retainedTags?.length);
      const keys = [...this.signedIn, ...retaining.map(([key]) => key)].toSorted();
      const next = keys.find((key) => key > (call.after ?? ""));
      return { type: "keys", keys: next === undefined ? [] : [next], next };
    }
    const context = { found: this.#records.get(call.key), nowMs: this.nowMs, lifetime };
    const { result, record } = planCall(call, 1, context);
    if (record !== undefined) this.#records.set(call.key, record);
    return result;
  }
}

test("in any order of their calls, no successor has the tag once a revocation has returned", async () => {
  const keys = fc.shuffledSubarray(["a", "b", "c", "x", "y"], { minLength: 1 });
  const delays = fc.array(fc.nat(12), { minLength: 1, maxLength: 2 });
  const property = fc.property(
    fc.record({ scheduler: fc.scheduler(), keys, delays, savesFirst: fc.boolean() }),
    async ({ scheduler, keys, delays, savesFirst }) => {
      const tier = new Tier();
      const pause = () => scheduler.schedule(Promise.resolve());
      const survivors: string[] = [];
      let hasReturned = false;
      tier.beforeCall = () => {
        if (hasReturned) survivors.push(...tier.signedIn);
        return pause();
      };
      const thief = async () => {
        let stolen = "m";
        for (const key of keys) if (await tier.renew(stolen, key, savesFirst)) stolen = key;
      };
      const revocations = delays.map(async (delay) => {
        for (let step = 0; step < delay; step += 1) await pause();
        expect(await tier.revoke()).toMatchObject({ ok: true });
        hasReturned = true;
        survivors.push(...tier.signedIn);
      });
      await scheduler.waitFor(Promise.all([thief(), ...revocations]));
      expect([...survivors, ...tier.signedIn]).toEqual([]);
    },
  );
  await fc.assert(property, { numRuns: 1_000 });
});

test("a revocation succeeds against a thief who is always faster, and then allows renewals", async () => {
  const tier = new Tier();
  let stolen = 999;
  await tier.renew("m", String(stolen));
  tier.beforeCall = async (call) => {
    const isThreat = call.type === "end" && call.revokes && call.key === String(stolen);
    if (isThreat && (await tier.renew(String(stolen), String(stolen - 1)))) stolen -= 1;
  };
  expect(await tier.revoke()).toMatchObject({ ok: true });
  expect(tier.signedIn).toEqual([]);
  tier.signIn("new");
  expect(await tier.renew("new", "newer")).toBe(true);
});

describe.each([
  ["peek", lifetime.ttlMs],
  ["retain", 0],
  ["write", 0],
  ["write", 60_000],
])("a renewal that stalls before its %s for %d ms", (type, stallMs) => {
  test.each([false, true])("does not miss a revocation: saved before %s", async (savesFirst) => {
    const tier = new Tier();
    tier.beforeCall = async (call) => {
      if (call.type !== type || (call.type === "write" && call.session === empty)) return;
      tier.beforeCall = () => undefined;
      tier.nowMs += stallMs;
      await tier.revoke();
    };
    expect(await tier.renew("m", "n", savesFirst)).toBe(false);
    expect(tier.signedIn).toEqual([]);
  });
});
