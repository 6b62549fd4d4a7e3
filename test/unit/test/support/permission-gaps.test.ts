import { describe, expect, test } from "vitest";
import type { AuditEvent } from "../../../cluster/audit-log.ts";
import { isExcused, maxGapMs, permissionGaps } from "../../../support/permission-gaps.ts";

const prefix = "spillway-operator";
const system = "spillway-system";
const begin = Date.parse("2026-01-01T00:00:00Z");

/** The object that a request refers to. */
interface Target {
  readonly name?: string;
  readonly namespace?: string;
}

function at(ms: number): string {
  return new Date(begin + ms).toISOString();
}

/** A request for a binding that took 10 ms. */
function written(verb: string, ms: number, target: Target = {}, code = 200): AuditEvent {
  const { name = prefix, namespace } = target;
  return {
    auditID: "",
    stage: "ResponseComplete",
    verb,
    requestURI: "",
    user: { username: "administrator" },
    objectRef: {
      apiGroup: "rbac.authorization.k8s.io",
      resource: namespace === undefined ? "clusterrolebindings" : "rolebindings",
      name,
      ...(namespace === undefined ? {} : { namespace }),
    },
    responseStatus: { code },
    requestReceivedTimestamp: at(ms),
    stageTimestamp: at(ms + 10),
  };
}

/** Whether a refusal at a time is excused by a log. */
function excuses(log: readonly AuditEvent[], ms: number, namespace?: string): boolean {
  const request = {
    ...written("get", ms),
    objectRef: namespace === undefined ? {} : { namespace },
  };
  return isExcused(request, permissionGaps(log, prefix));
}

const gone = written("delete", 100_000);
/** Helm uses server-side apply, so a patch also creates a missing object. */
const given = written("patch", 110_000);

describe("a denied request of the operator is excused", () => {
  test.each(["create", "patch", "update"])(
    "while a role binding is deleted, until its %s",
    (verb) => {
      const log = [gone, written(verb, 110_000)];
      const times = [99_999, 100_000, 111_000, 112_010, 112_011];
      expect(times.map((ms) => excuses(log, ms))).toEqual([false, true, true, true, false]);
    },
  );

  test("only for a limited time if the binding is not restored", () => {
    const times = [100_000 + maxGapMs, 100_001 + maxGapMs];
    expect(times.map((ms) => excuses([gone], ms))).toEqual([true, false]);
  });

  test("after an uninstall and at a much later install, but not in between", () => {
    const log = [gone, written("create", 900_000)];
    const times = [130_000, 500_000, 899_999, 900_000, 902_010, 902_011];
    expect(times.map((ms) => excuses(log, ms))).toEqual([true, false, false, true, true, false]);
  });

  test("only in the namespace whose binding was deleted", () => {
    const log = [written("delete", 100_000, { namespace: system })];
    expect(excuses(log, 101_000, system)).toBe(true);
    expect(excuses(log, 101_000, "shop")).toBe(false);
    expect(excuses(log, 101_000)).toBe(false);
  });
});

/** A role as an upgrade leaves it, which grants to get these resources. */
function role(ms: number, resources: readonly string[]): AuditEvent {
  const verbs = ["get"];
  const apiGroups = [""];
  return {
    ...written("patch", ms),
    objectRef: { apiGroup: "rbac.authorization.k8s.io", resource: "clusterroles", name: prefix },
    responseObject: { rules: [{ verbs, apiGroups, resources }] },
  };
}

test("for a minute after an upgrade, only for the permissions that it removed", () => {
  const log = [
    role(100_000, ["pods", "secrets"]),
    role(200_000, ["pods"]),
    role(300_000, ["pods"]),
  ];
  const times = permissionGaps(log, prefix);
  const isFree = (ms: number, resource: string): boolean =>
    isExcused({ ...written("get", ms), objectRef: { resource } }, times);
  expect([199_999, 200_000, 260_000, 260_001, 300_000].map((ms) => isFree(ms, "secrets"))).toEqual([
    ...[false, true, true],
    ...[false, false],
  ]);
  expect(isFree(200_001, "pods")).toBe(false);
});

describe("a denied request of the operator is not excused", () => {
  test("after an upgrade, which rewrites every binding", () => {
    const log = [gone, given, written("patch", 300_000), written("patch", 600_000)];
    const times = [112_011, 200_000, 300_001, 450_000, 600_001, 700_000];
    expect(times.map((ms) => excuses(log, ms))).toEqual(times.map(() => false));
  });

  test("outside the discovery agent's namespace when the agent's binding is deleted", () => {
    const agents = { name: `${prefix}-discovery`, namespace: "agents" };
    const log = [written("delete", 100_000, agents), written("patch", 400_000)];
    expect(excuses(log, 101_000)).toBe(false);
    expect(excuses(log, 101_000, system)).toBe(false);
    expect(excuses(log, 101_000, "agents")).toBe(true);
    expect(excuses(log, 300_000, "agents")).toBe(false);
  });

  test("when one binding is restored and the other was never deleted", () => {
    const own = { namespace: system };
    const log = [gone, written("patch", 105_000, own), given, written("patch", 120_000, own)];
    const times = permissionGaps(log, prefix);
    const toMs = begin + 112_010;
    expect(times).toEqual([{ namespace: undefined, fromMs: begin + 100_000, toMs }]);
  });

  test("after a delete that returned 404, or that removed an unrelated object", () => {
    const pod = { ...gone, objectRef: { resource: "pods", name: prefix, namespace: system } };
    const log = [
      written("delete", 100_000, {}, 404),
      written("delete", 100_000, { name: "other" }),
      { ...gone, stage: "ResponseStarted" as const },
      pod,
    ];
    expect(permissionGaps(log, prefix)).toEqual([]);
  });
});
