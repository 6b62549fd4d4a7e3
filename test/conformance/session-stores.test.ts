/** One suite checks that the session stores of both frameworks give the same guarantees. */
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { SessionCacheManager } from "../../clients/typescript/index.ts";
import {
  type Done,
  SpillwayStore as ExpressStore,
} from "../../clients/typescript/session-stores/express-session.ts";
import { SpillwayStore as FastifyStore } from "../../clients/typescript/session-stores/fastify-session.ts";
import {
  Browser,
  type Routes,
  startExpress,
  startFastify,
  type TestAppOptions,
  type TestSession,
} from "./session-apps.ts";
import { eventually } from "../support/eventually.ts";
import { testRevocationRaces } from "./revocation-races.ts";
import { shmTable } from "../support/shm-folder.ts";

const minuteMs = 60_000;
const dayMs = 86_400_000;

function opened(table = shmTable(), create = true): SessionCacheManager {
  const sessions = new SessionCacheManager({ table, create, ttlMs: 5 * minuteMs });
  onTestFinished(() => sessions.close());
  return sessions;
}

/** A request that is held in the middle: it has read its session, and answers when it may. */
class Held {
  readonly arrived = Promise.withResolvers<void>();
  readonly mayGoOn = Promise.withResolvers<void>();

  async here(): Promise<void> {
    this.arrived.resolve();
    await this.mayGoOn.promise;
  }
}

const routes: Routes = {
  "/sign-in": async (session) => {
    await session.renew();
    session.data.user = "ann";
    return session.id;
  },
  "/sign-out": (session) => session.destroy(),
  "/me": ({ data }) => ({ user: data.user, note: data.note, color: data.color }),
};

/** Fastify demands an error for the save of a session that has ended. @returns its code. */
function saveLate(session: TestSession): Promise<unknown> {
  return session.save().catch(({ code }: { code?: unknown }) => {
    expect(code).toBe("ENOENT");
    return code;
  });
}

describe.each([
  ["express-session", startExpress],
  ["@fastify/session", startFastify],
])("sessions of %s", (_name, start) => {
  /** An application, a browser that is signed in, and its session's id. */
  async function signedIn(more: Routes = {}, options: Partial<TestAppOptions> = {}) {
    const sessions = options.sessions ?? opened();
    const url = await start({ maxAge: minuteMs, ...options, sessions }, { ...routes, ...more });
    const browser = new Browser();
    const id = String(await browser.get(`${url}/sign-in`));
    const get = (path: string): Promise<unknown> => browser.get(url + path);
    return { sessions, browser, id, get };
  }

  test("are the same in every process of the pod", async () => {
    const table = shmTable();
    const { browser, get } = await signedIn({}, { sessions: opened(table) });
    const other = await start({ sessions: opened(table, false) }, routes);
    expect(await browser.get(`${other}/me`)).toEqual({ user: "ann" });
    await browser.get(`${other}/sign-out`);
    expect(await get("/me")).toEqual({});
  });

  test.each(
    [false, true].flatMap((compareAndSet) => [
      { gone: "destroyed", compareAndSet },
      { gone: "revoked by its user", compareAndSet },
      { gone: "revoked by its id", compareAndSet },
    ]),
  )("are not resurrected by a request in flight: %o", async ({ gone, compareAndSet }) => {
    const writes = new Held();
    const reads = new Held();
    const more: Routes = {
      "/writes": async (session) => {
        await writes.here();
        session.data.note = "late";
        await saveLate(session);
      },
      "/reads": () => reads.here(),
    };
    const { sessions, id, get } = await signedIn(more, { compareAndSet });
    const late = [get("/writes"), get("/reads")];
    await Promise.all([writes.arrived.promise, reads.arrived.promise]);
    if (gone === "destroyed") await get("/sign-out");
    else await sessions.revoke(gone === "revoked by its id" ? { id } : { tag: "ann" });
    writes.mayGoOn.resolve();
    reads.mayGoOn.resolve();
    await Promise.all(late);
    expect(await sessions.get(id)).toBeUndefined();
  });

  test("lose no change when a concurrent request saves without modifying them", async () => {
    const held = new Held();
    const { get } = await signedIn({
      "/reads": async (session) => {
        await held.here();
        await session.save();
      },
      "/note": ({ data }) => void (data.note = "kept"),
    });
    const reading = get("/reads");
    await held.arrived.promise;
    await get("/note");
    held.mayGoOn.resolve();
    await reading;
    expect(await get("/me")).toEqual({ user: "ann", note: "kept" });
  });

  test.each([
    [false, "saved", { user: "ann", color: "red" }],
    [true, "SESSION_CONFLICT", { user: "ann", note: "first" }],
  ])("handle two concurrent changes with compareAndSet %s", async (compareAndSet, said, left) => {
    const held = new Held();
    const slowly: Routes[string] = async (session) => {
      session.data.color = "red";
      await held.here();
      try {
        await session.save();
        return "saved";
      } catch (error) {
        await session.reload();
        return (error as { code?: unknown }).code;
      }
    };
    const note: Routes[string] = ({ data }) => void (data.note = "first");
    const { get } = await signedIn({ "/slowly": slowly, "/note": note }, { compareAndSet });
    const slow = get("/slowly");
    await held.arrived.promise;
    await get("/note");
    held.mayGoOn.resolve();
    expect(await slow).toBe(said);
    expect(await get("/me")).toEqual(left);
  });

  test("can be saved repeatedly by one request, even without awaiting each save", async () => {
    const more: Routes = {
      "/often": async (session) => {
        session.data.note = "1";
        const first = session.save();
        session.data.note = "2";
        await Promise.all([first, session.save()]);
        session.data.note = "3";
      },
    };
    const { get } = await signedIn(more, { compareAndSet: true });
    await get("/often");
    expect(await get("/me")).toEqual({ user: "ann", note: "3" });
  });

  test("can be saved by 150 concurrent requests, and none is refused", async () => {
    const arrived = Promise.withResolvers<void>();
    const mayGoOn = Promise.withResolvers<void>();
    let waiting = 0;
    const { get } = await signedIn({
      "/note": async ({ data }) => {
        waiting += 1;
        if (waiting === 150) arrived.resolve();
        await mayGoOn.promise;
        data.note = "one of many";
        return "done";
      },
    });
    const all = Array.from({ length: 150 }, () => get("/note"));
    await arrived.promise;
    mayGoOn.resolve();
    expect(new Set(await Promise.all(all))).toEqual(new Set(["done"]));
    expect(await get("/me")).toEqual({ user: "ann", note: "one of many" });
  });

  test("expire at the date that the program sets on their cookie", async () => {
    const { sessions, id, get } = await signedIn({
      "/longer": ({ data }) => void (data.cookie.expires = new Date(Date.now() + 30 * minuteMs)),
      "/ended": ({ data }) => void (data.cookie.expires = new Date(0)),
    });
    await get("/longer");
    expect(((await sessions.getEntry(id))?.ttlMs ?? 0) / minuteMs).toBeCloseTo(33, 0);
    await get("/ended");
    await eventually(async () => (await sessions.get(id)) === undefined);
  });

  function fakeDate(): (ms: number) => void {
    vi.useFakeTimers({ toFake: ["Date"] });
    onTestFinished(() => void vi.useRealTimers());
    return (ms) => void vi.setSystemTime(Date.now() + ms);
  }

  test.each([
    [minuteMs, minuteMs],
    [undefined, 5 * minuteMs],
  ])(
    "with a cookie of %s ms last their time after each request, and few touch",
    async (maxAge, ms) => {
      const wait = fakeDate();
      const { sessions, id, get } = await signedIn({}, { maxAge });
      const touch = vi.spyOn(sessions, "touch");
      const set = vi.spyOn(sessions, "replace");
      for (let request = 0; request < 20; request += 1) {
        wait(0.03 * ms);
        expect(await get("/me")).toEqual({ user: "ann" });
        const { ttlMs = 0 } = (await sessions.getEntry(id)) ?? {};
        expect(ttlMs).toBeGreaterThanOrEqual(ms);
        expect(ttlMs).toBeLessThanOrEqual(1.1 * ms);
      }
      expect(touch.mock.calls.length + set.mock.calls.length).toBe(5);
    },
  );

  test.each([
    [30 * dayMs, 20 * dayMs, { user: "ann" }],
    [dayMs, 0.6 * dayMs, {}],
  ])("end after a day only if their cookie of %i ms is not longer", async (maxAge, gapMs, me) => {
    const wait = fakeDate();
    const { sessions, get } = await signedIn({}, { maxAge });
    wait(gapMs);
    expect(await get("/me")).toEqual({ user: "ann" });
    wait(gapMs);
    // A table notices a jump of the clock at its next write.
    await sessions.delete("nobody");
    expect(await get("/me")).toEqual(me);
  });

  test("keep the data that the program copies over when their id is regenerated", async () => {
    const { get } = await signedIn({
      "/again": async (session) => {
        const members = Object.entries(session.data).filter(([name]) => !/^(cookie|__)/.test(name));
        await session.renew();
        Object.assign(session.data, Object.fromEntries(members));
      },
    });
    await get("/again");
    expect(await get("/me")).toEqual({ user: "ann" });
  });

  test.each([false, true])(
    "are not reached by the old cookie or a request in flight after regeneration: compareAndSet %s",
    async (compareAndSet) => {
      const held = new Held();
      const more: Routes = {
        "/note": (session) => void (session.data.note = "planted"),
        "/writes": async (session) => {
          await held.here();
          session.data.note = "late";
          await saveLate(session);
        },
      };
      const url = await start({ sessions: opened(), compareAndSet }, { ...routes, ...more });
      const victim = new Browser();
      await victim.get(`${url}/note`);
      const attacker = victim.copy();
      const late = victim.copy().get(`${url}/writes`);
      await held.arrived.promise;
      await victim.get(`${url}/sign-in`);
      held.mayGoOn.resolve();
      await late;
      expect(await attacker.get(`${url}/me`)).toEqual({});
      expect(await victim.get(`${url}/me`)).toEqual({ user: "ann" });
    },
  );

  test.each(
    [false, true].flatMap((compareAndSet) => [
      { meanwhile: ["/leave", "/revoke"], compareAndSet, user: undefined },
      { meanwhile: ["/revoke"], compareAndSet, user: undefined },
      { meanwhile: ["/note"], compareAndSet, user: "ann" },
    ]),
  )("are regenerated by a slow request only if they still have its user: %o", async (it) => {
    const sessions = opened();
    const held = new Held();
    const more: Routes = {
      "/leave": ({ data }) => void delete data.user,
      "/revoke": () => sessions.revoke({ tag: "ann" }),
      "/note": ({ data }) => void (data.note = "other"),
      "/rotate": async (session) => {
        const { user = "" } = session.data;
        await held.here();
        // The program ignores the error, as many do.
        const code = await session.renew().catch((error: { code?: unknown }) => error.code);
        session.data.user = user;
        session.data.color = "red";
        return code;
      },
    };
    const url = await start({ sessions, compareAndSet: it.compareAndSet }, { ...routes, ...more });
    const thief = new Browser();
    await thief.get(`${url}/sign-in`);
    const slow = thief.text(`${url}/rotate`).catch(String);
    await held.arrived.promise;
    for (const path of it.meanwhile) await thief.copy().get(url + path);
    held.mayGoOn.resolve();
    expect(await slow).toMatch(it.user === undefined ? /ENOENT|SESSION_CONFLICT/ : "null");
    expect(await thief.get(`${url}/me`)).toEqual(it.user ? { user: "ann", color: "red" } : {});
  });

  test("are not regenerated while nobody can tell whether they were revoked", async () => {
    const sessions = opened();
    const { get } = await signedIn(
      {
        "/rotate": async (session) => {
          await sessions.revoke({ tag: "ann" });
          vi.spyOn(sessions, "getEntry").mockRejectedValueOnce(new Error("overloaded"));
          await session.renew().catch(() => undefined);
          session.data.user = "ann";
        },
      },
      { sessions },
    );
    await get("/rotate").catch(() => undefined);
    expect(await get("/me")).toEqual({});
  });

  test("are regenerated after their own request has signed the user out", async () => {
    const { get } = await signedIn({
      "/switch": async (session) => {
        delete session.data.user;
        await Promise.all([session.save(), session.renew()]);
        session.data.user = "bea";
      },
    });
    await get("/switch");
    expect(await get("/me")).toEqual({ user: "bea" });
  });

  describe.each([false, true])("with compareAndSet %s", (compareAndSet) => {
    const setUp = () => {
      const sessions = opened();
      return { sessions, compareAndSet, revoke: (tag: string) => sessions.revoke({ tag }) };
    };
    testRevocationRaces(start, setUp, 60);
  });

  test.each([false, true])(
    "take a revoked user back only after a fresh start: compareAndSet %s",
    async (compareAndSet) => {
      const sessions = opened();
      const changePassword: Routes[string] = async (session) => {
        await session.renew();
        await sessions.revoke({ tag: "ann" });
        session.data.user = "ann";
        const code = await saveLate(session);
        await session.startFresh();
        session.data.user = "ann";
        return code;
      };
      const { get } = await signedIn({ "/change": changePassword }, { sessions, compareAndSet });
      expect(await get("/change")).toBe("ENOENT");
      expect(await get("/me")).toEqual({ user: "ann" });
    },
  );

  test("are ended by a fresh start", async () => {
    const { sessions, id, get } = await signedIn({ "/fresh": (session) => session.startFresh() });
    await get("/fresh");
    expect(await sessions.get(id)).toBeUndefined();
  });

  test("can be used without their user after a regeneration and a revocation", async () => {
    const sessions = opened();
    const leave: Routes[string] = async (session) => {
      await session.renew();
      await sessions.revoke({ tag: "ann" });
      session.data.note = "goodbye";
    };
    const { get } = await signedIn({ "/leave": leave }, { sessions });
    await get("/leave");
    expect(await get("/me")).toEqual({ note: "goodbye" });
  });

  test("are regenerated with their user although they are older than `tagsOf`", async () => {
    const { sessions, browser } = await signedIn({}, { tagsOf: () => [] });
    await sessions.revoke({ tag: "ann" });
    const url = await start({ sessions }, routes);
    await browser.get(`${url}/sign-in`);
    expect(await browser.get(`${url}/me`)).toEqual({ user: "ann" });
  });

  test("stay destroyed if the request has not awaited the save of a regenerated one", async () => {
    const { sessions, get } = await signedIn({
      "/hasty": async (session) => {
        await session.renewWithUser();
        await Promise.all([saveLate(session), session.destroy()]);
      },
    });
    await get("/hasty");
    expect(await sessions.list({ tag: "ann" })).toEqual([]);
  });

  test("start their maximum age again at sign-in", async () => {
    vi.useFakeTimers({ toFake: ["Date"] });
    onTestFinished(() => void vi.useRealTimers());
    const sessions = new SessionCacheManager({
      table: shmTable(),
      create: true,
      maxAgeMs: minuteMs,
    });
    onTestFinished(() => sessions.close());
    const { get } = await signedIn({}, { sessions });
    vi.setSystemTime(Date.now() + 0.75 * minuteMs);
    const id = String(await get("/sign-in"));
    expect(((await sessions.getEntry(id))?.ttlMs ?? 0) / minuteMs).toBeCloseTo(1, 1);
  });

  test("get a new id if the cookie names a deleted session (no session fixation)", async () => {
    const { id, get } = await signedIn({
      "/note": (session) => {
        session.data.note = "new";
        return session.id;
      },
    });
    await get("/sign-out");
    expect(await get("/note")).not.toBe(id);
    expect(await get("/me")).toEqual({ note: "new" });
  });

  test("have their TTL reset to the cookie's lifetime by each request", async () => {
    const { sessions, id, get } = await signedIn();
    const life = async () => ((await sessions.getEntry(id))?.ttlMs ?? 0) / minuteMs;
    expect(await life()).toBeCloseTo(1, 0);
    await sessions.touch(id, { ttlMs: 100 * minuteMs });
    await get("/me");
    expect(await life()).toBeCloseTo(1, 0);
  });

  test("survive a request that takes longer than their TTL", async () => {
    const { sessions, id, get } = await signedIn({
      "/long": async (session) => {
        // As others do meanwhile.
        await sessions.touch(id, { ttlMs: 100 * minuteMs });
        vi.setSystemTime(Date.now() + 2 * minuteMs);
        session.data.note = "from long ago";
        await session.save();
        vi.setSystemTime(Date.now() + 1_000);
      },
    });
    vi.useFakeTimers({ toFake: ["Date"] });
    onTestFinished(() => void vi.useRealTimers());
    await get("/long");
    expect(await get("/me")).toEqual({ user: "ann", note: "from long ago" });
    expect(((await sessions.getEntry(id))?.ttlMs ?? 0) / minuteMs).toBeCloseTo(1, 0);
  });

  test("use the manager's TTL if their cookie has no lifetime", async () => {
    const { sessions, id } = await signedIn({}, { maxAge: undefined });
    expect(((await sessions.getEntry(id))?.ttlMs ?? 0) / minuteMs).toBeCloseTo(5.5, 1);
  });

  test("do not expire by a stale cookie date stored in their data", async () => {
    const { sessions, id, get } = await signedIn({
      "/end": ({ data }) => data.cookie.expires,
    });
    const cookie = { originalMaxAge: minuteMs, expires: "2001-01-01T00:00:00.000Z" };
    const stored: object = JSON.parse(String(await sessions.get(id)));
    await sessions.set(id, JSON.stringify({ ...stored, cookie }), { ttlMs: minuteMs });
    expect(await get("/me")).toEqual({ user: "ann" });
    expect(Date.parse(String(await get("/end")))).toBeGreaterThan(Date.now());
  });

  test("take a new cookie lifetime even if the request changes nothing else", async () => {
    const { sessions, id, get } = await signedIn({
      "/remember-me": ({ data }) => void (data.cookie.maxAge = 30 * minuteMs),
    });
    await get("/remember-me");
    await get("/me");
    expect(((await sessions.getEntry(id))?.ttlMs ?? 0) / minuteMs).toBeCloseTo(33, 0);
  });

  test("report an error for a save that the table refuses", async () => {
    const { get } = await signedIn({
      "/large": async (session) => {
        session.data.note = "x".repeat(2_000);
        const refusal = await session.save().catch((error: unknown) => error);
        session.data.note = "small";
        return (refusal as { code?: unknown }).code;
      },
    });
    expect(await get("/large")).toBe("SESSION_TOO_LARGE");
    expect(await get("/me")).toEqual({ user: "ann", note: "small" });
  });
});

describe.each(["save", "renew"] as const)("when Fastify has checked a session for a %s", (call) => {
  const next = JSON.stringify({ cookie: {}, __fastifySessionMetadata: { generation: "next" } });

  test.each([
    ["the next generation", (it: SessionCacheManager, id: string) => it.set(id, next), next],
    ["a sign-out", (it: SessionCacheManager, id: string) => it.delete(id), undefined],
    ["a revocation", (it: SessionCacheManager) => it.revoke({ tag: "ann" }), undefined],
  ])("%s that comes before the write stays", async (_what, intervene, left) => {
    const sessions = opened();
    const late: Routes[string] = (session) => {
      const getEntry = sessions.getEntry.bind(sessions);
      vi.spyOn(sessions, "getEntry").mockImplementationOnce(async (id) => {
        const checked = await getEntry(id);
        await intervene(sessions, id);
        return checked;
      });
      session.data.note = "late";
      return session[call]().catch(({ code }: { code?: unknown }) => code);
    };
    const url = await startFastify({ sessions }, { ...routes, "/late": late });
    const browser = new Browser();
    const id = String(await browser.get(`${url}/sign-in`));
    expect(await browser.get(`${url}/late`)).toBe("ENOENT");
    expect((await sessions.get(id))?.toString()).toBe(left);
  });
});

test("Fastify responds with an error to a sign-in that it could not save", async () => {
  const sessions = opened();
  const switchUser: Routes[string] = async ({ data }) => {
    await sessions.revoke({ tag: "ann" });
    data.user = "bea";
  };
  const url = await startFastify({ sessions }, { ...routes, "/switch": switchUser });
  const browser = new Browser();
  await browser.get(`${url}/sign-in`);
  await expect(browser.get(`${url}/switch`)).rejects.toThrow(/^500: .*SESSION_CONFLICT/);
});

test("a session of Express also descends from one that its request has destroyed", async () => {
  const sessions = opened();
  const browser = new Browser();
  const rotate: Routes[string] = async (session) => {
    const destroyed = session.data as unknown as { regenerate(done: () => void): void };
    await session.destroy();
    await sessions.revoke({ tag: "ann" });
    await new Promise<void>((resolve) => destroyed.regenerate(resolve));
    session.data.user = "ann";
    const code = await saveLate(session);
    delete session.data.user;
    return code;
  };
  const url = await startExpress({ sessions }, { ...routes, "/rotate": rotate });
  await browser.get(`${url}/sign-in`);
  expect(await browser.get(`${url}/rotate`)).toBe("ENOENT");
});

// Libraries such as express-openid-connect call a store themselves, with cookies of their own.
describe.each([
  ["express-session", ExpressStore],
  ["@fastify/session", FastifyStore],
])("the store for %s", (_name, Store) => {
  const inAnHourMs = () => Date.now() + 60 * minuteMs;

  async function minutesAfter(method: "set" | "touch", expires: unknown): Promise<number> {
    const sessions = opened();
    const store = new Store({ sessions });
    if (method === "touch") await sessions.set("mark", JSON.stringify({ cookie: {} }));
    await promisify((done: Done) =>
      store[method]("mark", { cookie: { expires } } as never, done),
    )();
    return Math.round(((await sessions.getEntry("mark"))?.ttlMs ?? 0) / (minuteMs / 2)) / 2;
  }

  describe.each(["set", "touch"] as const)("in %s", (method) => {
    test.each([
      ["a Date", () => new Date(inAnHourMs()), 60],
      ["a number", inAnHourMs, 60],
      ["a text", () => new Date(inAnHourMs()).toUTCString(), 60],
      ["0, which is in the past", () => 0, 0],
      ["false, which is none", () => false, 5.5],
      ["null, which is none", () => null, 5.5],
    ])("takes as an expiry %s", async (_, expiry, minutes) => {
      expect(await minutesAfter(method, expiry())).toBe(minutes);
    });

    test.each([true, "", "tomorrow", Number.NaN, Infinity, new Date(Number.NaN), {}])(
      "refuses the expiry %o",
      async (expires) => {
        await expect(minutesAfter(method, expires)).rejects.toMatchObject({
          code: "INVALID_OPTION",
        });
      },
    );
  });
});
