/**
 * Tests the rule of `session-stores/ancestry.ts` with generated interleavings of real requests.
 * A thief sends requests with a stolen cookie, and his victim revokes her tag. Only one party runs
 * at a time, and the order is chosen before each call that the store makes.
 */
import { randomUUID } from "node:crypto";
import fc from "fast-check";
import { expect, test } from "vitest";
import type { SessionCacheManager } from "../../clients/typescript/index.ts";
import { Interleaving } from "./interleaving.ts";
import { Browser, type StartApp, type TestAppOptions, type TestSession } from "./session-apps.ts";

const actions = ["renew", "carry", "setUser", "dropUser", "note", "save", "reload"] as const;
type Action = (typeof actions)[number];

/** Random routes would seldom keep the user, so most of them are built from these parts. */
const idioms: readonly (readonly Action[])[] = [
  ["renew", "setUser"],
  ["renew", "setUser", "save"],
  ["renew", "note", "save", "setUser"],
  ["renew", "save", "reload", "setUser"],
  ["renew", "renew", "setUser"],
  ["dropUser", "save", "renew", "setUser"],
  ["dropUser", "save", "setUser"],
  ["carry"],
];
const routeOf = (parts: typeof idioms) =>
  fc.array(fc.constantFrom(...parts), { minLength: 1, maxLength: 3 }).map((it) => it.flat());
const anyRoute = routeOf([...idioms, ...actions.map((action) => [action])]);

interface Setting extends TestAppOptions {
  readonly revoke: (tag: string) => Promise<unknown>;
}

/** Runs a route that ignores errors, as many do. @returns their codes. */
async function perform(session: TestSession, route: readonly Action[]): Promise<unknown[]> {
  const codes: unknown[] = [];
  let { user } = session.data;
  let isRenewed = false;
  const steps: Record<Action, () => unknown> = {
    renew: () => session.renew().then(() => (isRenewed = true)),
    carry: () => session.renewWithUser().then(() => (isRenewed = true)),
    setUser: () => (session.data.user = user),
    dropUser: () => delete session.data.user,
    note: () => (session.data.note = `${session.data.note ?? ""}.`),
    save: () => session.save(),
    reload: () => session.reload().then(() => (user = isRenewed ? user : session.data.user)),
  };
  for (const action of route) {
    try {
      await steps[action]();
    } catch (error) {
      codes.push((error as { code?: unknown }).code);
    }
  }
  return codes;
}

async function startShop(start: StartApp, { revoke, sessions, ...options }: Setting) {
  const interleaving = new Interleaving();
  const calls = ["getEntry", "set", "compareAndSet", "replace", "delete"];
  const gated = new Proxy(sessions, {
    get:
      (target: SessionCacheManager, name: string) =>
      async (...given: unknown[]) => {
        if (calls.includes(name)) await interleaving.pause();
        return Reflect.apply(Reflect.get(target, name), target, given);
      },
  });
  const url = await start(
    { ...options, sessions: gated },
    {
      "/me": ({ data }) => data.user,
      "/run": (session) => perform(session, session.query.split(",") as Action[]),
      "/sign-in": async (session) => {
        await session.renew();
        session.data.user = session.query;
      },
    },
  );
  return { url, interleaving, revoke, sessions };
}

/** Defines the tests of the rule for one framework and one kind of tier. */
export function testRevocationRaces(start: StartApp, setUp: () => Setting, numRuns: number): void {
  test("no descendant of a revoked session has its tag, and a later sign-in works", async () => {
    const { url, interleaving, revoke, sessions } = await startShop(start, setUp());
    const tabs = fc.array(fc.array(anyRoute, { minLength: 1, maxLength: 2 }), {
      minLength: 1,
      maxLength: 2,
    });
    const order = fc.array(fc.nat(1), { maxLength: 40 });
    const property = fc.asyncProperty(tabs, order, fc.nat(16), async (tabs, order, revokeAt) => {
      const [user, thief] = [randomUUID(), new Browser()];
      await thief.get(`${url}/sign-in?${user}`);
      const cookies = [thief.copy()];
      const parties = tabs.map((routes) => async () => {
        for (const route of routes) {
          await thief.get(`${url}/run?${route.join()}`).catch(() => undefined);
          cookies.push(thief.copy());
        }
      });
      const stepCount = await interleaving.run(parties, order, async (step) => {
        if (step === revokeAt) await revoke(user);
        if (step >= revokeAt) expect(await sessions.list({ tag: user })).toEqual([]);
      });
      if (stepCount <= revokeAt) await revoke(user);
      for (const cookie of cookies) expect(await cookie.get(`${url}/me`)).toBe(null);
      await thief.get(`${url}/sign-in?${user}`);
      expect(await thief.get(`${url}/me`)).toBe(user);
    });
    await fc.assert(property, { numRuns });
  });

  test("no renewal is refused because of an earlier revocation, or that of another tag", async () => {
    const { url, interleaving, revoke } = await startShop(start, setUp());
    const [user, browser] = [randomUUID(), new Browser()];
    await browser.get(`${url}/sign-in?${user}`);
    await revoke(user);
    await browser.get(`${url}/sign-in?${user}`);
    for (const route of [...idioms, idioms.flat()]) {
      const renew = async () => expect(await browser.get(`${url}/run?${route.join()}`)).toEqual([]);
      await interleaving.run([renew], [], () => revoke("another user"));
      expect(await browser.get(`${url}/me`)).toBe(user);
    }
  });
}
