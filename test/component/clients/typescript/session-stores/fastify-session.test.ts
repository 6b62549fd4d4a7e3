import { readFileSync } from "node:fs";
import { join } from "node:path";
import { compileFunction } from "node:vm";
import cookie from "@fastify/cookie";
import fastifySession from "@fastify/session";
import { fastify } from "fastify";
import { expect, onTestFinished, test } from "vitest";
import { SessionCacheManager } from "../../../../../clients/typescript/index.ts";
import { SpillwayStore } from "../../../../../clients/typescript/session-stores/fastify-session.ts";
import { repository } from "../../../../support/running-folder.ts";
import { shmTable } from "../../../../support/shm-folder.ts";
import { blocksOf } from "../../../../tidy/page-rules.ts";

test("the guide's change of the password leaves only the new session, with its data", async () => {
  const sessions = new SessionCacheManager({ table: shmTable(), create: true });
  onTestFinished(() => sessions.close());
  const store = new SpillwayStore({ sessions, tagsOf: ({ user }) => (user ? [user] : []) });
  const app = fastify();
  const secret = "a secret of tests, which has 32 letters";
  await app.register(cookie).register(fastifySession, { store, secret, cookie: { secure: false } });
  const data = { user: "ann", note: "a full cart" };
  app.post("/sign-in", ({ session }) => Object.assign(session, data).user);
  app.get("/", ({ session: { user, note } }) => ({ user, note }));
  const page = readFileSync(join(repository, "docs/sessions/sign-out.md"), "utf8");
  const route = blocksOf(page).find(({ text }) => text.startsWith('app.post("/change-password"'));
  compileFunction(route?.text ?? "", ["app", "sessions", "store"])(app, sessions, store);

  const cookiesAfter = async (url: string, cookies = {}) => {
    const response = await app.inject({ method: "POST", url, cookies });
    expect(response.statusCode, response.body).toBe(200);
    return Object.fromEntries(response.cookies.map(({ name, value }) => [name, value]));
  };
  const laptop = await cookiesAfter("/sign-in");
  const phone = await cookiesAfter("/sign-in");
  const renewed = await cookiesAfter("/change-password", laptop);
  const reads = [renewed, laptop, phone].map((cookies) => app.inject({ url: "/", cookies }));
  expect((await Promise.all(reads)).map((it) => it.json<unknown>())).toEqual([data, {}, {}]);
});
