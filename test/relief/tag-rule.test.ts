/**
 * The first rule for tags in docs/sessions/sign-out.md, with its two examples. A thief has the
 * cookie of the administrator Ann, and acts as Bob while she signs out everywhere. Then he returns.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { compileFunction } from "node:vm";
import express from "express";
import session, { type Store } from "express-session";
import { Redis } from "iovalkey";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { SessionCacheManager } from "../../clients/typescript/index.ts";
import { SpillwayStore } from "../../clients/typescript/session-stores/express-session.ts";
import { Browser } from "../conformance/session-apps.ts";
import { reservePort } from "../support/ports.ts";
import { repository } from "../support/running-folder.ts";
import { TierProcesses } from "../support/tier-processes.ts";
import { blocksOf } from "../tidy/page-rules.ts";

const page = readFileSync(join(repository, "docs/sessions/sign-out.md"), "utf8");
const [storeCode = "", tierFields = ""] = blocksOf(page).map(({ text }) => text);

async function startTier(spec = {}): Promise<TierProcesses> {
  const tier = await TierProcesses.start({ fronts: 1, reliefs: 1, isDirect: true, spec });
  onTestFinished(tier.close);
  return tier;
}

test("with the guide's `tagsOf`, a thief cannot return as the administrator", async () => {
  const sessions = new SessionCacheManager({ sidecar: (await startTier()).sidecarOf("web-0") });
  onTestFinished(() => sessions.close());
  const makeStore = compileFunction(`${storeCode}\nreturn store;`, ["SpillwayStore", "sessions"]);
  const store = makeStore(SpillwayStore, sessions) as Store;
  const app = express().use(
    session({ store, secret: "s", resave: false, saveUninitialized: false }),
  );
  app.get("/:step", (request, response) => {
    const data: { user?: string | undefined; admin?: string | undefined } = request.session;
    const { step } = request.params;
    if (step === "sign-in") data.user = "ann";
    if (step === "act-as-bob") Object.assign(data, { admin: data.user, user: "bob" });
    if (step === "return") Object.assign(data, { user: data.admin, admin: undefined });
    response.json(data.user ?? "nobody");
  });
  const server = app.listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const thief = new Browser();
  const userAfter = (step: string) =>
    thief.get(`http://127.0.0.1:${(server.address() as AddressInfo).port}/${step}`);

  expect(await userAfter("sign-in")).toBe("ann");
  expect(await userAfter("act-as-bob")).toBe("bob");
  await sessions.revoke({ tag: "ann" });
  expect(await userAfter("return")).toBe("nobody");
});

test.each([
  [tierFields, { user: "bob", admin: "ann" }],
  [
    tierFields.replace("$.admin", '"$.hijack_history[0]"'),
    { user: "bob", hijack_history: ["ann"] },
  ],
])("with the guide's `redis.tags`, the thief's session ends: %#", async (fields, actingAsBob) => {
  const { redis } = parse(fields) as { redis: object };
  const tier = await startTier({ redis: { ...redis, port: await reservePort() } });
  const client = new Redis(tier.redisSocketOf("web-0"));
  onTestFinished(() => client.disconnect());
  await client.set("thief", JSON.stringify({ user: "ann" }), "EX", 3_600);
  await client.set("thief", JSON.stringify(actingAsBob), "EX", 3_600);
  await client.call("SPILLWAY.REVOKE", "ann");
  expect(await client.get("thief")).toBeNull();
});
