/**
 * Tests the rule of `session-stores/ancestry.ts` with generated interleavings of real requests.
 * A thief sends requests with a stolen cookie, and his victim revokes her tag. Only one party runs
 * at a time, and the order is chosen before each call that the store makes.
 */
import { randomUUID } from "node:crypto";
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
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
  ["dropUser", "save", "reload", "renew", "setUser"],
  ["carry"],
];
const routeOf = (parts: typeof idioms) =>
  fc.array(fc.constantFrom(...parts), { minLength: 1, maxLength: 3 }).map((it) => it.flat());
const anyRoute = routeOf([...idioms, ...actions.map((action) => [action])]);

/** An application's options, and how its users sign out everywhere. */
export interface RaceSetting extends TestAppOptions {
  readonly revoke: (tag: string) => Promise<unknown>;
  /** Whether a revocation bars its tag at ids that have lost it, as in a shared tier. */
  readonly hasBars?: boolean;
}

/** Runs a route that ignores errors, as many do. @returns their codes. */
async function perform(session: TestSession, route: readonly Action[]): Promise<unknown[]> {
  const codes: unknown[] = [];
  const { user } = session.data;
  const steps: Record<Action, () => unknown> = {
    renew: () => session.renew(),
    carry: () => session.renewWithUser(),
    setUser: () => (session.data.user = user),
    dropUser: () => delete session.data.user,
    note: () => (session.data.note = `${session.data.note ?? ""}.`),
    save: () => session.save(),
    reload: () => session.reload(),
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

async function startShop(start: StartApp, { revoke, sessions, ...options }: RaceSetting) {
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
export function testRevocationRaces(
  start: StartApp,
  setUp: () => RaceSetting,
  numRuns: number,
): void {
  test("no descendant of a revoked session has its tag, and a later sign-in works", async () => {
    const { url, interleaving, revoke, sessions } = await startShop(start, setUp());
    const tabs = fc.array(fc.array(anyRoute, { minLength: 1, maxLength: 2 }), {
      minLength: 1,
      maxLength: 2,
    });
    const order = fc.array(fc.nat(1), { maxLength: 40 });
    const property = fc.property(tabs, order, fc.nat(16), async (tabs, order, revokeAt) => {
      const user = randomUUID();
      const thief = new Browser();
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

  /** Signs a user in, and requests a route. @returns whether the browser is still signed in. */
  async function survives(
    { revoke: _revoke, ...options }: RaceSetting,
    route: (session: TestSession, user: string, signOut: () => Promise<unknown>) => Promise<void>,
  ): Promise<boolean> {
    const user = randomUUID();
    const browser = new Browser();
    const url: string = await start(options, {
      "/me": ({ data }) => data.user,
      "/sign-in": ({ data }) => void (data.user = user),
      "/sign-out": ({ data }) => void delete data.user,
      "/route": async (session) => {
        await route(session, user, () => browser.get(`${url}/sign-out`));
        session.data.user = user;
        await session.save().catch(() => delete session.data.user);
      },
    });
    await browser.get(`${url}/sign-in`);
    await browser.get(`${url}/route`);
    return (await browser.get(`${url}/me`)) === user;
  }

  test("a session also descends from the one that its request read before a reload", async () => {
    const setting = setUp();
    const isSignedIn = await survives(setting, async (session, user, signOut) => {
      await signOut();
      await setting.revoke(user);
      await session.reload();
      await session.renew();
    });
    expect(isSignedIn).toBe(false);
  });

  test.each(["id", "handle"])(
    "a revocation by %s stops a renewal that is in flight",
    async (by) => {
      const setting = setUp();
      const { sessions } = setting;
      const isSignedIn = await survives(setting, async (session) => {
        const { id } = session;
        await session.renew();
        await sessions.revoke(by === "id" ? { id } : { handle: sessions.handleOf(id) });
      });
      expect(isSignedIn).toBe(false);
    },
  );

  test("a session that has had twenty tags is renewed with its current ones", async () => {
    const tagsOf: RaceSetting["tagsOf"] = ({ user, note }) => [user ?? [], note ?? []].flat();
    const isSignedIn = await survives({ ...setUp(), tagsOf }, async (session) => {
      for (let team = 0; team < 20; team += 1) {
        session.data.note = `team ${team}`;
        await session.save();
        // With this reload, the saves are like those of twenty requests.
        await session.reload();
      }
      await session.renew();
      session.data.note = "team 19";
    });
    expect(isSignedIn).toBe(true);
  });

  test("no renewal is refused because of an earlier revocation, or that of another tag", async () => {
    const { url, interleaving, revoke } = await startShop(start, setUp());
    const user = randomUUID();
    const browser = new Browser();
    await browser.get(`${url}/sign-in?${user}`);
    await revoke(user);
    await browser.get(`${url}/sign-in?${user}`);
    for (const route of [...idioms, idioms.flat()]) {
      const renew = async () => expect(await browser.get(`${url}/run?${route.join()}`)).toEqual([]);
      await interleaving.run([renew], [], () => revoke("another user"));
      expect(await browser.get(`${url}/me`)).toBe(user);
    }
  });

  testLateRequests(start, setUp);
  testSignIns(start, setUp);
  testRacingSignIns(start, setUp);
}

/** One browser, whose user is signed in. A route may send further requests. */
async function signedIn(start: StartApp, { revoke, ...options }: RaceSetting) {
  const user = randomUUID();
  const browser = new Browser();
  const routes: ((session: TestSession) => unknown)[] = [];
  const url = await start(options, { "/": (session) => routes.pop()?.(session) });
  /** Sends a request that runs this route. */
  const request = (route: (session: TestSession) => unknown): Promise<unknown> => {
    routes.push(route);
    return browser.get(url);
  };
  const signOut = () => request(({ data }) => void delete data.user);
  await request(({ data }) => void (data.user = user));
  return {
    user,
    request,
    signOut,
    me: () => request(({ data }) => data.user),
    revoke: () => revoke(user),
  };
}

function testLateRequests(start: StartApp, setUp: () => RaceSetting): void {
  const lateRoutes: readonly (readonly Action[])[] = [
    ["note"],
    ["note", "save", "note"],
    ...idioms,
  ];

  test("no slow request takes its user back to an id that has signed out", async () => {
    for (const route of lateRoutes) {
      const { request, signOut, revoke, me } = await signedIn(start, setUp());
      const slow = request(async (session) => {
        await signOut();
        await revoke();
        await perform(session, route);
      });
      await slow.catch(() => undefined);
      expect(await me(), route.join()).toBe(null);
    }
  });

  test.each([
    ["seen in a reload", ["signIn", "reload", "signOut", "revoke", "reload"]],
    ["saved before a reload", ["setUser", "save", "signOut", "revoke", "reload"]],
    ["saved and dropped", ["setUser", "save", "dropUser", "save", "revoke"]],
  ] as const)("a request cannot bring back a revoked user whom it has %s", async (_how, route) => {
    const { user, request, signOut, revoke, me } = await signedIn(start, setUp());
    await signOut();
    let codes: unknown;
    const slow = request(async (session) => {
      const steps = {
        signIn: () => request(({ data }) => void (data.user = user)),
        setUser: () => (session.data.user = user),
        dropUser: () => delete session.data.user,
        save: () => session.save(),
        reload: () => session.reload(),
        signOut,
        revoke,
      };
      for (const step of route) await steps[step]();
      session.data.user = user;
      codes = await perform(session, ["save"]);
    });
    await slow.catch(() => undefined);
    expect([codes, await me()]).toEqual([["ENOENT"], null]);
  });

  test("a request that reloads very often still knows the user that it read first", async () => {
    const { user, request, signOut, revoke, me } = await signedIn(start, setUp());
    const slow = request(async (session) => {
      await signOut();
      await revoke();
      for (let count = 0; count < 20; count += 1) await session.reload();
      session.data.user = user;
      await session.save();
    });
    await slow.catch(() => undefined);
    expect(await me()).toBe(null);
  });

  test("a user who changes her password stays signed in at that browser", async () => {
    const { user, request, revoke, me } = await signedIn(start, setUp());
    await request(async (session) => {
      await revoke();
      await session.startFresh();
      session.data.user = user;
    });
    expect(await me()).toBe(user);
  });
}

/** These applications sign in by setting the user, without `regenerate`. */
function testSignIns(start: StartApp, setUp: () => RaceSetting): void {
  test.each([undefined, "bob"])(
    "a revoked user signs in at a session whose user is now %s, and can be revoked again",
    async (other) => {
      const { user, request, revoke, me } = await signedIn(start, setUp());
      await request(({ data }) => void Object.assign(data, { user: other }));
      await revoke();
      await request(({ data }) => void (data.user = user));
      await request(({ data }) => void (data.note = "saved"));
      expect(await request(({ data }) => [data.user, data.note])).toEqual([user, "saved"]);
      await request((session) => session.renewWithUser());
      expect(await me()).toBe(user);
      await revoke();
      expect(await me()).toBe(null);
    },
  );

  test.each(["tag", "id"])(
    "a sign-in at a session that was revoked meanwhile by %s is an error",
    async (by) => {
      const setting = setUp();
      const { request, revoke, me } = await signedIn(start, setting);
      let code: unknown;
      const signIn = request(async (session) => {
        await (by === "id" ? setting.sessions.revoke({ id: session.id }) : revoke());
        session.data.user = "bob";
        [code] = await perform(session, ["save"]);
      });
      await signIn.catch(() => undefined);
      expect([code, await me()]).toEqual(["SESSION_CONFLICT", null]);
    },
  );
}

/** The store repeats these sign-ins with a version that their request has not read. */
function testRacingSignIns(start: StartApp, setUp: () => RaceSetting): void {
  test.each([false, true])(
    "a sign-in that loses races fails only at a bar, and the next one works: revoked %s",
    async (isRevoked) => {
      const setting = setUp();
      const { sessions } = setting;
      const { user, request, signOut, revoke, me } = await signedIn(start, setting);
      await signOut();
      if (isRevoked) await revoke();
      const compareAndSet = sessions.compareAndSet.bind(sessions);
      const spy = vi.spyOn(sessions, "compareAndSet");
      onTestFinished(() => spy.mockRestore());
      for (let conflict = 0; conflict < 6; conflict += 1) {
        spy.mockImplementationOnce(async (id, ...rest) => {
          await sessions.update(id, (value) => value);
          return compareAndSet(id, ...rest);
        });
      }
      const codes = await request((session) => trySignIn(session, user));
      spy.mockRestore();
      const fails = setting.compareAndSet === true || (isRevoked && setting.hasBars === true);
      expect([codes, await me()]).toEqual(fails ? [["SESSION_CONFLICT"], null] : [[], user]);
      await request(({ data }) => void (data.user = user));
      expect(await me()).toBe(user);
    },
  );

  test("a new user signs in although another request has saved the session", async () => {
    const setting = setUp();
    const { request, me } = await signedIn(start, setting);
    const codes = await request(async (session) => {
      await request(({ data }) => void (data.note = "other"));
      return trySignIn(session, "bob");
    });
    const fails = setting.compareAndSet === true;
    expect([codes, (await me()) === "bob"]).toEqual([fails ? ["SESSION_CONFLICT"] : [], !fails]);
  });
}

/** Only a shared tier keeps these promises. A table forgets that a session has had a tag. */
export function testBarredSignIns(start: StartApp, setUp: () => RaceSetting): void {
  test.for([
    ["at once", []],
    ["after another save", ["note", "save"]],
  ] as const)(
    "a request from before a revocation cannot switch back to its user %s",
    async ([, route]) => {
      const { user, request, revoke, me } = await signedIn(start, setUp());
      await request(({ data }) => void Object.assign(data, { user: "bob", note: user }));
      const codes = await request(async (session) => {
        await revoke();
        expect(await perform(session, route)).toEqual([]);
        return trySignIn(session, user);
      });
      expect([codes, await me()]).toEqual([["SESSION_CONFLICT"], "bob"]);
      await request(({ data }) => void (data.user = user));
      expect(await me()).toBe(user);
    },
  );
}

/** Saves a user, and leaves nothing to be saved if that fails. @returns the codes of the errors. */
async function trySignIn(session: TestSession, user: string): Promise<unknown[]> {
  session.data.user = user;
  const codes = await perform(session, ["save"]);
  if (codes.length > 0) await session.reload();
  return codes;
}
