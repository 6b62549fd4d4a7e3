import { describe, expect, it } from "vitest";
import { tokenExpiryMs } from "../../../../sidecar/control/control-client.ts";

function jwtOf(claims: unknown): string {
  return `e30.${Buffer.from(JSON.stringify(claims)).toString("base64url")}.c2ln`;
}

describe("the expiry of a token", () => {
  it("is read from its `exp` claim", () => {
    expect(tokenExpiryMs(jwtOf({ exp: 1_800_000_000 }))).toBe(1_800_000_000_000);
  });

  it.each([
    "",
    "opaque",
    "a.b.c",
    "a..c",
    jwtOf({}),
    jwtOf({ exp: "soon" }),
    jwtOf(null),
    jwtOf([]),
  ])("is undefined for %j", (token) => {
    expect(tokenExpiryMs(token)).toBeUndefined();
  });
});
