/** better-auth and express-rate-limit, which count requests with Lua scripts, with two replicas. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { installApp } from "./install.ts";
import type { Replica } from "./replica.ts";
import { TwoReplicas } from "./two-replicas.ts";

let shop: TwoReplicas;
beforeAll(async () => {
  const install = "npm ci --legacy-peer-deps --ignore-scripts --no-audit --no-fund";
  shop = await TwoReplicas.start(
    "node shop.mjs",
    await installApp({ app: "better-auth", install }),
  );
});
afterAll(() => shop.close());

function request({ url }: Replica, path: string, cookie = "", body?: object) {
  const headers = { cookie, origin: url, "content-type": "application/json" };
  return fetch(url + path, {
    headers: { ...headers, "x-forwarded-for": "192.0.2.1" },
    ...(body && { method: "POST", body: JSON.stringify(body) }),
  });
}

test("a session of better-auth begins and ends at both replicas", async () => {
  const ann = { name: "Ann", email: "ann@example.com", password: "invented-password" };
  const signedUp = await request(shop.first, "/api/auth/sign-up/email", "", ann);
  expect(signedUp.status, shop.output()).toBe(200);
  const [cookie] = signedUp.headers.getSetCookie().map((it) => it.split(";")[0]);
  const sessionAt = async (replica: Replica) =>
    (await request(replica, "/api/auth/get-session", cookie)).json();
  expect(await sessionAt(shop.second)).toMatchObject({ user: { email: ann.email } });
  await request(shop.second, "/api/auth/sign-out", cookie, {});
  expect(await sessionAt(shop.first)).toBeNull();
});

test.for([
  { name: "better-auth", path: "/api/auth/ok", limit: 5 },
  { name: "express-rate-limit", path: "/limited", limit: 25 },
])("$name admits exactly its limit from a burst at both replicas", async ({ path, limit }) => {
  const burst = Array.from({ length: 100 }, (_, at) =>
    request(at % 2 === 0 ? shop.first : shop.second, path),
  );
  const statuses = (await Promise.all(burst)).map(({ status }) => status);
  expect(statuses.toSorted((one, other) => one - other)).toEqual(
    statuses.map((_, at) => (at < limit ? 200 : 429)),
  );
});
