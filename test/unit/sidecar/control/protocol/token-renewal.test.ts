import { describe, expect, it } from "vitest";
import { TokenRenewal } from "../../../../../sidecar/control/protocol/token-renewal.ts";

describe("a fresh token", () => {
  it("is looked for again by the time of the one that was shown", () => {
    const token = new TokenRenewal(100_000, 0);
    token.takeDue(80_000);
    token.sent(600_000, 80_000);
    expect(token.nextDeadlineMs()).toBe(80_000 + 480_000);
  });

  it("that does not say its end is taken to hold as long as the one before", () => {
    const token = new TokenRenewal(100_000, 0);
    token.sent(undefined, 80_000);
    expect(token.nextDeadlineMs()).toBe(160_000);
  });

  it("that has ended already does not make it spin", () => {
    const token = new TokenRenewal(100_000, 0);
    token.sent(-1_000, 80_000);
    expect(token.nextDeadlineMs()).toBe(85_000);
  });

  it("that nobody could review is shown again, after 5 s and what is asked for at the earliest", () => {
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

  it("is never looked for when the old one has no end", () => {
    expect(new TokenRenewal(Infinity, 0).nextDeadlineMs()).toBe(Infinity);
  });
});
