import { describe, expect, it } from "vitest";
import { CertificateRenewal } from "../../../../../sidecar/control/protocol/certificate-renewal.ts";

describe("the renewal of a certificate", () => {
  it("is due at once without one, and only once until there is an answer", () => {
    const renewal = new CertificateRenewal(-Infinity);
    expect(renewal.takeDue(0)).toBe(true);
    expect(renewal.takeDue(29_999)).toBe(false);
    expect(renewal.takeDue(30_000)).toBe(true);
  });

  it("waits after a refusal as long as is asked for, 5 s at least", () => {
    const renewal = new CertificateRenewal(-Infinity);
    renewal.takeDue(0);
    renewal.failed(0, 100);
    expect(renewal.nextDeadlineMs()).toBe(5_100);
    renewal.failed(60_000, 100);
    expect(renewal.nextDeadlineMs()).toBe(60_100);
  });

  it("is asked for again on the next stream, but one that rests goes on resting", () => {
    const renewal = new CertificateRenewal(-Infinity);
    renewal.takeDue(0);
    renewal.streamLost(10);
    expect(renewal.takeDue(10)).toBe(true);
    renewal.renewed(1_000, 20);
    renewal.streamLost(30);
    expect(renewal.nextDeadlineMs()).toBe(1_020);
  });
});
