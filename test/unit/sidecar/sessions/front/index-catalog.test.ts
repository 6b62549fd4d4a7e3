import { expect, test } from "vitest";
import { IndexCatalog } from "../../../../../sidecar/sessions/front/index-catalog.ts";
import { SessionKeys } from "../../../../../sidecar/sessions/keys/session-keys.ts";

test("a catalog that cannot be decoded is an error, and nothing overwrites it", async () => {
  const calls: string[] = [];
  const stored = {
    type: "session",
    value: Uint8Array.of(0x0a, 0x7f),
    version: { low: 1, high: 1 },
  };
  const call = async ({ type }: { type: string }) => (calls.push(type), stored as never);
  const keys = new SessionKeys({ low: 1, high: 2 });
  const catalog = new IndexCatalog({ call }, { keys, tagPaths: [] });
  const definition = "ON JSON SCHEMA $.user AS user TAG".split(" ").map((it) => Buffer.from(it));
  const results = [
    await catalog.create("users", { database: 0, definition }),
    await catalog.drop("users"),
    await catalog.get("users"),
    await catalog.names(),
  ];
  for (const result of results) {
    expect(result).toMatchObject({ refusal: { detail: expect.stringContaining("be decoded") } });
  }
  expect(calls).toEqual(results.map(() => "read"));
});
