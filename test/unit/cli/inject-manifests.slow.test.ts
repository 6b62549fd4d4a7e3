import { describe, expect, test } from "vitest";
import { parse, parseAllDocuments, stringify } from "yaml";
import { injectedPod, type Json } from "../../../operator/injection/index.ts";
import { injectManifests } from "../../../cli/inject-manifests.ts";
import {
  injectionSettings as settings,
  plainPod,
} from "../operator/injection/injection-settings.ts";
import { podShapes } from "../../cluster/pod-shapes.ts";
import { facts } from "./message-facts.ts";

const inject = (text: string): string => injectManifests("app.yaml", text, settings).text;

const deployment = `# The shop's front.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web # its name
spec:
  replicas: 2
  template:
    metadata:
      labels: { app: web, on: "yes" }
    spec:
      containers:
      - name: web
        image: 'localhost/web:1' # pinned
        args:
        - --mode=0644
      volumes:
      - name: data
        configMap: { name: data, defaultMode: 0644 }
`;

const other = `apiVersion: v1
kind: ConfigMap
metadata:
  name: other
data:
  yes: on
  big: 12345678901234567890
`;

const sidecars = (text: string): number => text.split("name: spillway-sidecar\n").length - 1;

describe("manifests", () => {
  test("keep their content, comments and formatting", () => {
    const printed = inject(`${deployment}---\n${other}`);
    const changed = `labels: { app: web, on: "yes" }`;
    for (const line of deployment.split("\n")) {
      if (!line.includes(changed)) expect(printed).toContain(line);
    }
    expect(printed).toContain(`{ app: web, on: "yes", spillway.dev/injected: "true" }`);
    expect(printed.endsWith(`---\n${other}`)).toBe(true);
  });

  test("without a pod are printed unchanged", () => {
    const text = `a: [1,2 ]\n---\n${other}---\n`;
    expect(inject(text)).toBe(text);
    expect(inject("")).toBe("");
  });

  test("that are already injected are printed unchanged", () => {
    const once = inject(deployment);
    expect(sidecars(once)).toBe(1);
    expect(inject(once)).toBe(once);
  });

  test.each(podShapes)("with $name get the same injection as the pod itself", ({ pod }) => {
    expect(parse(inject(stringify(pod)))).toEqual(injectedPod(pod, settings));
    expect(JSON.parse(inject(JSON.stringify(pod)))).toEqual(injectedPod(pod, settings));
  });

  test("of every workload kind get a sidecar in their pod template", () => {
    const template = { spec: { containers: [{ name: "app", image: "localhost/app:1" }] } };
    const manifests = [
      ...["Deployment", "StatefulSet", "DaemonSet", "ReplicaSet"].map((kind) => ({
        apiVersion: "apps/v1",
        kind,
        spec: { template },
      })),
      { apiVersion: "batch/v1", kind: "Job", spec: { template } },
      { apiVersion: "batch/v1", kind: "CronJob", spec: { jobTemplate: { spec: { template } } } },
      { apiVersion: "v1", kind: "List", items: [plainPod(), { kind: "Service" }, plainPod()] },
      // Not Kubernetes' own kinds.
      { apiVersion: "example.com/v1", kind: "Deployment", spec: { template } },
    ];
    const documents = parseAllDocuments(inject(manifests.map((it) => stringify(it)).join("---\n")));
    expect(documents.map((it) => sidecars(String(it)))).toEqual([1, 1, 1, 1, 1, 1, 2, 0]);
  });

  test("that opt out stay as they are", () => {
    const text = stringify(plainPod({}, { labels: { "spillway.dev/inject": "false" } }));
    expect(inject(text)).toBe(text);
  });

  test("with YAML anchors get a sidecar at each alias", () => {
    const text = `apiVersion: v1
kind: List
items:
- &pod
  apiVersion: v1
  kind: Pod
  metadata: {name: one, labels: &labels {app: web}}
  spec: {containers: [{name: app, image: "localhost/app:1"}]}
- *pod
`;
    const printed = inject(text);
    expect(sidecars(stringify(parse(printed)))).toBe(2);
  });

  test("with fields that are empty get them filled", () => {
    const text = `apiVersion: v1
kind: Pod
metadata:
  name: app
  labels:
spec:
  containers:
  - name: app
    image: localhost/app:1
    env:
`;
    expect(parse(inject(text)).metadata.labels).toEqual({ "spillway.dev/injected": "true" });
  });
});

test("have their pods and documents counted, also if there is no pod", () => {
  const of = (text: string) => {
    const { podCount, documentCount } = injectManifests("app.yaml", text, settings);
    return [podCount, documentCount];
  };
  expect(of(`${deployment}---\n${other}`)).toEqual([1, 2]);
  expect(of(other)).toEqual([0, 1]);
});

describe("injection refuses", () => {
  const refusal = (text: string): string => {
    try {
      inject(text);
    } catch (error) {
      return String(error);
    }
    return "";
  };

  test("pods that cannot have a sidecar, and names their manifests", () => {
    const told = [
      "Deployment web: annotation spillway.dev/shm-siez .* Write spillway.dev/shm-size.",
      "Pod app: the pod uses the network",
    ];
    const bad = deployment.replace(
      "labels:",
      "annotations: {spillway.dev/shm-siez: 1Gi}\n      labels:",
    );
    expect(refusal(`${bad}---\n${stringify(plainPod({ hostNetwork: true }))}`)).toMatch(
      new RegExp(told.join("\n")),
    );
  });

  test("annotations that are on a workload instead of its pod template", () => {
    const bad = deployment.replace(
      "name: web # its name",
      "name: web\n  annotations: {spillway.dev/shm-size: 1Gi}",
    );
    expect(refusal(bad)).toMatch(
      facts("Deployment web", "spillway.dev/shm-size", "spec.template.metadata"),
    );
  });

  test("invalid YAML", () => {
    expect(refusal("a: [")).toMatch(/app.yaml is not valid YAML: /);
  });

  test("YAML aliases that expand exponentially", () => {
    const rows = ["a0: &a0 [x, x, x, x, x, x, x, x, x, x]"];
    for (let row = 1; row < 9; row++) {
      const alias = `*a${String(row - 1)}`;
      rows.push(`a${String(row)}: &a${String(row)} [${Array(10).fill(alias).join(", ")}]`);
    }
    expect(refusal(rows.join("\n"))).toMatch(/app.yaml cannot be read, document 1: .*alias/);
  });

  test("YAML that it cannot edit, such as a merge key", () => {
    const pod = plainPod() as { readonly spec: Json };
    const text = `apiVersion: v1
kind: Pod
metadata: {name: app}
base: &base ${JSON.stringify(pod.spec)}
spec: {<<: *base}
`;
    expect(refusal(text)).toMatch(/Pod app uses YAML to which nothing can be added/);
  });
});
