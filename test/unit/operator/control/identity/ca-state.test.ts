import { describe, expect, test } from "vitest";
import {
  type CaState,
  bundleOf,
  decodeCaState,
  defaultRotationPolicy,
  encodeCaState,
  planRotation,
} from "../../../../../operator/control/identity/ca-state.ts";
import { issueServer } from "../../../../../runtime/identity/certificate-for-request.ts";
import { createCa } from "../../../../../runtime/identity/certificate.ts";

const nowMs = Date.UTC(2026, 10, 21);
const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
const policy = defaultRotationPolicy;

const [current, next] = await Promise.all(
  [0, 1].map(() => createCa({ clusterId: "c", nowMs, validForMs: policy.caLifetimeMs })),
);
if (current === undefined || next === undefined) throw new Error("no authorities");
const server = await issueServer(current, { dnsNames: ["a"], nowMs, validForMs: dayMs });
const announcementSecret = Buffer.alloc(32, 7).toString("base64");
const alone: CaState = { current, announcementSecret };
const prepared: CaState = { ...alone, next: { ...next, sinceMs: nowMs } };
const promoted: CaState = {
  current: next,
  previous: { certificatePem: current.certificatePem, untilMs: nowMs + 25 * hourMs },
  announcementSecret,
};

describe("the CA rotation plan", () => {
  test.each([
    ["nothing for eight months", alone, 239 * dayMs, "none"],
    ["then the next one", alone, 240 * dayMs, "prepare"],
    ["which does not sign for a day", prepared, dayMs - 1, "none"],
    ["then does", prepared, dayMs, "promote"],
    ["the previous one is trusted for 25 h", promoted, 25 * hourMs - 1, "none"],
    ["then dropped", promoted, 25 * hourMs, "drop"],
    ["an expiring CA is replaced at once", alone, 364 * dayMs, "replace"],
  ] as const)("%s", (_, state, afterMs, step) => {
    expect(planRotation(state, policy, nowMs + afterMs).step).toBe(step);
  });

  test("delays the next rotation while leaves of the previous CA may be valid", () => {
    const both: CaState = { ...promoted, next: { ...next, sinceMs: nowMs - 30 * dayMs } };
    expect(planRotation(both, policy, nowMs).step).toBe("none");
    expect(planRotation(both, policy, nowMs + 25 * hourMs).step).toBe("drop");
  });

  test("returns the time of the next step", () => {
    expect(planRotation(prepared, policy, nowMs).nextStepAtMs).toBe(nowMs + dayMs);
    expect(planRotation(promoted, policy, nowMs).nextStepAtMs).toBe(nowMs + 25 * hourMs);
  });

  test("has periods that cover a leaf's lifetime and an operator outage", () => {
    const leafLifeMs = dayMs;
    const absenceMs = 16 * hourMs;
    expect(policy.overlapMs).toBeGreaterThan(absenceMs);
    expect(policy.trustPreviousMs).toBeGreaterThan(leafLifeMs);
    expect(policy.rotateAfterMs + policy.overlapMs + policy.trustPreviousMs).toBeLessThan(
      policy.caLifetimeMs,
    );
  });
});

test("the bundle contains all trusted CAs, the signing CA first", () => {
  expect(bundleOf(prepared)).toBe(current.certificatePem + next.certificatePem);
  expect(bundleOf(promoted)).toBe(next.certificatePem + current.certificatePem);
});

test.each([
  ["alone", alone],
  ["prepared", prepared],
  ["promoted", promoted],
])("the CA state survives a round trip through the Secret: %s", (_, state) => {
  expect(decodeCaState(encodeCaState(state))).toEqual(state);
});

test.each([
  ["current.crt", undefined],
  ["current.crt", "nonsense"],
  ["current.crt", "-----BEGIN CERTIFICATE-----\nnonsense\n-----END CERTIFICATE-----\n"],
  ["current.crt", server.certificatePem],
  ["current.key", "nonsense-key"],
  ["current.key", next.privateKeyPem],
  ["next.since", "yesterday"],
  ["next.key", undefined],
  ["announcement.key", "c2hvcnQ="],
])("a Secret whose %s is %s is refused with the key's name, but not its value", (key, value) => {
  const data: Record<string, string> = encodeCaState(prepared);
  if (value === undefined) delete data[key];
  else data[key] = value;
  const decode = () => decodeCaState(data);
  expect(decode).toThrow(`data["${key}"]`);
  if (value !== undefined) expect(decode).not.toThrow(value);
});
