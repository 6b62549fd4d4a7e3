/**
 * Pods that injection refuses, with the error messages. test/cluster sends each pod to a real API
 * server, and test/unit checks the webhook and the command.
 */
import type { Json } from "../../operator/injection/index.ts";
import { injectionSettings, plainPod } from "../unit/operator/injection/injection-settings.ts";

/** A refused pod. */
export interface InjectionRefusal {
  /** What the pod has. */
  readonly name: string;
  readonly pod: Json;
  /** The message of the API server. */
  readonly says: string;
  /** The message of `spillway inject` and the webhook, if they can suggest the intended name. */
  readonly withSuggestion?: string;
}

const annotated = (name: string, value: string): Json =>
  plainPod({}, { annotations: { [`spillway.dev/${name}`]: value } });

const labelled = (name: string, value: string): Json =>
  plainPod({}, { labels: { [`spillway.dev/${name}`]: value } });

const containers = (count: number): object => ({
  containers: Array.from({ length: count }, (_, index) => ({
    name: `app-${index}`,
    image: "localhost/app:1",
  })),
});

const knownAnnotations =
  "spillway.dev/shm-size, spillway.dev/http-port, spillway.dev/log-level, " +
  "spillway.dev/memory-limit, spillway.dev/cpu-request, spillway.dev/postgres-secret";

const malformed = (what: string, value: string, words: string): string =>
  `${what} is malformed: "${value}". Write ${words}.`;

const optOut = 'or label the pod spillway.dev/inject: "false".';

/** Refused wherever pods or templates of pods are. */
export const markRefusals: readonly InjectionRefusal[] = [
  {
    name: "an unknown annotation of Spillway",
    pod: annotated("shm-sizes", "64Mi"),
    says: `annotation spillway.dev/shm-sizes is not known (allowed: ${knownAnnotations}). Remove it, or write one of the known annotations.`,
    withSuggestion: `annotation spillway.dev/shm-sizes is not known (allowed: ${knownAnnotations}). Write spillway.dev/shm-size.`,
  },
  {
    name: "an unknown label of Spillway",
    pod: labelled("colour", "blue"),
    says: "label spillway.dev/colour is not known (allowed: spillway.dev/inject, spillway.dev/injected). Remove it, or write one of the known labels.",
  },
  {
    name: "an invalid value of the label `spillway.dev/inject`",
    pod: labelled("inject", "yes"),
    says: malformed("label spillway.dev/inject", "yes", "true or false"),
  },
  {
    name: "an invalid value of the label `spillway.dev/injected`",
    pod: labelled("injected", "no"),
    says: malformed("label spillway.dev/injected", "no", "true"),
  },
  {
    name: "an annotation that belongs on a Demand or Capability",
    pod: annotated("reconcile", "paused"),
    says: `annotation spillway.dev/reconcile is not known (allowed: ${knownAnnotations}). Remove it, or write one of the known annotations.`,
  },
  {
    name: "an invalid size",
    pod: annotated("shm-size", "64 MB"),
    says: malformed(
      "annotation spillway.dev/shm-size",
      "64 MB",
      "an amount of bytes from 1Mi to 64Gi, such as 64Mi",
    ),
  },
  {
    name: "a size out of range",
    pod: annotated("shm-size", "999999999999999Gi"),
    says: malformed(
      "annotation spillway.dev/shm-size",
      "999999999999999Gi",
      "an amount of bytes from 1Mi to 64Gi, such as 64Mi",
    ),
  },
  {
    name: "an invalid memory limit, which is long and has two lines",
    pod: annotated("memory-limit", `a\n${"b".repeat(80)}`),
    says: malformed(
      "annotation spillway.dev/memory-limit",
      `a ${"b".repeat(58)}…`,
      "an amount of bytes from 1Mi to 64Gi, such as 64Mi",
    ),
  },
  {
    name: "a port that only root may use",
    pod: annotated("http-port", "80"),
    says: malformed("annotation spillway.dev/http-port", "80", "a port from 1024 to 65535"),
  },
  {
    name: "an invalid log level",
    pod: annotated("log-level", "loud"),
    says: malformed(
      "annotation spillway.dev/log-level",
      "loud",
      "trace, debug, info, warn, error or fatal",
    ),
  },
  {
    name: "an invalid amount of CPU",
    pod: annotated("cpu-request", "some"),
    says: malformed(
      "annotation spillway.dev/cpu-request",
      "some",
      "an amount of CPU such as 10m or 0.5",
    ),
  },
  {
    name: "an invalid name of a Secret",
    pod: annotated("postgres-secret", "Shop"),
    says: malformed("annotation spillway.dev/postgres-secret", "Shop", "the name of a Secret"),
  },
];

const podSpecRefusals: readonly InjectionRefusal[] = [
  {
    name: "nine containers",
    pod: plainPod(containers(9)),
    says: `the pod has 9 containers, too many for one sidecar. Keep 8 or fewer, ${optOut}`,
  },
  {
    name: "2,001 volumes",
    pod: plainPod({
      volumes: Array.from({ length: 2_001 }, (_, index) => ({ name: `v${index}`, emptyDir: {} })),
    }),
    says: `the pod has a list that is too long to check (allowed: at most 2000 containers, volumes, or ports, variables and mounts of a container). Shorten it, ${optOut}`,
  },
  {
    name: "the network of its node",
    pod: plainPod({ hostNetwork: true }),
    says: `the pod uses the network of its node (hostNetwork), where two sidecars would need the same ports. Remove it, ${optOut}`,
  },
  {
    name: "Windows as its operating system",
    pod: plainPod({ os: { name: "windows" } }),
    says: `the pod is for windows, but the sidecar runs on Linux only. Run the pod on Linux, ${optOut}`,
  },
  {
    name: "a node selector for Windows",
    pod: plainPod({ nodeSelector: { "kubernetes.io/os": "windows" } }),
    says: `the pod is for windows, but the sidecar runs on Linux only. Run the pod on Linux, ${optOut}`,
  },
];

const image = "localhost/app:1";
const withPort = (containerPort: number, more: object = {}): object => ({
  containers: [{ name: "app", image, ports: [{ containerPort, ...more }] }],
});

/** Pods that opt in, but conflict with a name or port of the sidecar. */
const conflictRefusals: readonly InjectionRefusal[] = [
  {
    name: "a port that the application uses itself",
    pod: plainPod(withPort(8_080), { annotations: { "spillway.dev/http-port": "8080" } }),
    says: "annotation spillway.dev/http-port is a port that a container of the pod already uses: 8080. Write another port.",
  },
  {
    name: "a volume with the name of one of the sidecar's volumes",
    pod: plainPod({ volumes: [{ name: "spillway-shm", emptyDir: {} }] }),
    says: `volume spillway-shm has the name of one of the sidecar's volumes, but is a different one. Give it another name, ${optOut}`,
  },
  {
    name: "the same with a ConfigMap",
    pod: plainPod({ volumes: [{ name: "spillway-token", configMap: { name: "mine" } }] }),
    says: `volume spillway-token has the name of one of the sidecar's volumes, but is a different one. Give it another name, ${optOut}`,
  },
  {
    name: "an init container with the sidecar's name",
    pod: plainPod({
      initContainers: [{ name: "spillway-sidecar", image, restartPolicy: "Always" }],
    }),
    says: `container spillway-sidecar has the name of the sidecar, but is a different container. Give it another name, ${optOut}`,
  },
  {
    name: "a container with the sidecar's name",
    pod: plainPod({ containers: [{ name: "spillway-sidecar", image }] }),
    says: `container spillway-sidecar has the name of the sidecar, but is a different container. Give it another name, ${optOut}`,
  },
];

/** Refused where pods opt in. */
export const shapeRefusals: readonly InjectionRefusal[] = [...podSpecRefusals, ...conflictRefusals];

/** Pods that conflict with the injection settings. */
export const settingRefusals: readonly InjectionRefusal[] = [
  {
    name: "a memory limit that is too low for the shared memory and the sidecar",
    pod: plainPod(
      {},
      { annotations: { "spillway.dev/memory-limit": "256Mi", "spillway.dev/shm-size": "200Mi" } },
    ),
    says: "the sidecar's memory limit is too low for its shared memory and its program: 256Mi. Raise the annotation spillway.dev/memory-limit, or lower spillway.dev/shm-size.",
  },
  {
    name: "a port of the sidecar in the annotation `spillway.dev/http-port`",
    pod: annotated("http-port", "17078"),
    says: "annotation spillway.dev/http-port is a port that the sidecar uses: 17078. Write another port.",
  },
  {
    name: "a port of the sidecar in a container",
    pod: plainPod(withPort(17_078, { name: "web" })),
    says: "a container of the pod has a port that the sidecar uses: 17078. Change the port of the application, or those of all sidecars with the chart's value sidecar.ports.",
  },
  {
    name: "a port of the sidecar in an init container",
    pod: plainPod({
      initContainers: [
        {
          name: "proxy",
          image,
          restartPolicy: "Always",
          ports: [{ containerPort: 17_080, protocol: "TCP" }],
        },
      ],
    }),
    says: "a container of the pod has a port that the sidecar uses: 17080. Change the port of the application, or those of all sidecars with the chart's value sidecar.ports.",
  },
];

/** Settings that no pod can be injected with. */
export const badSettings = [
  {
    name: "no trust bundle",
    data: { ...injectionSettings, trustBundle: "" },
    says: "ConfigMap spillway-injection in the operator's namespace has no trustBundle yet, so a sidecar could not connect to the operator. The operator writes it soon after its start. Create the pod again then.",
  },
  {
    name: "no image",
    data: { ...injectionSettings, image: "" },
    says: "ConfigMap spillway-injection in the operator's namespace has no valid image. Install the chart again with `helm upgrade`.",
  },
  {
    name: "only the settings that the operator writes",
    data: { trustBundle: injectionSettings.trustBundle, operatorVersion: "0.1.0" },
    says: "ConfigMap spillway-injection in the operator's namespace has no valid image. Install the chart again with `helm upgrade`.",
  },
] as const;
