/** Thieves renew stolen sessions at one pod, while their victims sign out everywhere at another. */
import { randomUUID } from "node:crypto";
import { expect, onTestFinished } from "vitest";
import { eventually } from "../support/eventually.ts";
import type { RaceSetting } from "../conformance/revocation-races.ts";
import { Browser, type Routes, type StartApp } from "../conformance/session-apps.ts";
import type { TierProcesses } from "../support/tier-processes.ts";
import { idsOf, type TierUsers } from "../nightly/sessions/tier-users.ts";

/** Races disturb each other, so revocations meet renewals at all their steps. */
const racesAtOnce = 25;

const routes: Routes = {
  "/me": ({ data }) => data.user,
  "/set-user": ({ data, query }) => void (data.user = query),
  "/drop-user": ({ data }) => void delete data.user,
  "/sign-in": async (session) => {
    await session.renew();
    session.data.user = session.query;
  },
  "/renew": async (session) => {
    const { user } = session.data;
    if (user === undefined) return null;
    await session.renew();
    session.data.user = user;
    return session.save().then(() => user);
  },
};

/** A user with a stolen cookie, and two browsers in which she has signed out. */
async function robbed(url: string) {
  const user = randomUUID();
  const browsers = { thief: new Browser(), laptop: new Browser(), phone: new Browser() };
  for (const browser of Object.values(browsers)) await browser.get(`${url}/set-user?${user}`);
  for (const browser of [browsers.laptop, browsers.phone]) await browser.get(`${url}/drop-user`);
  return { user, ...browsers, renewals: 0, isRevoked: false };
}

/**
 * In every other round, the sidecar of the thieves is paused during the revocations. Their writes
 * then stop at any step, and continue after the revocations have returned.
 * @param setting It uses `web-0`, and revokes at `web-1`.
 */
export async function raceThieves(
  start: StartApp,
  { revoke, ...options }: RaceSetting,
  { tier, users }: { readonly tier: TierProcesses; readonly users: TierUsers },
  revocations: number,
): Promise<void> {
  const thievesUrl = await start(options, routes);
  const url = await start({ ...options, sessions: users.at("web-1") }, routes);
  const seen = { revoked: 0, survivors: 0, lockedOut: 0 };
  const ended = new AbortController();
  onTestFinished(() => ended.abort());
  for (let round = 0; seen.revoked < revocations; round += 1) {
    const length = Math.min(racesAtOnce, revocations - seen.revoked);
    const victims = await Promise.all(Array.from({ length }, () => robbed(url)));
    const loops = victims.map(async (it) => {
      while (!it.isRevoked && !ended.signal.aborted) {
        const user = await it.thief.get(`${thievesUrl}/renew`).catch(() => undefined);
        if (user === it.user) it.renewals += 1;
        if (user === null) return;
      }
    });
    await eventually(() => victims.every(({ renewals }) => renewals > 0));
    const resume = round % 2 === 0 ? tier.pause("web-0") : undefined;
    const revoking = victims.map((it) => revoke(it.user).finally(() => (it.isRevoked = true)));
    await Promise.all(revoking).finally(resume);
    await Promise.all(loops);
    // This returns when the paused sidecar has its channels again.
    await users.write("web-0", idsOf("probe", 20));
    const checks = victims.map(async ({ user, thief, laptop, phone }) => {
      const left = await users.at("web-1").list({ tag: user });
      await laptop.get(`${url}/sign-in?${user}`).catch(() => undefined);
      await phone.get(`${url}/set-user?${user}`).catch(() => undefined);
      const names = await Promise.all([thief, laptop, phone].map((it) => it.get(`${url}/me`)));
      seen.revoked += 1;
      if (left.length > 0 || names[0] !== null) seen.survivors += 1;
      if (names[1] !== user || names[2] !== user) seen.lockedOut += 1;
    });
    await Promise.all(checks);
  }
  expect(seen).toEqual({ revoked: revocations, survivors: 0, lockedOut: 0 });
}
