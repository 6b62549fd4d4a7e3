import { describe, expect, test } from "vitest";
import { apiFixture, type ApiFixture } from "../../../api-fixture.ts";

const sessions = "/v1/tiers/web/sessions";

function revoke({ app }: ApiFixture, payload: object | string, tier = "web") {
  const headers = { "content-type": "application/json" };
  return app.inject({ method: "POST", url: `/v1/tiers/${tier}/revocations`, headers, payload });
}

test("the sessions of a tag are listed with handles, and a handle revokes its session", async () => {
  const fixture = await apiFixture();
  const { app } = fixture;
  for (const id of ["s1", "s2", "s3"]) {
    await app.inject({ method: "PUT", url: `${sessions}/${id}?tag=ann`, payload: `of ${id}` });
  }
  const first = await app.inject(`${sessions}?tag=ann&limit=2&values=true`);
  const { sessions: some, next } = first.json<{ sessions: { handle: string }[]; next: string }>();
  expect(some[0]).toEqual({
    handle: expect.stringMatching(/^[\w-]{32}$/),
    createdAt: "2026-12-01T00:00:00.000Z",
    lastUsedAt: "2026-12-01T00:00:00.000Z",
    expiresAt: "2026-12-01T00:30:00.000Z",
    value: Buffer.from("of s1").toString("base64"),
  });
  const rest = await app.inject(`${sessions}?tag=ann&cursor=${next}`);
  const { sessions: others, scope } = rest.json<{ sessions: object[]; scope: string }>();
  expect(others).toHaveLength(1);
  expect(others[0]).not.toHaveProperty("value");
  expect(scope).toBe("this pod only");
  expect((await revoke(fixture, { handle: some[0]?.handle })).statusCode).toBe(200);
  expect((await app.inject(`${sessions}/s1`)).statusCode).toBe(410);
});

test.each([
  ["without a tag", ""],
  ["with an empty tag", "?tag="],
  ["with a limit of 0", "?tag=ann&limit=0"],
])("a list request %s is refused", async (_what, query) => {
  const { app } = await apiFixture();
  const answer = await app.inject(`${sessions}${query}`);
  expect(answer.json()).toMatchObject({ status: 400, code: "INVALID_ARGUMENT" });
});

describe("a revocation", () => {
  test("of an id makes reads return 410 and writes 409", async () => {
    const fixture = await apiFixture();
    const { app } = fixture;
    await app.inject({ method: "PUT", url: `${sessions}/s1`, payload: "a" });
    const answer = await revoke(fixture, { id: "s1" });
    expect(answer.json()).toEqual({
      revokedAt: "2026-12-01T00:00:00.000Z",
      scope: "this pod only",
    });
    expect((await app.inject(`${sessions}/s1`)).json()).toMatchObject({
      status: 410,
      code: "SESSION_REVOKED",
    });
    const again = await app.inject({ method: "PUT", url: `${sessions}/s1`, payload: "a" });
    expect(again.json()).toMatchObject({ status: 409, code: "ID_REVOKED" });
  });

  test("of a tag removes all its sessions, and returns their count", async () => {
    const fixture = await apiFixture();
    for (const [id, user] of Object.entries({ s1: "7", s2: "7", s3: "8" })) {
      const headers = { "spillway-tags": `user:${user}` };
      await fixture.app.inject({ method: "PUT", url: `${sessions}/${id}`, headers, payload: "a" });
    }
    expect((await revoke(fixture, { tag: "user:7" })).json()).toMatchObject({ count: 2 });
    const answers = ["s1", "s2", "s3"].map((id) => fixture.app.inject(`${sessions}/${id}`));
    expect((await Promise.all(answers)).map(({ statusCode }) => statusCode)).toEqual([
      404, 404, 200,
    ]);
  });

  test.each([
    ["neither id nor tag", {}, "`id`"],
    ["both", { id: "a", tag: "b" }, "`id`"],
    ["an invalid handle", { handle: "ann" }, "handle"],
    ["an empty tag", { tag: "" }, "tag has 0 bytes"],
    ["an id of 256 bytes", { id: "\u00eb".repeat(128) }, "id has 256 bytes"],
    ["half of a surrogate pair", '{"id": "\\ud800"}', "surrogate pair"],
    ["another field", { user: "a" }, "user is not known here"],
  ])("with %s is refused", async (_what, payload, words) => {
    const answer = await revoke(await apiFixture(), payload);
    const detail = expect.stringContaining(words);
    expect(answer.json()).toMatchObject({ status: 400, code: "INVALID_ARGUMENT", detail });
  });

  test("for an unknown tier is refused", async () => {
    const answer = await revoke(await apiFixture(), { id: "s1" }, "other");
    expect(answer.json()).toMatchObject({ status: 404, code: "UNKNOWN_TIER" });
  });
});

describe("tiers", () => {
  test("are listed in pages and fetched by name", async () => {
    const { app } = await apiFixture();
    await app.inject({ method: "PUT", url: `${sessions}/s1`, payload: "a" });
    const tier = { name: "web", entries: 1, capacity: 100, ttl: "30m", maxAge: "24h" };
    expect((await app.inject("/v1/tiers?limit=1")).json()).toMatchObject({ tiers: [tier] });
    expect((await app.inject("/v1/tiers?cursor=web")).json()).toEqual({ tiers: [] });
    expect((await app.inject("/v1/tiers/web")).json()).toMatchObject(tier);
    expect((await app.inject("/v1/tiers/other")).json()).toMatchObject({ code: "UNKNOWN_TIER" });
  });
});
