import { create, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { expect, test, vi } from "vitest";
import {
  Reason,
  type ToFront,
  ToFrontSchema,
  ToRelaySchema,
} from "../../../../../proto/gen/spillway/sessions/v1/sessions_pb.ts";
import { Relay, type RelayComponents } from "../../../../../sidecar/sessions/sharing/relay.ts";
import type { Entry } from "../../../../../sidecar/ring/engine/index.ts";
import { changeAfterRead, type Decide } from "../../../../../sidecar/store/change-record.ts";
import { FakeTime } from "../../../../support/fake-time.ts";

type Kind = MessageInitShape<typeof ToRelaySchema>["kind"];

/** A relay that a pod is connected with. Nothing but `store` is reached. */
function rig(store: object) {
  const refuse = vi.fn<(link: number, reason: string) => void>();
  const time = new FakeTime();
  const said: ToFront["kind"][] = [];
  const send = (_: number, bytes: Uint8Array) => {
    said.push(fromBinary(ToFrontSchema, bytes).kind);
  };
  const wallClock = { nowEpochMs: () => 0 };
  const components = {
    links: { refuse, send },
    store,
    wallClock,
    ...{ clock: time, timers: time },
  } as unknown as RelayComponents;
  const life = { ttlMs: 1_000, maxAgeMs: 1_000 };
  const relay = new Relay({ life, number: 0, entrySizeBytes: 1_048_576 }, components);
  const links = ["web-0", "web-0", "web-1"].map((pod, index) => relay.accept(7 + index, pod));
  const say = (kind: Kind, over = 0): void => {
    const bytes = toBinary(ToRelaySchema, create(ToRelaySchema, { call: 1n, kind }));
    links[over]?.onMessage(7 + over, bytes);
  };
  return { relay, refuse, said, time, say };
}

const session = { key: new Uint8Array(24), value: new Uint8Array(1) };
const stamp = { low: 1, high: 1 };
/** Of a session that lives. */
const times = { began: stamp, stamp, endsAtMs: 3_600_000, hardEndsAtMs: 3_600_000 };

test.each<[what: string, kind: Kind]>([
  ["a key that is too short", { case: "write", value: { ...session, key: new Uint8Array(7) } }],
  ["a key of 256 bytes", { case: "write", value: { ...session, key: new Uint8Array(256) } }],
  ["5 tags", { case: "write", value: { ...session, tags: new Uint8Array(40) } }],
  ["1 MiB and more", { case: "write", value: { ...session, value: new Uint8Array(1_048_577) } }],
  ["half a version", { case: "write", value: { ...session, expected: new Uint8Array(4) } }],
  ["a time that is no number", { case: "write", value: { ...session, ttlMs: NaN } }],
  ["an age below 0", { case: "write", value: { ...session, maxAgeMs: -1e15 } }],
  ["a use for less than no time", { case: "touch", value: { key: session.key, ttlMs: -1e15 } }],
  ["no tag, which all sessions would bear", { case: "endTagged", value: new Uint8Array(0) }],
])("a pod that sends %s is refused before an owner is asked", (_, kind) => {
  const asked = vi.fn<() => () => boolean>();
  const { refuse, say } = rig({ watch: asked, tagged: asked });
  say(kind);
  expect(refuse).toHaveBeenCalledExactlyOnceWith(7, expect.stringMatching(/request.*relay/));
  expect(asked).not.toHaveBeenCalled();
});

test("a pod that asks again and again what changed is told once a second, over all its links", async () => {
  const changesSince = vi.fn(() => ({ reachMs: 0, changes: [] }));
  const { time, say } = rig({ ageMs: 0, changesSince });
  const follow = { case: "follow", value: { reachMs: 1_000 } } as const;
  for (let ms = 0; ms < 3_500; ms += 10) {
    say(follow, ms % 2);
    await time.elapse(10);
  }
  expect(changesSince).toHaveBeenCalledTimes(4);
  say(follow, 2);
  await time.elapse(1);
  expect(changesSince, "another pod does not wait for it").toHaveBeenCalledTimes(5);
});

test("a pod that comes while the relay ends is sent to another", async () => {
  const changesSince = vi.fn(() => ({ reachMs: 0, changes: [] }));
  const { relay, said, time, say } = rig({ ageMs: 0, changesSince });
  void relay.leave();
  say({ case: "follow", value: { reachMs: 1_000 } });
  await time.elapse(1);
  expect(said).toContainEqual(expect.objectContaining({ case: "leaving" }));
});

test("a pod has few large sessions read at once, over however many links it asks", async () => {
  const read = vi.fn(() => new Promise<never>(() => undefined));
  const { said, say, time } = rig({ watch: () => () => true, read });
  for (let asked = 0; asked < 5_000; asked += 1) {
    say({ case: "read", value: session.key }, asked % 2);
  }
  expect(read).toHaveBeenCalledTimes(1);
  await time.elapse(1);
  expect(said, "the others wait").toEqual([]);
  // Another pod has its own.
  say({ case: "read", value: session.key }, 2);
  expect(read).toHaveBeenCalledTimes(2);
});

/** Each of 20 pods makes the same call so many times. */
function crowd(relay: Relay, kind: Kind, times: number): void {
  const bytes = toBinary(ToRelaySchema, create(ToRelaySchema, { kind }));
  for (let pod = 0; pod < 20; pod += 1) {
    const link = relay.accept(100 + pod, `crowd-${String(pod)}`);
    for (let asked = 0; asked < times; asked += 1) link.onMessage(100 + pod, bytes);
  }
}

test.each<[what: string, most: number, kind: Kind]>([
  ["reads", 2, { case: "read", value: session.key }],
  ["lists", 8, { case: "list", value: { tag: new Uint8Array(8), limit: 1_000 } }],
  ["ends of a tag", 8, { case: "endTagged", value: new Uint8Array(8) }],
])("of the %s of many pods, the owners get %i at once", (_, most, kind) => {
  const asked = vi.fn(() => new Promise<never>(() => undefined));
  const { relay } = rig({ watch: () => () => true, read: asked, tagged: asked });
  crowd(relay, kind, 10);
  expect(asked).toHaveBeenCalledTimes(most);
});

test("calls for sessions whose owners are away hold up no others", () => {
  const read = vi.fn<(key: string) => Promise<never>>(() => new Promise(() => undefined));
  const isAway = (key: string): boolean => key.startsWith("\0");
  const { relay, say } = rig({ watch: () => () => true, read, isAway });
  crowd(relay, { case: "read", value: session.key }, 10);
  say({ case: "read", value: new Uint8Array(24).fill(97) });
  expect(read).toHaveBeenLastCalledWith("a".repeat(24));
});

test("the large calls that wait are limited for all pods together", () => {
  const change = () => new Promise<never>(() => undefined);
  const { relay, said } = rig({ watch: () => () => true, change });
  const large = { case: "write", value: { ...session, value: new Uint8Array(1_048_576) } } as const;
  crowd(relay, large, 15);
  expect(20 * 15 - said.length).toBe(63);
});

test("calls that wait count with the fields that nobody reads", () => {
  const { relay, said } = rig({ tagged: () => new Promise<never>(() => undefined) });
  const link = relay.accept(1, "web-2");
  // Field 15, of 1 MiB.
  const padding = Buffer.concat([Buffer.from([122, 128, 128, 64]), Buffer.alloc(1_048_576)]);
  for (let asked = 0; asked < 20; asked += 1) {
    const kind = { case: "endTagged", value: new Uint8Array(8).fill(asked) } as const;
    const call = toBinary(ToRelaySchema, create(ToRelaySchema, { kind }));
    link.onMessage(1, Buffer.concat([call, padding]));
  }
  expect(said.filter((it) => it.case === "refused")).toHaveLength(5);
});

test("a list reads large sessions one at a time", async () => {
  const entries = Array.from({ length: 100 }, (_, key) => [String(key), times]);
  const read = vi.fn(() => new Promise<never>(() => undefined));
  const { say } = rig({ tagged: () => Promise.resolve({ entries }), read });
  say({ case: "list", value: { tag: new Uint8Array(8), limit: 100, withValues: true } });
  await vi.waitFor(() => {
    expect(read).toHaveBeenCalledOnce();
  });
});

test("one whose users wait for lists reads and writes meanwhile", async () => {
  const never = () => new Promise<never>(() => undefined);
  const read = vi.fn(never);
  const { say } = rig({ watch: () => () => true, read, tagged: never });
  for (let asked = 0; asked < 100; asked += 1) {
    say({ case: "list", value: { tag: new Uint8Array(8), limit: 1_000 } });
  }
  say({ case: "read", value: session.key });
  await vi.waitFor(() => {
    expect(read).toHaveBeenCalledOnce();
  });
});

test("in a full store a session can be saved again, but not with a much larger value", async () => {
  const write = vi.fn(() => Promise.resolve({ isNewest: true }));
  const read = () => Promise.resolve({ record: { ...times, value: new Uint8Array(1) } });
  const change = (key: string, decide: Decide<unknown>) =>
    changeAfterRead({ read, write }, key, decide);
  const { said, say } = rig({
    isFullFor: (_key: string, moreBytes: number) => moreBytes > 4_096,
    watch: () => () => true,
    change,
  });
  say({ case: "write", value: { ...session, value: new Uint8Array(4_097) } });
  say({ case: "write", value: { ...session, value: new Uint8Array(5_000) } });
  await vi.waitFor(() => {
    expect(said).toHaveLength(2);
  });
  expect(said).toContainEqual(expect.objectContaining({ case: "session" }));
  expect(said).toMatchObject([{}, { value: { reason: Reason.FULL } }]);
});

test("what two pods make of a session at the same moment are two versions", async () => {
  const write = vi.fn<(entry: Entry) => Promise<{ isNewest: boolean }>>(() =>
    Promise.resolve({ isNewest: true }),
  );
  const read = () => Promise.resolve({ record: { ...times, value: new Uint8Array(1) } });
  const change = (key: string, decide: Decide<unknown>) =>
    changeAfterRead({ read, write }, key, decide);
  const { say } = rig({ isFullFor: () => false, watch: () => () => true, change });
  say({ case: "write", value: session });
  say({ case: "write", value: { ...session, value: new Uint8Array(2) } }, 2);
  await vi.waitFor(() => {
    expect(write).toHaveBeenCalledTimes(2);
  });
  const [one, other] = write.mock.calls.map(([[, record]]) => record.stamp);
  expect(one).not.toEqual(other);
});

test("no unknown session is ended where there is no room for the mark", async () => {
  const write = vi.fn(() => Promise.resolve({ isNewest: true }));
  const read = () => Promise.resolve({ record: undefined });
  const change = (key: string, decide: Decide<unknown>) =>
    changeAfterRead({ read, write }, key, decide);
  const { said, say } = rig({ isFullFor: () => true, watch: () => () => true, change });
  say({ case: "end", value: { key: session.key } });
  await vi.waitFor(() => {
    expect(said).toMatchObject([{ case: "refused", value: { reason: Reason.FULL } }]);
  });
  expect(write).not.toHaveBeenCalled();
});

const dear: readonly [what: string, atOnce: number, kind: Kind][] = [
  ["signs out everywhere", 4, { case: "endTagged", value: new Uint8Array(8) }],
  ["lists sessions", 1, { case: "list", value: { tag: new Uint8Array(8), limit: 1_000 } }],
];

test.each(dear)("who %s many times at once has %i of it run at a time", async (_, atOnce, kind) => {
  let running = 0;
  let most = 0;
  const tagged = async () => {
    running += 1;
    most = Math.max(most, running);
    await Promise.resolve();
    running -= 1;
    return { entries: [], next: undefined };
  };
  const { said, say } = rig({ tagged });
  for (let asked = 0; asked < 100; asked += 1) say(kind);
  await vi.waitFor(() => {
    expect(said).toHaveLength(100);
  });
  expect(most).toBe(atOnce);
  expect(said.filter((it) => it.case === "refused")).toEqual([]);
});

test.each(dear)("who %s waits for no other pod", async (_, atOnce, kind) => {
  const tagged = vi.fn(() => new Promise<never>(() => undefined));
  const { say } = rig({ tagged });
  for (let asked = 0; asked < 100; asked += 1) say(kind);
  say(kind, 2);
  await vi.waitFor(() => {
    expect(tagged).toHaveBeenCalledTimes(atOnce + 1);
  });
});

test("signing out everywhere leaves their turns to those who sign in", async () => {
  const entries = Array.from({ length: 1_000 }, (_, key) => [String(key), times]);
  let running = 0;
  let most = 0;
  const write = async () => {
    running += 1;
    most = Math.max(most, running);
    await Promise.resolve();
    running -= 1;
    return { isNewest: true };
  };
  const { said, say } = rig({ tagged: () => Promise.resolve({ entries }), write });
  say({ case: "endTagged", value: new Uint8Array(8) });
  await vi.waitFor(() => {
    expect(said.some((it) => it.case === "ended")).toBe(true);
  });
  expect(most).toBe(16);
});

test("signing out everywhere ends each session once, though the user signs in all the time", async () => {
  const record = { ...times, value: new Uint8Array(1) };
  // There is always one more, in the order in which they are looked through.
  const tagged = (_: string, after = "0") => {
    const key = String(Number(after) + 1);
    return Promise.resolve({ entries: [[key, record]], next: key === "50" ? undefined : key });
  };
  const ended: string[] = [];
  const write = ([key]: Entry) => {
    ended.push(key);
    return Promise.resolve({ isNewest: true });
  };
  const { said, say } = rig({ tagged, write });
  say({ case: "endTagged", value: new Uint8Array(8) });
  await vi.waitFor(() => {
    expect(said).toContainEqual({ case: "ended", value: 50n });
  });
  expect(new Set(ended).size).toBe(50);
  expect(ended).toHaveLength(50);
});
