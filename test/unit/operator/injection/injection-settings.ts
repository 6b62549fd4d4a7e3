/** The injection settings of a typical installation, and a pod to inject. */
import type { Json } from "../../../../operator/injection/index.ts";

/** Data of the ConfigMap. */
export const injectionSettings = {
  image: "localhost/spillway-sidecar:1",
  imagePullPolicy: "IfNotPresent",
  shmSize: "64Mi",
  memoryRequest: "128Mi",
  memoryLimit: "512Mi",
  cpuRequest: "10m",
  logLevel: "info",
  control: "spillway-control.spillway-system.svc:17079",
  peerPort: "17077",
  adminPort: "17078",
  opsPort: "17080",
  multicast: "true",
  discoveryAgentPort: "",
  trustBundle: "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n",
  operatorVersion: "0.1.0",
} as const;

/** A pod without a sidecar, as a user writes it. */
export function plainPod(spec: object = {}, metadata: object = {}): Json {
  return JSON.parse(
    JSON.stringify({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "app", ...metadata },
      spec: { containers: [{ name: "app", image: "localhost/app:1" }], ...spec },
    }),
  ) as Json;
}
