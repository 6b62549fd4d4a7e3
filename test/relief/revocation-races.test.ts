/** A revocation at one pod reaches the sessions that another pod is renewing. */
import { Redis } from "ioredis";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { SessionCacheManager } from "../../clients/typescript/index.ts";
import { testRevocationRaces } from "../support/revocation-races.ts";
import { Browser, startExpress, startFastify } from "../support/session-apps.ts";
import { TierProcesses } from "../support/tier-processes.ts";

let tier: TierProcesses;

beforeAll(async () => {
  const spec = { redis: { port: 0, tags: ["$.user"] } };
  tier = await TierProcesses.start({ fronts: 2, reliefs: 1, isDirect: true, spec });
});
afterAll(() => tier.close());

function sessionsOf(pod: string): SessionCacheManager {
  const sessions = new SessionCacheManager({ sidecar: tier.sidecarOf(pod) });
  onTestFinished(() => sessions.close());
  return sessions;
}

function throughSdk() {
  const other = sessionsOf("web-1");
  return { sessions: sessionsOf("web-0"), revoke: (tag: string) => other.revoke({ tag }) };
}

function throughRedis() {
  const redis = new Redis(tier.redisSocketOf("web-1"));
  onTestFinished(() => redis.disconnect());
  const revoke = (tag: string) => redis.call("SPILLWAY.REVOKE", tag);
  return { sessions: sessionsOf("web-0"), tagsOf: () => [], revoke };
}

describe.each([
  ["express-session", startExpress, 500],
  ["@fastify/session", startFastify, 50],
])("with %s", (_name, start, revocationCount) => {
  describe("and `tagsOf`", () => testRevocationRaces(start, throughSdk, 40));
  describe("and `redis.tags`", () => testRevocationRaces(start, throughRedis, 40));

  test(`a thief who renews in a loop survives none of ${revocationCount} revocations`, async () => {
    const { sessions, revoke } = throughSdk();
    const url = await start(
      { sessions },
      {
        "/sign-in": ({ data, query }) => void (data.user = query),
        "/renew": async (session) => {
          const { user } = session.data;
          if (user === undefined) return null;
          await session.renew();
          session.data.user = user;
          return session.save().then(() => user);
        },
      },
    );
    const race = async (user: string) => {
      const thief = new Browser();
      const renew = () => thief.get(`${url}/renew`);
      await thief.get(`${url}/sign-in?${user}`);
      expect(await renew()).toBe(user);
      const state = { hasReturned: false };
      const loop = async () => {
        while (!state.hasReturned) await renew().catch(() => undefined);
      };
      await Promise.all([loop(), revoke(user).finally(() => (state.hasReturned = true))]);
      expect(await renew()).toBe(null);
    };
    // Ten races at once disturb each other, so revocations meet renewals at all their steps.
    const series = Array.from({ length: 10 }, async (_, index) => {
      for (let round = 0; round < revocationCount / 10; round += 1) await race(`${index}-${round}`);
    });
    await Promise.all(series);
  });
});
