import { describe, expect, test } from "vitest";
import {
  injectedPod,
  lacksSidecar,
  type ObservedPod,
} from "../../../../../operator/injection/index.ts";
import { injectionSettings, plainPod } from "../injection-settings.ts";

const inject = (value: string) => ({ "spillway.dev/inject": value });
const injected = { "spillway.dev/injected": "true" };

interface Seen {
  readonly labels?: Readonly<Record<string, string>>;
  readonly over?: object;
  readonly phase?: string;
  readonly namespaceOptedIn?: boolean;
  readonly spec?: ObservedPod["spec"];
}

const { spec: injectedSpec } = injectedPod(plainPod(), injectionSettings) as unknown as {
  readonly spec: NonNullable<ObservedPod["spec"]>;
};

function lacks(seen: Seen): boolean {
  const { labels = {}, over = {}, phase, namespaceOptedIn = true, spec = {} } = seen;
  const metadata = { name: "web", namespace: "shop", labels, ...over };
  const status = phase === undefined ? {} : { status: { phase } };
  return lacksSidecar(
    { metadata, spec, ...status },
    { namespaceOptedIn, operatorNamespace: "spillway-system" },
  );
}

describe("a pod is reported as lacking its sidecar", () => {
  test.each<[string, Seen]>([
    ["when its namespace opted in", {}],
    ["when it opted in itself", { labels: inject("true"), namespaceOptedIn: false }],
    ["when it waits", { phase: "Pending" }],
    ["when it only has the label that injection sets", { labels: injected }],
    [
      "when a container of another program has the sidecar's name",
      { spec: { initContainers: [{ name: "spillway-sidecar", restartPolicy: "Always" }] } },
    ],
  ])("%s", (_, seen) => {
    expect(lacks(seen)).toBe(true);
  });
});

describe("a pod is not reported as lacking its sidecar", () => {
  test.each<[string, Seen]>([
    ["when it has one", { spec: injectedSpec }],
    ["when neither it nor its namespace opted in", { namespaceOptedIn: false }],
    ["when its label has an unknown value", { labels: inject("yes"), namespaceOptedIn: false }],
    ["when it opted out", { labels: inject("false") }],
    ["when it succeeded", { phase: "Succeeded" }],
    ["when it failed", { phase: "Failed" }],
    ["when it is being deleted", { over: { deletionTimestamp: "2026-01-01T00:00:00Z" } }],
    [
      "when it is the mirror of a static pod",
      {
        over: { annotations: { "kubernetes.io/config.mirror": "x" } },
      },
    ],
    ["in kube-system", { over: { namespace: "kube-system" }, labels: inject("true") }],
    ["beside the operator", { over: { namespace: "spillway-system" }, labels: inject("true") }],
  ])("%s", (_, seen) => {
    expect(lacks(seen)).toBe(false);
  });
});
