import { describe, expect, it } from "vitest";
import { hasBearerToken } from "../../../../../sidecar/http/server/app-server.ts";

describe("a bearer token", () => {
  it.each(["Bearer secret", "bearer secret"])("is accepted in the header %s", (header) => {
    expect(hasBearerToken(header, "secret")).toBe(true);
  });

  it.each([undefined, "", "Bearer", "Bearer ", "Bearer secre", "Bearer secrets", "Basic secret"])(
    "is not accepted in the header %s",
    (header) => {
      expect(hasBearerToken(header, "secret")).toBe(false);
    },
  );
});
