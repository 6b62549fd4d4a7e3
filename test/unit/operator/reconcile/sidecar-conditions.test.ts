import { describe, expect, test } from "vitest";
import { formatTime } from "../../../../operator/reconcile/conditions.ts";
import {
  notApplied,
  readyGraceMs,
  sidecarsMissing,
} from "../../../../operator/reconcile/sidecar-conditions.ts";
import { survey } from "../../../../operator/reconcile/survey.ts";
import { pod, reporting, startMs } from "./reconcile-rig.ts";

const at = { generation: 1, leaderSinceMs: startMs, nowMs: startMs + 15_000 };
const restart = (name: string): string => `kubectl rollout restart deployment/${name} -n shop`;

describe("pods that still trust a replaced CA", () => {
  test("are named, with each restart command listed once", () => {
    const pods = ["b", "a"].map((name) => ({ pod: pod(name), restart: restart("web") }));
    const surveyed = survey([...pods, { pod: pod("merely-lost") }], at);
    const message =
      "The certificate authority was replaced, but these sidecars still trust the old one: pods a, b. " +
      `Replace the pods: ${restart("web")} (docs/operations/upgrade.md).`;
    const told = { reason: "AuthorityReplaced", message };
    expect(notApplied(surveyed, {})).toEqual({ status: "False", ...told });
    expect(sidecarsMissing(surveyed)).toEqual({ status: "True", ...told });
  });

  test("get at most three restart commands if they have many owners", () => {
    const pods = ["a", "b", "c", "d"].map((name) => ({ pod: pod(name), restart: restart(name) }));
    const { message = "" } = notApplied(survey(pods, at), {}) ?? {};
    expect(message.match(/kubectl/g)).toHaveLength(3);
    expect(message).toContain("; and more");
  });
});

test("the NoPods message quotes the selector that matches nothing", () => {
  const matchExpressions = [{ key: "tier", operator: "In" as const, values: ["a", "b"] }];
  const selector = { matchLabels: { app: "shopp" }, matchExpressions };
  expect(notApplied(survey([], at), selector)).toMatchObject({
    reason: "NoPods",
    message: expect.stringContaining("matches the selector app=shopp,tier in (a,b)."),
  });
});

test("an edit during a leader change keeps Ready until sidecars can receive it", () => {
  // The rollout began under the previous leader, long before this one was elected.
  const since = { lastTransitionTime: formatTime(startMs - 20_000), observedGeneration: 1 };
  const previous = [
    { type: "Ready", status: "True", reason: "Serving", message: "", ...since },
    { type: "Progressing", status: "True", reason: "ConfigNotApplied", message: "", ...since },
  ] as const;
  const graceAtMs = (nowMs: number): number => {
    const surveyed = survey([reporting("web", {})], { ...at, generation: 2, nowMs });
    return readyGraceMs(surveyed, previous, nowMs);
  };
  expect(graceAtMs(startMs + 1_000)).toBeGreaterThan(0);
  expect(graceAtMs(startMs + 60_000)).toBe(0);
});
