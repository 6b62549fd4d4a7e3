import { execFileSync } from "node:child_process";
import { promisify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { SessionCacheManager } from "../../../../../clients/typescript/index.ts";
import { Ancestry } from "../../../../../clients/typescript/session-stores/ancestry.ts";
import {
  CallbackStore,
  type Done,
  type SpillwayStoreOptions,
} from "../../../../../clients/typescript/session-stores/callback-store.ts";
import { SpillwayStore } from "../../../../../clients/typescript/session-stores/express-session.ts";
import type { SessionData } from "../../../../../clients/typescript/session-stores/session-data.ts";
import { repository } from "../../../../support/running-folder.ts";
import { shmTable } from "../../../../support/shm-folder.ts";

interface TestData extends SessionData {
  readonly user: unknown;
}

/** In a process of its own, since an error that nobody catches ends one. */
const program = `
import { SessionCacheManager } from "spillway";
import { SpillwayStore } from "spillway/fastify-session";
const sessions = new SessionCacheManager({ table: process.argv[1], create: true });
const store = new SpillwayStore({ sessions });
const said = [];
process.on("uncaughtException", ({ message }) => said.push(message));
process.on("exit", () => console.log(said.join()));
const call = (name) => () => {
  said.push(name);
  throw new Error("of " + name);
};
store.get("ann", call("get"));
store.get("", call("a refused get"));
store.destroy("ann");
`;

test("a callback is optional, and is called only once even if it throws", () => {
  const args = ["--input-type=module", "--eval", program, shmTable()];
  const output = execFileSync(process.execPath, args, { cwd: repository, encoding: "utf8" });
  expect(output.trim().split(",").sort()).toEqual([
    "a refused get",
    "get",
    "of a refused get",
    "of get",
  ]);
});

/** A store on a table of its own, its calls as promises. */
function opened(options: Partial<SpillwayStoreOptions<TestData>> = {}) {
  const sessions = new SessionCacheManager({ table: shmTable(), create: true });
  onTestFinished(() => sessions.close());
  const store = new CallbackStore<TestData>({ sessions, ...options });
  return {
    sessions,
    get: promisify((id: string, done: (error: unknown, data?: TestData | null) => void) =>
      store.get(id, done),
    ),
    set: promisify((id: string, data: TestData, done: Done) => store.set(id, data, done)),
    destroy: promisify((id: string, done: Done) => store.destroy(id, done)),
  };
}
const session = (user: unknown): TestData => ({ cookie: { originalMaxAge: null }, user });

test.each([undefined, {}, { client: {}, prefix: "shop:" }])(
  "the store options %j are refused because `sessions` is missing",
  (options) => {
    expect(() => new CallbackStore(options as unknown as SpillwayStoreOptions<TestData>)).toThrow(
      "`sessions` is missing",
    );
  },
);

test("a save runs before the destroy that follows it, even if it is not awaited", async () => {
  const { sessions, set, destroy } = opened();
  await sessions.ready;
  await Promise.all([set("one", session("ann")), destroy("one")]);
  expect(await sessions.get("one")).toBeUndefined();
});

test("a loaded cookie's expiry is the session's remaining TTL, not the value that was saved", async () => {
  const { sessions, get, set } = opened();
  const cookie = { originalMaxAge: 60_000, expires: new Date(Date.now() + 60_000) };
  await set("one", { cookie, user: "ann" });
  const beforeMs = Date.now();
  await sessions.touch("one", { ttlMs: 20_000 });
  const touchedAtMs = Number((await get("one"))?.cookie.expires) - 20_000;
  expect(touchedAtMs).toBeGreaterThan(beforeMs - 1_000);
  expect(touchedAtMs).toBeLessThan(Date.now() + 1_000);
});

test("a new Express session gets its full TTL, even if its request began long ago", async () => {
  const { sessions } = opened();
  const store = new SpillwayStore({ sessions });
  const cookie = { originalMaxAge: 60_000, expires: new Date(Date.now() - 60_000) };
  await promisify((done: Done) => store.set("one", { cookie }, done))();
  expect(((await sessions.getEntry("one"))?.ttlMs ?? 0) / 1_000).toBeCloseTo(66, -1);
});

test("a tag that is not a string is refused, or all numbers would be one user", async () => {
  const { sessions, set } = opened({ tagsOf: ({ user }) => [user as string] });
  await expect(set("one", session(7))).rejects.toThrow("a tag is a number");
  await set("one", session("7"));
  await expect(sessions.revoke({ tag: 7 as unknown as string })).rejects.toThrow("is a number");
});

test.for([
  { other: null, after: null },
  { other: "eve", after: "eve" },
  { other: "ann", after: "ann late" },
])("a late save of ann's session over one of $other leaves $after", async ({ other, after }) => {
  const tagsOf = ({ user }: TestData) => (typeof user === "string" ? [user.slice(0, 3)] : []);
  const { sessions, get, set } = opened({ tagsOf });
  await set("one", session("ann first"));
  const slow = await get("one");
  const fast = await get("one");
  await set("one", Object.assign(fast as TestData, { user: other }));
  if (other !== "ann") await sessions.revoke({ tag: "ann" });
  await set("one", Object.assign(slow as TestData, { user: "ann late" }));
  expect((await get("one"))?.user).toBe(after);
});

test("a touch that the local table completes calls back before Node flushes the response", async () => {
  const { sessions, set } = opened();
  const store = new CallbackStore<TestData>({ sessions });
  const data = session("ann");
  await set("a", data);
  const order: string[] = [];
  await new Promise<void>((resolve) => {
    store.touch("a", data, () => order.push("touched"));
    process.nextTick(() => {
      order.push("flushed");
      resolve();
    });
  });
  expect(order).toEqual(["touched", "flushed"]);
});

test("a save with an ancestry looks for tags only once in the value that it replaces", async () => {
  const tagsOf = vi.fn(({ user }: TestData) => [String(user)]);
  const { get, set } = opened({ tagsOf });
  await set("id", session("ann"));
  const changed = { ...(await get("id")), ...session("bob") };
  Ancestry.of(changed);
  tagsOf.mockClear();
  await set("id", changed);
  expect(tagsOf.mock.calls.filter(([{ user }]) => user === "ann")).toHaveLength(1);
});
