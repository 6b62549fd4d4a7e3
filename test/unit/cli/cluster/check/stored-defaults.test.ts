import { expect, test } from "vitest";
import {
  checkStoredDefaults,
  checkUnsharedTiers,
} from "../../../../../cli/cluster/check/stored-defaults.ts";
import { storedKinds } from "../../../../../resources/index.ts";
import { demandManifest } from "../../../../support/manifests.ts";
import { withAimedCommands } from "../../../../../cli/cluster/aimed-commands.ts";

const stored = { maxJobs: 10_000, maxBytes: "64Mi", maxAge: "1h", keys: { maxJobs: 100_000 } };
const keysOnly = `-p '{"spec":{"retention":{"keys":{"maxJobs":null}}}}'`;

function linesOf(spec: object, metadata: object = {}, kubeconfig = {}): string[] {
  const object = {
    metadata: { name: "mails", namespace: "shop", ...metadata },
    spec: { store: "Memory", ...spec },
  };
  return checkStoredDefaults([{ kind: "Demand", object }]).map(({ text }) =>
    withAimedCommands(text, kubeconfig),
  );
}

test("check prints the patch that removes the stored counts, for the cluster that it has read", () => {
  const kubeconfig = { path: "my config", context: "ann's" };
  expect(linesOf({ retention: stored }, {}, kubeconfig)).toEqual([
    expect.stringContaining("drop outcomes and idempotency keys before their age"),
    `kubectl --kubeconfig 'my config' --context 'ann'\\''s' -n shop patch ` +
      "demand.spillway.dev mails --type merge " +
      `-p '{"spec":{"retention":{"maxJobs":null,"keys":{"maxJobs":null}}}}'`,
  ]);
});

test("check leaves a limit alone that the user has chosen", () => {
  expect(linesOf({ retention: { ...stored, maxJobs: 500 } })[1]).toContain(keysOnly);
  const manifest = JSON.stringify({ spec: { retention: { maxJobs: 10_000 } } });
  const annotations = { "kubectl.kubernetes.io/last-applied-configuration": manifest };
  expect(linesOf({ retention: stored }, { annotations })[1]).toContain(keysOnly);
  const fieldsV1 = { "f:spec": { "f:retention": { "f:maxJobs": {} } } };
  const managedBy = (operation: string) =>
    linesOf({ retention: stored }, { managedFields: [{ operation, fieldsV1 }] })[1];
  expect(managedBy("Apply")).toContain(keysOnly);
  expect(managedBy("Update")).not.toContain(keysOnly);
});

test("check says nothing of a Demand without the stored counts", () => {
  expect(linesOf({})).toEqual([]);
  expect(linesOf({ retention: { maxAge: "1h", keys: {} } })).toEqual([]);
});

test("a Demand in PostgreSQL is valid with and without the stored counts, and needs no patch", () => {
  const isValid = (retention: object): boolean => {
    const { spec, ...rest } = demandManifest();
    const metadata = { name: "a", namespace: "b", uid: "c", resourceVersion: "1", generation: 1 };
    const inDatabase = { ...spec, store: "Postgres", retention };
    return storedKinds.Demand.read({ ...rest, metadata, spec: inDatabase }).ok;
  };
  expect([stored, {}, { maxJobs: 500 }].map(isValid)).toEqual([true, true, false]);
  expect(linesOf({ store: "Postgres", retention: stored })).toEqual([]);
});

function tier(spec: object, status?: object) {
  const object = { metadata: { name: "logins", namespace: "shop" }, spec, status };
  return [{ kind: "SessionTier", object } as const];
}

test("check prints the patch for the stored idle time only if a tier has redis", () => {
  const ttl = { idle: "30m" };
  expect(checkStoredDefaults(tier({ ttl }))).toEqual([]);
  expect(checkStoredDefaults(tier({ ttl, redis: {} }))[1]?.text).toBe(
    `kubectl -n shop patch sessiontier.spillway.dev logins --type merge -p '{"spec":{"ttl":{"idle":null}}}'`,
  );
});

test("check names the step that shares a tier, unless it is shared or has perPod", () => {
  const fine = [
    tier({}),
    tier({}, { shared: true }),
    tier({ perPod: true }, {}),
    tier({ relief: {} }, {}),
  ];
  expect(checkUnsharedTiers(fine.flat())).toEqual([]);
  expect(checkUnsharedTiers(tier({}, { shared: false }))[1]?.text).toBe(
    "kubectl -n shop get sessiontier.spillway.dev logins -o yaml | " +
      "kubectl -n shop replace --force -f -",
  );
});
