import { describe, expect, test } from "vitest";
import {
  check,
  type Checked,
  definedKinds,
  type FieldRefusal,
  formatRefusal,
  schemas,
  storedKinds,
} from "../../../resources/index.ts";
import { badManifest, badManifests } from "./bad-manifests.ts";
import {
  capabilityManifest,
  demandManifest,
  type Json,
  tierManifest,
} from "../../support/manifests.ts";

/** The refusals as `up` tells them, without their places. */
function sentences(checked: Checked<unknown>): string[] {
  return checked.ok ? [] : checked.refusals.map((it) => `${formatRefusal(it)}. ${it.remedy}`);
}

test("a resource with fields added by the API server is accepted", () => {
  const manifest = demandManifest((it) => {
    it.metadata.uid = "3f0c";
    it.metadata.namespace = "shop";
    it.status = { selectedPods: 3 };
  });
  expect(check(schemas.Demand, manifest).ok).toBe(true);
});

test.for([
  ["Demand", demandManifest],
  ["Capability", capabilityManifest],
] as const)("a %s without a contract has the JSON contract of its name", ([kind, manifest]) => {
  const written = manifest((it) => {
    it.metadata.name = "mails";
    delete it.spec.contract;
  });
  const spec = { contract: { json: "mails" } };
  expect(check<unknown>(schemas[kind], written)).toMatchObject({ value: { spec } });
  const metadata = {
    name: "mails",
    namespace: "shop",
    uid: "1",
    resourceVersion: "1",
    generation: 1,
  };
  expect(storedKinds[kind].read({ ...written, metadata })).toMatchObject({ resource: { spec } });
});

test("an omitted upper limit is raised to the field that must not exceed it", () => {
  const demand = demandManifest((it) => {
    it.spec.lease = { progressTimeout: "1h" };
    it.spec.retry = { backoff: { initial: "20m" } };
  });
  expect(check(schemas.Demand, demand)).toMatchObject({
    ok: true,
    value: {
      spec: {
        lease: { maxRuntime: "1h" },
        retry: { backoff: { max: "20m" } },
      },
    },
  });
});

test("a SessionTier shares its sessions unless it has perPod", () => {
  const { spec, ...rest } = tierManifest();
  const reliefOf = (fields: object) => {
    const checked = check(schemas.SessionTier, { ...rest, spec: { front: spec.front, ...fields } });
    return checked.ok ? checked.value.spec.relief : checked.refusals;
  };
  const stated = reliefOf({ relief: {} });
  expect(stated).toMatchObject({ expansion: { minReplicas: 3 } });
  const shared = [{}, { perPod: false }, { redis: {} }, { relay: {} }];
  expect(shared.map(reliefOf)).toEqual(shared.map(() => stated));
  expect(reliefOf({ perPod: true })).toBeUndefined();
});

describe.each(definedKinds)("a %s is refused with the documented message", (kind) => {
  test.each(badManifests[kind])("for $name", (bad) => {
    const checked = check<unknown>(schemas[kind], badManifest(kind, bad));
    expect(sentences(checked)).toEqual([bad.up]);
  });
});

test("`spillway up` gives the same custom messages as the API server, apart from details", () => {
  const facts = / \((it is|allowed:) [^)]*\)/;
  const own = Object.values(badManifests)
    .flat()
    .filter(({ server }) => server.endsWith("."));
  expect(own.length).toBeGreaterThan(20);
  for (const { up, server } of own) {
    const words =
      /Invalid value: (?:"[^"]*": |[0-9]+: )?(?:.* evaluating rule: )?(.*)$/.exec(server)?.[1] ??
      "";
    expect(up.replace(facts, ""), server).toContain(words.replace(facts, ""));
  }
});

const oneApp = (over: object): Json => ({
  apps: [{ name: "web", labels: { app: "web" }, command: ["node", "web.ts"], ...over }],
});

const refusedApps: readonly [string, Json, Partial<FieldRefusal>][] = [
  [
    "a command that is a string",
    oneApp({ command: "node web.ts" }),
    { field: "apps[0].command", value: '"node web.ts"', remedy: expect.stringContaining("a list") },
  ],
  [
    "a variable that up sets itself",
    oneApp({ env: { PORT: "1" } }),
    { field: "apps[0].env", bound: "none of SPILLWAY_SOCKET, PORT, PATH, HOME" },
  ],
  ["a mistyped field", oneApp({ prot: 8080 }), { field: "apps[0].prot", remedy: "Write port." }],
  [
    "too many replicas of all programs together",
    { apps: [...oneApp({ replicas: 40 }).apps, ...oneApp({ replicas: 40 }).apps] },
    { field: "apps", bound: "64", remedy: expect.stringContaining("`replicas`") },
  ],
  ["no programs at all", { apps: [] }, { field: "apps", bound: "1 to 64 entries" }],
];

test.each(refusedApps)("apps.yaml is refused for %s", (_name, file, expected) => {
  const checked = check(schemas.apps, file);
  expect(checked).toMatchObject({ ok: false, refusals: [expected] });
});

test("an environment variable that is not a string is refused without revealing its value", () => {
  const checked = check(schemas.apps, oneApp({ env: { TOKEN: 12345 } }));
  expect(checked).toMatchObject({ ok: false, refusals: [{ field: "apps[0].env.TOKEN" }] });
  expect(JSON.stringify(checked)).not.toContain("12345");
});

test("a document with many errors is refused with the first twenty", () => {
  const manifest = demandManifest((it) => {
    for (let index = 0; index < 100; index++) it.spec[`wrong${index}`] = 1;
  });
  const checked = check(schemas.Demand, manifest);
  expect(checked.ok ? 0 : checked.refusals.length).toBe(20);
});
