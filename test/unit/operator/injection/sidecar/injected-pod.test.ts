import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  at,
  injectedPod,
  injectionPatch,
  type Json,
  listAt,
  refusalsOf,
  stringsAt,
} from "../../../../../operator/injection/index.ts";
import { injectionSettings as settings, plainPod } from "../injection-settings.ts";
import { podShapes } from "../../../../cluster/pod-shapes.ts";

const mounts = [
  { name: "spillway-shm", mountPath: "/dev/shm" },
  { name: "own", mountPath: "/dev/shm" },
  { name: "data", mountPath: "/data" },
];

/** A list, an empty field, or no field at all. */
const listOf = (member: fc.Arbitrary<object>): fc.Arbitrary<unknown> =>
  fc.option(fc.oneof(fc.array(member, { maxLength: 3 }), fc.constant(null)), { nil: undefined });

const names = fc.constantFrom("app", "spillway-sidecar", "spillway-shm", "data", "SPILLWAY_SOCKET");
const container = fc.record({
  name: names,
  volumeMounts: listOf(fc.constantFrom(...mounts)),
  env: listOf(fc.record({ name: names, value: fc.string() })),
});
const marks = fc.option(
  fc.dictionary(
    fc.constantFrom("spillway.dev/inject", "spillway.dev/injected", "spillway.dev/shm-size", "app"),
    fc.constantFrom("true", "false", "1Gi", "x"),
  ),
);

/** Pods of any kind, the odd ones too. */
const pods = fc
  .record({
    metadata: fc.option(fc.record({ labels: marks, annotations: marks }), { nil: undefined }),
    spec: fc.record({
      containers: fc.array(container, { maxLength: 9 }),
      initContainers: listOf(container),
      volumes: listOf(fc.record({ name: names })),
      securityContext: fc.option(
        fc.record({
          supplementalGroups: listOf(fc.constantFrom<never>(65_532 as never, 1 as never)),
        }),
      ),
    }),
  })
  .map((pod) => JSON.parse(JSON.stringify(pod)) as Json);

describe("injection", () => {
  test("is idempotent for any pod", async () => {
    await fc.assert(
      fc.property(pods, (pod) => {
        const once = injectedPod(pod, settings);
        expect(injectionPatch(once, settings)).toEqual([]);
        expect(injectedPod(once, settings)).toEqual(once);
      }),
    );
  });

  test("only adds to a pod, and removes nothing", async () => {
    await fc.assert(
      fc.property(pods, (pod) => {
        expect(contains(injectedPod(pod, settings), pod)).toBe(true);
      }),
    );
  });

  test("does not mutate its input", () => {
    for (const { pod } of podShapes) {
      const before = JSON.stringify(pod);
      injectedPod(pod, settings);
      expect(JSON.stringify(pod)).toBe(before);
    }
  });

  test("refuses none of the supported pod shapes", () => {
    for (const { name, pod } of podShapes) expect(refusalsOf(pod, settings), name).toEqual([]);
  });

  test("leaves pods that opt out, and mirrors of static pods, as they are", () => {
    const labels = { "spillway.dev/inject": "false" };
    const annotations = { "kubernetes.io/config.mirror": "hash" };
    expect(injectionPatch(plainPod({}, { labels }), settings)).toEqual([]);
    expect(injectionPatch(plainPod({}, { annotations }), settings)).toEqual([]);
  });
});

/** Whether everything of one is in the other, members of lists wherever they are. */
function contains(whole: Json | undefined, part: Json): boolean {
  if (part === null) return true;
  if (Array.isArray(part)) {
    return (part as Json[]).every((it) => listAt(whole, []).some((other) => contains(other, it)));
  }
  if (typeof part !== "object") return whole === part;
  return Object.entries(part).every(([key, value]) => contains(at(whole, [key]), value));
}

describe("an injected pod", () => {
  const sidecarOf = (pod: Json, more: object = {}): Json =>
    at(injectedPod(pod, { ...settings, ...more }), ["spec", "initContainers", 0]) ?? {};
  const argsOf = (pod: Json, more: object = {}): readonly Json[] =>
    listAt(sidecarOf(pod, more), ["args"]);
  const annotated = (annotations: object): Json => plainPod({}, { annotations });

  test("has the sidecar as its first init container, with restartPolicy Always", () => {
    const pod = plainPod({ initContainers: [{ name: "first" }] });
    const list = listAt(injectedPod(pod, settings), ["spec", "initContainers"]);
    expect(list.map((it) => at(it, ["name"]))).toEqual(["spillway-sidecar", "first"]);
    expect(at(list[0], ["restartPolicy"])).toBe("Always");
  });

  test("requests memory for the default table or an annotated volume, and limits it by the volume", () => {
    const memoryOf = (pod: Json): unknown[] => {
      const resources = at(sidecarOf(pod), ["resources"]);
      return ["requests", "limits"].map((it) => at(resources, [it, "memory"]));
    };
    expect(memoryOf(plainPod())).toEqual(["144Mi", "576Mi"]);
    expect(memoryOf(annotated({ "spillway.dev/shm-size": "1Gi" }))).toEqual(["1152Mi", "1536Mi"]);
    const odd = annotated({ "spillway.dev/shm-size": "1048577" });
    expect(memoryOf(odd)).toEqual(["135266305", "537919489"]);
    const limited = annotated({ "spillway.dev/memory-limit": "1Gi" });
    expect(memoryOf(limited)).toEqual(["144Mi", "1Gi"]);
  });

  test("has a startup probe that passes without an operator", () => {
    const probed = ["startupProbe", "httpGet", "path"];
    expect(at(sidecarOf(plainPod()), probed)).toBe("/healthz");
  });

  test("is ready once it is configured, so that a rollout without an operator waits", () => {
    const probed = ["readinessProbe", "httpGet", "path"];
    expect(at(sidecarOf(plainPod()), probed)).toBe("/readyz?configured");
  });

  test("opens an HTTP port for the application only with the annotation", () => {
    expect(JSON.stringify(argsOf(plainPod()))).not.toContain("--http");
    expect(argsOf(annotated({ "spillway.dev/http-port": "8099" }))).toEqual(
      expect.arrayContaining(["--http-port=8099", "--http-token-file=/run/spillway/token"]),
    );
  });

  test("has no variable of AWS, which would capture its real SQS queues", () => {
    expect(JSON.stringify(injectedPod(plainPod(), settings))).not.toContain("AWS_");
  });

  test("gets the multicast and discovery agent flags from the settings", () => {
    expect(JSON.stringify(argsOf(plainPod()))).not.toMatch(/multicast|discovery/);
    const more = { multicast: "false", discoveryAgentPort: "17081" };
    expect(argsOf(plainPod(), more)).toEqual(
      expect.arrayContaining(["--no-multicast", "--discovery-agent=$(HOST_IP):17081"]),
    );
    expect(JSON.stringify(sidecarOf(plainPod(), more))).toContain("status.hostIP");
  });

  test("adds the sidecar's group to the application's supplemental groups", () => {
    const groups = ["spec", "securityContext", "supplementalGroups"];
    const pod = plainPod({ securityContext: { supplementalGroups: [7] } });
    expect(at(injectedPod(pod, settings), groups)).toEqual([7, 65_532]);
    expect(at(injectedPod(pod, settings), ["spec", "securityContext", "fsGroup"])).toBeUndefined();
  });

  test("makes the application kubectl's default container, unless one is already set", () => {
    const key = "kubectl.kubernetes.io/default-container";
    const chosen = (pod: Json): unknown =>
      stringsAt(injectedPod(pod, settings), ["metadata", "annotations"]).get(key);
    expect(chosen(plainPod())).toBe("app");
    expect(chosen(annotated({ [key]: "other" }))).toBe("other");
  });

  describe("the annotation for the cluster autoscaler", () => {
    const key = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes";
    const safeOf = (pod: Json): string[] | undefined =>
      stringsAt(injectedPod(pod, settings), ["metadata", "annotations"]).get(key)?.split(",");
    const injected = listAt(injectedPod(plainPod(), settings), ["spec", "volumes"])
      .filter((volume) => at(volume, ["emptyDir"]) !== undefined)
      .map((volume) => at(volume, ["name"]));

    test("marks every injected emptyDir as safe to evict, and none of the application's", () => {
      expect(safeOf(plainPod({ volumes: [{ name: "cache", emptyDir: {} }] }))).toEqual(injected);
      expect(safeOf(annotated({ [key]: "" }))).toEqual(injected);
    });

    test("retains the volumes that the user marked, and names none twice", () => {
      const safe = safeOf(annotated({ [key]: "cache,spillway-run" }));
      expect(safe?.toSorted()).toEqual(["cache", ...injected.map(String)].toSorted());
    });

    test("does not repeat a huge value in the webhook's response", () => {
      const patch = injectionPatch(annotated({ [key]: "x".repeat(1_000_000) }), settings);
      expect(JSON.stringify(patch).length).toBeLessThan(10_000);
    });
  });

  test("mounts only volumes that exist", () => {
    for (const { pod } of podShapes) {
      const injected = injectedPod(pod, settings);
      const volumes = listAt(injected, ["spec", "volumes"]).map((it) => at(it, ["name"]));
      expect(new Set(volumes).size).toBe(volumes.length);
      const places = listAt(sidecarOf(pod), ["volumeMounts"]);
      for (const mount of places) expect(volumes).toContain(at(mount, ["name"]));
    }
  });
});
