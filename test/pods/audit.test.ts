/**
 * The operator's roles are minimal: what they grant is held against what the API server's log shows
 * as used by all the other files here, and nothing was refused. So it runs after them, see
 * `audit-last.ts`.
 */
import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import type { ApiObject } from "../cluster/api-client.ts";
import { type AuditEvent, AuditLog } from "../cluster/audit-log.ts";
import { clusterWideSecrets, grantedTo, unused, wildcards } from "../cluster/permissions.ts";
import { expiringCaSecret } from "../support/expiring-ca.ts";
import { eventually } from "../support/eventually.ts";
import { isExcused, permissionGaps } from "../support/permission-gaps.ts";
import { installChart, optedInNamespace } from "./installed.ts";
import { kubectl, openedRig, read, systemNamespace } from "./pod-cluster.ts";
import { apply, applyPrograms, podTemplate } from "./program-pods.ts";
import { applyRoute, ends } from "./route.ts";

/** Of its ServiceAccount, and with what its roles and bindings begin. */
const operatorName = "spillway-operator";
const account = { namespace: systemNamespace, name: operatorName };
const scaled = "audit";
const user = `system:serviceaccount:${account.namespace}:${account.name}`;

/** An API client by kubectl, as far as roles are read. */
const api = {
  get: async (path: string): Promise<ApiObject> =>
    JSON.parse(kubectl(["get", "--raw", path])) as ApiObject,
  list: async (path: string): Promise<readonly ApiObject[]> =>
    (JSON.parse(kubectl(["get", "--raw", path])) as { items: readonly ApiObject[] }).items,
};

function readLog(): AuditEvent[] {
  const { auditFile } = openedRig();
  if (!existsSync(auditFile)) {
    throw new Error(
      `${auditFile}: the API server of this cluster writes no audit log. Let npm run test:pods ` +
        "bring a cluster up, or make one of test/pods/kind.yaml.",
    );
  }
  return new AuditLog(auditFile).read();
}

/** @returns lists that nobody asked for, since a watch began with them. */
function listsOfWatched(events: readonly AuditEvent[], granted: readonly string[]): string[] {
  const notUsed = new Set(unused(granted, events));
  return [...notUsed].filter((it) => {
    const watch = it.replace(/^list /, "watch ");
    return watch !== it && granted.includes(watch) && !notUsed.has(watch);
  });
}

/** A StatefulSet is given its least replicas; what else is scaled is a Deployment. */
async function scaleStatefulSet(): Promise<void> {
  optedInNamespace(scaled);
  applyPrograms(scaled);
  applyRoute(scaled);
  const template = podTemplate({ run: ["provider.ts"], labels: ends.does, graceSeconds: 1 });
  const selector = { matchLabels: ends.does };
  const spec = { serviceName: "does", replicas: 0, selector, template };
  apply(scaled, [{ apiVersion: "apps/v1", kind: "StatefulSet", metadata: { name: "does" }, spec }]);
  const targetRef = { kind: "StatefulSet", name: "does" };
  const scale = JSON.stringify({ spec: { scale: { targetRef, minReplicas: 1, maxReplicas: 2 } } });
  kubectl(["-n", scaled, "patch", "capability", "does", "--type=merge", "-p", scale]);
  await eventually(
    () =>
      read<{ spec: { replicas: number } }>(["statefulset/does", "-n", scaled]).spec.replicas > 0,
    { intervalMs: 1_000, what: "a replica" },
  );
  kubectl(["delete", "namespace", scaled, "--wait=false"]);
}

/** An operator comes to power over an authority that is due, and makes the next one. */
async function replaceDueAuthority(): Promise<void> {
  const own = ["-n", systemNamespace];
  const operator = [...own, "scale", "deployment/spillway-operator"];
  const pods = [...own, "wait", "pod", "-l", "app.kubernetes.io/component=operator"];
  kubectl([...operator, "--replicas=0"]);
  kubectl([...pods, "--for=delete", "--timeout=60s"]);
  const data = await expiringCaSecret("cluster");
  kubectl([...own, "patch", "secret", "spillway-authority", "-p", JSON.stringify({ data })]);
  kubectl([...operator, "--replicas=2"]);
  await eventually(
    () => {
      const secret = read<{ data: object }>(["secret", "spillway-authority", ...own]);
      expect(Object.keys(secret.data)).toContain("next.crt");
      return true;
    },
    { intervalMs: 1_000, what: "the next authority" },
  );
}

test("the roles grant what the operator used, and nothing else; nothing was refused", {
  timeout: 300_000,
}, async () => {
  installChart();
  await scaleStatefulSet();
  await replaceDueAuthority();
  const all = readLog();
  const events = all.filter((it) => it.user.username === user);
  const granted = await grantedTo(api, account);
  const without = permissionGaps(all, operatorName);
  const forbidden = events.filter(
    ({ annotations }) => annotations?.["authorization.k8s.io/decision"] === "forbid",
  );
  const refused = forbidden.filter((it) => !isExcused(it, without));
  // This API server streams lists as the beginning of a watch; where one does not, they are asked
  // for: test/cluster/audit.test.ts shows that way used.
  const streamed = listsOfWatched(events, granted);
  process.stdout.write(
    `audit: ${String(granted.length)} permissions granted, ${String(events.length)} requests, ` +
      `${String(refused.length)} refused, and ${String(forbidden.length - refused.length)} while ` +
      `roles were taken away or given (${String(without.length)} times)\n` +
      granted.map((it) => `audit:   ${it}${streamed.includes(it) ? " (streamed)" : ""}\n`).join(""),
  );
  const never = unused(granted, events).filter((it) => !streamed.includes(it));
  expect.soft(never).toEqual([]);
  expect.soft(wildcards(granted)).toEqual([]);
  expect.soft(clusterWideSecrets(granted)).toEqual([]);
  expect(refused.map(({ verb, requestURI }) => `${verb} ${requestURI}`)).toEqual([]);
});
