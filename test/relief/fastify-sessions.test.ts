/** Fastify keeps a session's id at sign-in, and a shared tier remembers the tags of an id. */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { SessionCacheManager } from "../../clients/typescript/index.ts";
import { Browser, type Routes, startExpress, startFastify } from "../support/session-apps.ts";
import { TierProcesses } from "../support/tier-processes.ts";

let tier: TierProcesses;

beforeAll(async () => {
  const spec = { redis: { port: 0, tags: ["$.user"] } };
  tier = await TierProcesses.start({ fronts: 1, reliefs: 1, isDirect: true, spec });
});
afterAll(() => tier.close());

/** Starts an application, at which Ann signs in. */
async function signedIn(more: (signOutEverywhere: () => Promise<unknown>) => Routes) {
  const sessions = new SessionCacheManager({ sidecar: tier.sidecarOf("web-0") });
  onTestFinished(() => sessions.close());
  const routes: Routes = {
    "/sign-in": async (session) => {
      await session.renew();
      session.data.user = "ann";
    },
    "/me": ({ data }) => data.user,
    ...more(() => sessions.revoke({ tag: "ann" })),
  };
  const url = await startFastify({ sessions }, routes);
  const browser = new Browser();
  await browser.get(`${url}/sign-in`);
  return (path: string) => browser.get(url + path);
}

test("a user who changes her password stays signed in at that browser", async () => {
  const get = await signedIn((signOutEverywhere) => ({
    "/change": async (session) => {
      await signOutEverywhere();
      await session.startFresh();
      session.data.user = "ann";
    },
  }));
  await get("/change");
  expect(await get("/me")).toBe("ann");
});

test("after a sign-out everywhere, only a regenerated session takes its user back", async () => {
  const get = await signedIn((signOutEverywhere) => ({
    "/sign-out": async (session) => {
      delete session.data.user;
      await session.save();
      await signOutEverywhere();
    },
    "/come-back": async (session) => {
      session.data.user = "ann";
      const code = await session.save().catch((error: { code?: unknown }) => error.code);
      delete session.data.user;
      return code;
    },
  }));
  await get("/sign-out");
  expect(await get("/come-back")).toBe("ENOENT");
  await get("/sign-in");
  expect(await get("/me")).toBe("ann");
});

test("a slow request cannot lift the bar of a revocation by regenerating its session", async () => {
  const get: (path: string) => Promise<unknown> = await signedIn((signOutEverywhere) => ({
    "/sign-out": ({ data }) => void delete data.user,
    "/rotate": async (session) => {
      await get("/sign-out");
      await signOutEverywhere();
      await session.renew();
      session.data.user = "ann";
    },
  }));
  await expect(get("/rotate")).rejects.toThrow("ENOENT");
  expect(await get("/me")).toBe(null);
});

test.each([
  ["express-session", startExpress],
  ["@fastify/session", startFastify],
])("with %s, that also holds for a tag that comes from `redis.tags`", async (_name, start) => {
  const sessions = new SessionCacheManager({ sidecar: tier.sidecarOf("web-0") });
  onTestFinished(() => sessions.close());
  const browser = new Browser();
  const url: string = await start(
    { sessions, tagsOf: () => [] },
    {
      "/sign-in": ({ data }) => void (data.user = "bea"),
      "/sign-out": ({ data }) => void delete data.user,
      "/me": ({ data }) => data.user,
      "/rotate": async (session) => {
        await browser.get(`${url}/sign-out`);
        await sessions.revoke({ tag: "bea" });
        await session.renew();
        session.data.user = "bea";
      },
    },
  );
  await browser.get(`${url}/sign-in`);
  await expect(browser.get(`${url}/rotate`)).rejects.toThrow();
  expect(await browser.get(`${url}/me`)).toBe(null);
});
