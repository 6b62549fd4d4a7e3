import { describe, expect, test } from "vitest";
import { apiFixture, type ApiFixture } from "../../../../../support/api-fixture.ts";

/** An interface whose queue has three dead items. */
async function withDeadItems(): Promise<ApiFixture> {
  const fixture = await apiFixture();
  const { node } = fixture;
  for (let n = 0; n < 3; n++) await node.add("pictures", new Uint8Array(), {});
  const pulled = await node.pull("resizer", { max: 3, waitMs: 0 });
  const error = { code: "BAD", message: "no", retryable: false, details: "" };
  for (const { lease } of pulled.ok ? pulled.value : []) {
    await node.settle(lease, { kind: "reject", error });
  }
  return fixture;
}

async function post({ app }: ApiFixture, action: string, payload: object, demand = "pictures") {
  return app.inject({ method: "POST", url: `/v1/demands/${demand}/${action}`, payload });
}

describe("dead items of a demand", () => {
  test("are redriven or discarded in batches, and the response has the remaining count", async () => {
    const fixture = await withDeadItems();
    const redriven = await post(fixture, "redrive", { limit: 1 });
    expect([redriven.statusCode, redriven.json()]).toEqual([200, { redriven: 1, left: 2 }]);
    expect((await post(fixture, "discard", { limit: 9 })).json()).toEqual({
      discarded: 2,
      left: 0,
    });
  });

  test("are selected by tickets, code and age", async () => {
    const fixture = await withDeadItems();
    await post(fixture, "redrive", { code: "BAD", olderThan: "1h" });
    await post(fixture, "discard", { tickets: ["t1", "t2"] });
    expect(fixture.node.deadQueries).toEqual([
      { action: "redrive", code: "BAD", olderThanMs: 3_600_000, limit: 100 },
      { action: "discard", tickets: ["t1", "t2"], limit: 2 },
    ]);
  });

  test.each([
    [{ olderThan: "1 hour" }, "olderThan"],
    [{ limit: 1_001 }, "limit"],
    [{ tickets: [] }, "tickets"],
    [{ ticket: "t1" }, "ticket"],
    [{ state: "delayed" }, "state"],
    [{}, undefined],
  ])("are not changed by the invalid request %j", async (body, fieldPath) => {
    const fixture = await withDeadItems();
    const answer = await post(fixture, "discard", body);
    const problem = answer.json<{ code: string; fieldPath?: string }>();
    expect([problem.code, problem.fieldPath]).toEqual(["INVALID_ARGUMENT", fieldPath]);
    expect(fixture.node.deadQueries).toEqual([]);
  });

  test("return 404 for an unknown demand", async () => {
    const answer = await post(await withDeadItems(), "redrive", {}, "other");
    expect(answer.json()).toMatchObject({ status: 404, code: "UNKNOWN_DEMAND" });
  });
});
