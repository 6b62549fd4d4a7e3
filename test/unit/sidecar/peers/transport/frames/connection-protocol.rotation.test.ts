import { describe, expect, test } from "vitest";
import { CertificateRotation } from "../../../../../../sidecar/peers/transport/frames/connection-protocol.ts";

const hourMs = 3_600_000;

describe("CertificateRotation", () => {
  test("schedules replacements at each half of the remaining lifetime, and closes at expiry", () => {
    const life = new CertificateRotation(24 * hourMs, 0);
    const replacedAt: number[] = [];
    let nowMs = 0;
    while (life.due(nowMs) !== "end") {
      nowMs = life.nextDeadlineMs();
      if (nowMs < 24 * hourMs) replacedAt.push(nowMs / hourMs);
    }
    expect(nowMs).toBe(24 * hourMs);
    expect(replacedAt.slice(0, 3)).toEqual([12, 18, 21]);
    expect(replacedAt).toHaveLength(10);
  });

  test("schedules nothing if certificates are not verified", () => {
    expect(new CertificateRotation(Infinity, 5).nextDeadlineMs()).toBe(Infinity);
    expect(new CertificateRotation(Infinity, 5).due(1e15)).toBeUndefined();
  });
});
