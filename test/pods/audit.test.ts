/**
 * The API server has refused none of the requests that the other files of this run made the
 * operator send. So this file runs last, see `audit-last.ts`. test/cluster/audit.test.ts shows that
 * the operator uses every permission that it has.
 */
import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import type { ApiObject } from "../cluster/api-client.ts";
import { type AuditEvent, AuditLog } from "../cluster/audit-log.ts";
import { clusterWideSecrets, grantedTo, wildcards } from "../cluster/permissions.ts";
import { isExcused, permissionGaps } from "../support/permission-gaps.ts";
import { installChart } from "./installed.ts";
import { kubectl, openedRig, systemNamespace } from "./pod-cluster.ts";

/** Of its ServiceAccount, and with what its roles and bindings begin. */
const operatorName = "spillway-operator";
const account = { namespace: systemNamespace, name: operatorName };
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

test("the operator's roles have no wildcards, and none of its requests was refused", async () => {
  installChart();
  const all = readLog();
  const events = all.filter((it) => it.user.username === user);
  const granted = await grantedTo(api, account);
  const without = permissionGaps(all, operatorName);
  const forbidden = events.filter(
    ({ annotations }) => annotations?.["authorization.k8s.io/decision"] === "forbid",
  );
  const refused = forbidden.filter((it) => !isExcused(it, without));
  expect(events.length).toBeGreaterThan(0);
  expect.soft(wildcards(granted)).toEqual([]);
  expect.soft(clusterWideSecrets(granted)).toEqual([]);
  expect(refused.map(({ verb, requestURI }) => `${verb} ${requestURI}`)).toEqual([]);
});
