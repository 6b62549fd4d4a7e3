import { describe, expect, it } from "vitest";
import {
  ApiError,
  codeOfStatus,
  connectionError,
  parseRetryAfter,
} from "../../../../operator/kubernetes/api-error.ts";

describe("an API error", () => {
  it("gets its code from the status, and from the reason if two codes share a status", () => {
    expect(codeOfStatus(409)).toBe("CONFLICT");
    expect(codeOfStatus(409, "AlreadyExists")).toBe("ALREADY_EXISTS");
    expect(codeOfStatus(400, "Expired")).toBe("GONE");
    expect(codeOfStatus(503)).toBe("SERVER_ERROR");
    expect(codeOfStatus(415)).toBe("REFUSED");
  });

  it.each([
    ["ECONNREFUSED", "UNREACHABLE", true],
    ["ENOTFOUND", "UNREACHABLE", true],
    ["UND_ERR_CONNECT_TIMEOUT", "UNREACHABLE", true],
    ["UND_ERR_SOCKET", "UNREACHABLE", false],
    ["ECONNRESET", "UNREACHABLE", false],
    ["UND_ERR_CLOSED", "UNREACHABLE", true],
  ])("for the connection error %s is %s, unsent: %s", (code, expected, unsent) => {
    const error = Object.assign(new Error("broke"), { code });
    const wrapped = new TypeError("fetch failed", { cause: error });
    for (const thrown of [error, wrapped, new AggregateError([error])]) {
      expect(connectionError(thrown, "GET /x")).toMatchObject({ code: expected, unsent });
    }
  });

  it("is not wrapped twice, and a thrown value that is not an Error gets a message", () => {
    const known = new ApiError("GONE", "too old");
    expect(connectionError(known, "GET /x")).toBe(known);
    expect(connectionError("odd", "GET /x").message).toBe("GET /x: odd");
  });
});

describe("a Retry-After header", () => {
  it("is parsed as whole seconds, capped at an hour, and ignored if invalid", () => {
    expect(["0", "7", "9999"].map(parseRetryAfter)).toEqual([0, 7_000, 3_600_000]);
    const none = [undefined, "", "-1", "1.5", "soon", "99999", "Wed, 21 Oct 2026 07:28:00 GMT"];
    expect(none.map(parseRetryAfter)).toEqual(none.map(() => undefined));
  });
});
