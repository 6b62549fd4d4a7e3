/** Tests the CustomResourceDefinitions on a real API server. */
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { customResourceDefinition, definedKinds, storedKinds } from "../../resources/index.ts";
import { eventually } from "../support/eventually.ts";
import {
  capabilityManifest,
  demandManifest,
  type Json,
  tierManifest,
} from "../support/manifests.ts";
import { type ApiObject, type Cluster, startCluster } from "./index.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await startCluster();
});

afterAll(async () => {
  await cluster.stop();
});

const crdsPath = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const demandsPath = "/apis/spillway.dev/v1alpha1/namespaces/default/demands";
const capabilitiesPath = "/apis/spillway.dev/v1alpha1/namespaces/default/capabilities";
const example = join(import.meta.dirname, "../../examples/thumbnails");
const exampleFiles = ["-f", join(example, "demand.yaml"), "-f", join(example, "capability.yaml")];

/** A Demand named `name`. */
function demand(name: string, change: (manifest: Json) => void = () => {}): Json {
  return demandManifest((it) => {
    it.metadata.name = name;
    change(it);
  });
}

const ready = {
  type: "Ready",
  status: "True",
  observedGeneration: 1,
  lastTransitionTime: "2026-01-01T00:00:00Z",
  reason: "Serving",
  message: "",
};

describe("the CRDs", () => {
  test("are established, structural and fully accepted", async () => {
    const definitions = await cluster.admin.api.list(crdsPath);
    expect(definitions.map(({ metadata }) => metadata.name)).toEqual([
      "capabilities.spillway.dev",
      "demands.spillway.dev",
      "sessiontiers.spillway.dev",
    ]);
    for (const { status } of definitions) {
      const conditions = (status.conditions as { type: string; status: string }[]).map((it) => [
        it.type,
        it.status,
      ]);
      expect(conditions).toContainEqual(["Established", "True"]);
      expect(conditions).toContainEqual(["NamesAccepted", "True"]);
      expect(conditions.map(([type]) => type)).not.toContain("NonStructuralSchema");
    }
  });

  test("are stored as generated, so that drift can be detected", async () => {
    for (const kind of definedKinds) {
      const { metadata, spec } = customResourceDefinition(kind);
      const kept = await cluster.admin.api.get(`${crdsPath}/${metadata.name}`);
      expect(kept["spec"]).toEqual({ ...spec, conversion: { strategy: "None" } });
    }
  });

  test("are applied a second time without a change", async () => {
    const definition = customResourceDefinition("Demand");
    const path = `${crdsPath}/${definition.metadata.name}`;
    const before = await cluster.admin.api.get(path);
    await cluster.installCrds();
    expect((await cluster.admin.api.get(path)).metadata).toEqual(before.metadata);
  });

  test("document every field for kubectl explain", async () => {
    // What a server has is told a moment after it is there.
    const text = await eventually(
      async () => await cluster.admin.kubectl(["explain", "dmd.spec", "--recursive"]),
    );
    expect(text).toContain("KIND:       Demand");
    expect(text).toContain("progressTimeout\t<string>");
    const field = await cluster.admin.kubectl(["explain", "cap.spec.scale.idleAfter"]);
    expect(field).toContain("scaled down to minReplicas");
  });
});

describe("manifests", () => {
  test("of the example pass strict validation unchanged", async () => {
    const said = await cluster.admin.kubectl([
      "apply",
      "--dry-run=server",
      "--validate=strict",
      ...exampleFiles,
    ]);
    expect(said).toBe(
      "demand.spillway.dev/thumbnails created (server dry run)\n" +
        "capability.spillway.dev/thumbnails created (server dry run)\n",
    );
  });

  test("show the defaults that depend on no other field, and change nothing when applied again", async () => {
    await cluster.admin.kubectl(["apply", ...exampleFiles]);
    const first = await cluster.admin.api.get(`${demandsPath}/thumbnails`);
    const second = await cluster.admin.api.get(`${capabilitiesPath}/thumbnails`);
    const read = [storedKinds.Demand.read(first), storedKinds.Capability.read(second)];
    const [demandRead, capabilityRead] = read.map((it) => it.ok && it.resource.spec);
    expect(capabilityRead).toEqual(second["spec"]);
    const backoff = { initial: "200ms", factor: 2 };
    expect(first["spec"].retry).toEqual({ maxAttempts: 8, backoff });
    // The longest delay is at least the first one: it is filled in on reading.
    const retry = { maxAttempts: 8, backoff: { ...backoff, max: "10m" } };
    expect(first["spec"]).not.toHaveProperty("retention");
    expect(first["spec"]).not.toHaveProperty("deadLetter");
    const retention = { maxAge: "1h", maxBytes: "64Mi", keys: { maxAge: "24h" } };
    const deadLetter = { maxAge: "168h" };
    expect(demandRead).toEqual({ ...first["spec"], retry, retention, deadLetter });
    const said = await cluster.admin.kubectl(["apply", ...exampleFiles]);
    expect(said.match(/ unchanged$/gm)).toHaveLength(2);
    const again = await cluster.admin.api.get(`${demandsPath}/thumbnails`);
    expect(again.metadata).toEqual(first.metadata);
    const applied = await cluster.admin.kubectl(["apply", "--server-side", ...exampleFiles]);
    expect(applied).toContain("serverside-applied");
    const { generation } = (await cluster.admin.api.get(`${demandsPath}/thumbnails`)).metadata;
    expect(generation).toBe(first.metadata.generation);
  });

  test.each(["request", "response"])("cannot change their contract's %s", async (field) => {
    const name = `fixed-${field}`;
    await cluster.admin.api.create(demandsPath, demand(name));
    const change = { spec: { contract: { [field]: "images.v1.Other" } } };
    await expect(cluster.admin.api.merge(`${demandsPath}/${name}`, change)).rejects.toThrow(
      `spec.contract.${field}: Invalid value: "images.v1.Other": cannot be changed.`,
    );
    const source = { spec: { contract: { schema: { configMapRef: { key: "other.binpb" } } } } };
    await cluster.admin.api.merge(`${demandsPath}/${name}`, source);
  });

  test("cannot change or remove their store", async () => {
    const { api } = cluster.admin;
    await api.create(demandsPath, demand("stays"));
    const write = (store: string | null) => api.merge(`${demandsPath}/stays`, { spec: { store } });
    await expect(write("Postgres")).rejects.toThrow(/spec\.store: .*cannot be changed/);
    await expect(write(null)).rejects.toThrow(/spec\.store: .*is missing/);
    await write("Memory");
  });

  test("cannot change their contract's kind, or the name of a JSON contract", async () => {
    const { api } = cluster.admin;
    const typed = demand("stays-typed");
    const untyped = demand("stays-json");
    untyped.spec.contract = { json: "mail" };
    for (const manifest of [typed, untyped]) await api.create(demandsPath, manifest);
    for (const [name, contract] of [
      ["stays-json", { json: "other" }],
      ["stays-json", { json: null, ...typed.spec.contract }],
      ["stays-typed", { json: "mail", request: null, response: null, schema: null }],
    ]) {
      const changing = api.merge(`${demandsPath}/${name}`, { spec: { contract } });
      await expect(changing).rejects.toThrow(/spec\.contract\.json: .*cannot be changed/);
    }
    const found = ["get", "dmd", "-o", "wide", "--field-selector", "spec.contract.json=mail"];
    expect(await cluster.admin.kubectl(found)).toMatch(/JSON.*\nstays-json .* mail /);
  });

  test.each([
    ["demands", demandManifest],
    ["capabilities", capabilityManifest],
  ])("of the kind %s need no contract, and never get or lose one", async (plural, manifest) => {
    const { api } = cluster.admin;
    const path = `/apis/spillway.dev/v1alpha1/namespaces/default/${plural}`;
    for (const [name, first, later] of [
      ["never-gets", undefined, { json: "other" }],
      ["never-loses", { json: "other" }, null],
    ] as const) {
      const written = manifest(({ metadata, spec }) => {
        metadata.name = name;
        spec.contract = first;
      });
      await api.create(path, written);
      await api.merge(`${path}/${name}`, { spec: { selector: { matchLabels: { app: "next" } } } });
      await expect(api.merge(`${path}/${name}`, { spec: { contract: later } })).rejects.toThrow(
        /spec\.contract: .*cannot be added or removed/,
      );
      await api.delete(`${path}/${name}`);
    }
  });

  test.each([
    ["get relief", {}, { perPod: null, relief: {} }, "cannot be made shared"],
    ["lose perPod", {}, { perPod: null }, "cannot be made shared"],
    ["get perPod", { relief: {} }, { relief: null, perPod: true }, "cannot give each pod"],
    ["get disks", { perPod: false }, { relief: { aging: {} } }, "cannot be added or removed"],
    ["lose disks", { relief: { aging: {} } }, { relief: null }, "cannot be added or removed"],
  ])("of a SessionTier never %s later", async (what, first, change, says) => {
    const tiers = "/apis/spillway.dev/v1alpha1/namespaces/default/sessiontiers";
    const name = `never-${what.toLowerCase().replace(" ", "-")}`;
    const tier = tierManifest(({ metadata, spec }) => {
      metadata.name = name;
      Object.assign(spec, first);
    });
    await cluster.admin.api.create(tiers, tier);
    const changed = cluster.admin.api.merge(`${tiers}/${name}`, { spec: change });
    await expect(changed).rejects.toThrow(says);
  });

  test("of a SessionTier with `relief` cannot change their hash seed", async () => {
    const tiers = "/apis/spillway.dev/v1alpha1/namespaces/default/sessiontiers";
    const change = async (name: string, first: object, table: object) => {
      const tier = tierManifest((it) => Object.assign(it.spec, first));
      await cluster.admin.api.create(tiers, { ...tier, metadata: { name } });
      return cluster.admin.api.merge(`${tiers}/${name}`, { spec: { table } });
    };
    const seed = { hashSeed: "5f3a09c2d41b7e86" };
    const other = { hashSeed: "0123456789abcdef" };
    const seeded = { relief: {}, table: seed };
    const refused = /spec\.table\.hashSeed: .*cannot be changed/;
    await expect(change("gets-seed", { relief: {} }, seed)).rejects.toThrow(refused);
    await expect(change("other-seed", seeded, other)).rejects.toThrow(refused);
    await change("same-seed", seeded, { entryCount: 20 });
    await change("unshared-seed", { table: seed }, other);
  });

  test("can be listed by short name, category and the fields of their route", async () => {
    await cluster.admin.kubectl(["apply", ...exampleFiles]);
    const names = async (...args: string[]): Promise<string> =>
      (await cluster.admin.kubectl(["get", "-o", "name", ...args])).trim();
    const both = "capability.spillway.dev/thumbnails";
    expect(await names("cap")).toBe(both);
    expect(await names("spillway")).toContain(both);
    expect(await names("all")).toContain(both);
    const route = "spec.contract.request=thumbnails.v1.ThumbnailRequest,spec.paused=false";
    expect(await names("dmd", "--field-selector", route)).toBe("demand.spillway.dev/thumbnails");
    const target = "spec.scale.targetRef.name=worker";
    expect(await names("cap", "--field-selector", target)).toBe("");
  });
});

describe("a status", () => {
  const status = {
    observedGeneration: 1,
    selectedPods: 2,
    jobs: { ready: 7, running: 3, dead: 1, delayed: 0 },
    connectedWorkers: 4,
    workerDeficit: 0,
    oldestReadySince: "2026-01-01T00:00:00Z",
    conditions: [ready],
  };

  test("is written by /status only, and /status writes nothing else", async () => {
    const made = await cluster.admin.api.create(
      demandsPath,
      demand("told", (it) => (it.status = status)),
    );
    expect(made["status"]).toBeUndefined();
    const path = `${demandsPath}/told`;
    await cluster.admin.api.merge(path, { status });
    expect((await cluster.admin.api.get(path))["status"]).toBeUndefined();
    const told = await cluster.admin.api.merge(`${path}/status`, {
      status,
      spec: { paused: true },
      metadata: { labels: { changed: "yes" } },
    });
    expect(told["status"]).toEqual(status);
    expect(told["spec"].paused).toBe(false);
    expect(told.metadata.generation).toBe(1);
    expect(storedKinds.Demand.read(told).resource.status).toEqual(status);
  });

  test("is printed in columns, more of them with -o wide", async () => {
    await cluster.admin.api.create(demandsPath, demand("shown"));
    await cluster.admin.api.merge(`${demandsPath}/shown/status`, { status });
    const [head, row] = await tableOf("dmd", "shown");
    expect(head).toEqual(
      "NAME READY REASON STORE JOBS-READY JOBS-RUNNING JOBS-DEAD WORKERS AGE".split(" "),
    );
    expect(row?.slice(0, -1)).toEqual("shown True Serving Memory 7 3 1 4".split(" "));
    const [wide] = await tableOf("dmd", "shown", "-o", "wide");
    expect(wide).toContain("OLDEST");
    expect(wide).toContain("REQUEST");
  });

  test("with a duplicate condition type, an invalid value or a negative count is refused", async () => {
    await cluster.admin.api.create(demandsPath, demand("odd"));
    const write = async (part: object): Promise<ApiObject> =>
      await cluster.admin.api.merge(`${demandsPath}/odd/status`, { status: part });
    await expect(write({ conditions: [ready, ready] })).rejects.toThrow("Duplicate value");
    await expect(write({ conditions: [{ ...ready, reason: "no word" }] })).rejects.toThrow(
      "should match",
    );
    await expect(write({ conditions: [{ ...ready, status: "Maybe" }] })).rejects.toThrow(
      'supported values: "True", "False", "Unknown"',
    );
    await expect(write({ connectedWorkers: -1 })).rejects.toThrow("greater than or equal to 0");
    await expect(write({ oldestReadySince: "yesterday" })).rejects.toThrow("date-time");
  });

  test("of a SessionTier shows how full its tables are", async () => {
    const path = "/apis/spillway.dev/v1alpha1/namespaces/default/sessiontiers";
    await cluster.admin.api.create(path, tierManifest());
    const counts = { selectedPods: 2, fronts: 2, entries: 12, capacity: 20_000 };
    const reads = { hits: Number.MAX_SAFE_INTEGER, misses: 3, evictions: 1 };
    const whole = { observedGeneration: 1, ...counts, ...reads, conditions: [ready] };
    const told = await cluster.admin.api.merge(`${path}/carts/status`, { status: whole });
    expect(storedKinds.SessionTier.read(told).resource.status).toEqual(whole);
    const [head, row] = await tableOf("tier", "carts");
    expect(head).toEqual(
      "NAME READY REASON FRONTS SESSIONS CAPACITY HITS EVICTIONS AGE".split(" "),
    );
    const shown = `carts True Serving 2 12 20000 ${Number.MAX_SAFE_INTEGER} 1`;
    expect(row?.slice(0, -1)).toEqual(shown.split(" "));
  });

  test("of a Capability stores every field that the operator writes", async () => {
    const whole = {
      observedGeneration: 1,
      selectedPods: 3,
      workers: 3,
      connections: 6,
      running: 2,
      multicast: { reachable: 1, unreachable: 2 },
      scale: {
        currentReplicas: 3,
        desiredReplicas: 4,
        quiescingPods: 0,
        idleSince: "2026-01-01T00:00:00Z",
        lastScaleTime: "2026-01-01T00:00:00Z",
      },
      conditions: [ready],
    };
    await cluster.admin.api.create(capabilitiesPath, capabilityManifest());
    const path = `${capabilitiesPath}/thumbnailer/status`;
    const told = await cluster.admin.api.merge(path, { status: whole });
    expect(told["status"]).toEqual(whole);
    expect(storedKinds.Capability.read(told).resource.status).toEqual(whole);
  });
});

/** What `kubectl get` prints: cells by row, the head first. */
async function tableOf(...args: string[]): Promise<string[][]> {
  const text = await cluster.admin.kubectl(["get", ...args]);
  return text
    .trim()
    .split("\n")
    .map((line) => line.split(/\s+/));
}

describe("an object created before a stricter validation rule", () => {
  test("can still be updated, but the affected field only to a valid value", async () => {
    const path = `${demandsPath}/old`;
    await cluster.admin.api.create(
      demandsPath,
      demand("old", ({ spec }) => {
        spec.maxProviders = 50;
        spec.lease = { duration: "30m" };
      }),
    );
    await tighten((spec) => {
      spec.properties.maxProviders.maximum = 20;
      spec.properties.lease.properties.duration["x-kubernetes-validations"].push({
        rule: "duration(self) <= duration('10m')",
        message: "is out of range",
      });
    });
    const tooMany = demand("new", ({ spec }) => (spec.maxProviders = 50));
    await eventually(async () => {
      const made = cluster.admin.api.create(`${demandsPath}?dryRun=All`, tooMany);
      await expect(made).rejects.toThrow("less than or equal to 20");
      return true;
    });
    await cluster.admin.api.merge(path, { metadata: { labels: { team: "images" } } });
    const paused = await cluster.admin.api.merge(path, { spec: { paused: true } });
    expect(paused["spec"]).toMatchObject({ paused: true, maxProviders: 50 });
    await cluster.admin.api.merge(`${path}/status`, { status: { conditions: [ready] } });
    const raise = cluster.admin.api.merge(path, { spec: { maxProviders: 60 } });
    await expect(raise).rejects.toThrow("less than or equal to 20");
    const longer = cluster.admin.api.merge(path, { spec: { lease: { duration: "20m" } } });
    await expect(longer).rejects.toThrow("is out of range");
    await cluster.admin.api.merge(path, { spec: { maxProviders: 20, lease: { duration: "5m" } } });
  });
});

/** Installs a definition of the Demand whose spec is stricter. */
async function tighten(change: (spec: Json) => void): Promise<void> {
  const definition: Json = structuredClone(customResourceDefinition("Demand"));
  change(definition.spec.versions[0].schema.openAPIV3Schema.properties.spec);
  await cluster.admin.api.apply(`${crdsPath}/${definition.metadata.name}`, definition, "kubectl");
}
