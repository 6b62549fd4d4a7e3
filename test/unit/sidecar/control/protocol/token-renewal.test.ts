import { describe, expect, it } from "vitest";
import { TokenRenewal } from "../../../../../sidecar/control/protocol/token-renewal.ts";

describe("token renewal", () => {
  it("is scheduled from the lifetime of the token that was last sent", () => {
    const token = new TokenRenewal(100_000, 0);
    token.takeDue(80_000);
    token.sent(600_000, 80_000);
    expect(token.nextDeadlineMs()).toBe(80_000 + 480_000);
  });

  it("assumes the previous lifetime for a token without an expiry", () => {
    const token = new TokenRenewal(100_000, 0);
    token.sent(undefined, 80_000);
    expect(token.nextDeadlineMs()).toBe(160_000);
  });

  it("does not spin on a token that has already expired", () => {
    const token = new TokenRenewal(100_000, 0);
    token.sent(-1_000, 80_000);
    expect(token.nextDeadlineMs()).toBe(85_000);
  });

  it("resends an unreviewed token after the requested delay, at least 5 s", () => {
    const token = new TokenRenewal(100_000, 0);
    token.sent(100_000, 80_000);
    expect(token.resend).toBe(false);
    token.notReviewed(1_000, 80_100);
    expect(token.resend).toBe(true);
    expect(token.nextDeadlineMs()).toBe(85_100);
    token.notReviewed(60_000, 85_100);
    expect(token.nextDeadlineMs()).toBe(145_100);
    token.sent(100_000, 145_100);
    expect(token.resend).toBe(false);
  });

  it("is never scheduled if the current token does not expire", () => {
    expect(new TokenRenewal(Infinity, 0).nextDeadlineMs()).toBe(Infinity);
  });
});
