import { describe, expect, it } from "vitest";
import { CertificateRenewal } from "../../../../../sidecar/control/protocol/certificate-renewal.ts";

describe("certificate renewal", () => {
  it("is due at once without a certificate, and again after 30 s without a response", () => {
    const renewal = new CertificateRenewal(-Infinity);
    expect(renewal.takeDue(0)).toBe(true);
    expect(renewal.takeDue(29_999)).toBe(false);
    expect(renewal.takeDue(30_000)).toBe(true);
  });

  it("waits for the requested delay after a refusal, at least 5 s", () => {
    const renewal = new CertificateRenewal(-Infinity);
    renewal.takeDue(0);
    renewal.failed(0, 100);
    expect(renewal.nextDeadlineMs()).toBe(5_100);
    renewal.failed(60_000, 100);
    expect(renewal.nextDeadlineMs()).toBe(60_100);
  });

  it("is retried at once after a lost stream only if a request was in flight", () => {
    const renewal = new CertificateRenewal(-Infinity);
    renewal.takeDue(0);
    renewal.streamLost(10);
    expect(renewal.takeDue(10)).toBe(true);
    renewal.renewed(1_000, 20);
    renewal.streamLost(30);
    expect(renewal.nextDeadlineMs()).toBe(1_020);
  });
});
