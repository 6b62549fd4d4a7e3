/** Pods of many shapes into which a sidecar can be injected. */
import type { Json } from "../../operator/injection/index.ts";
import { plainPod } from "../unit/operator/injection/injection-settings.ts";

const image = "localhost/app:1";

const containers = (count: number, more: object = {}): object[] =>
  Array.from({ length: count }, (_, index) => ({ name: `app-${index}`, image, ...more }));

const initContainers = (count: number): object[] =>
  Array.from({ length: count }, (_, index) => ({ name: `init-${index}`, image }));

const own = {
  volumes: [{ name: "data", emptyDir: {} }],
  volumeMounts: [{ name: "data", mountPath: "/data" }],
  env: [{ name: "COLOUR", value: "blue" }],
};

const annotated = (annotations: Readonly<Record<string, string>>): Json =>
  plainPod({}, { annotations });

export const podShapes: readonly { readonly name: string; readonly pod: Json }[] = [
  { name: "the least pod", pod: plainPod() },
  ...[1, 2].map((count) => ({
    name: `${count} init containers`,
    pod: plainPod({ initContainers: initContainers(count) }),
  })),
  ...[3, 8].map((count) => ({
    name: `${count} containers`,
    pod: plainPod({ containers: containers(count) }),
  })),
  { name: "volumes that nobody mounts", pod: plainPod({ volumes: own.volumes }) },
  {
    name: "volumes, mounts and variables of its own",
    pod: plainPod({
      volumes: own.volumes,
      containers: [
        { name: "one", image, volumeMounts: own.volumeMounts, env: own.env },
        { name: "two", image },
        { name: "three", image, env: own.env },
      ],
    }),
  },
  { name: "no token", pod: plainPod({ automountServiceAccountToken: false }) },
  {
    name: "no token, and volumes",
    pod: plainPod({ automountServiceAccountToken: false, volumes: own.volumes }),
  },
  { name: "labels of its own", pod: plainPod({}, { labels: { app: "web" } }) },
  { name: "a database", pod: annotated({ "spillway.dev/postgres-secret": "shop-db" }) },
  { name: "annotations of its own", pod: annotated({ team: "images" }) },
  {
    name: "labels and annotations, empty ones too",
    pod: plainPod(
      { nodeSelector: {}, securityContext: {} },
      { labels: { app: "" }, annotations: {} },
    ),
  },
  {
    name: "another default container",
    pod: plainPod(
      { containers: containers(2) },
      { annotations: { "kubectl.kubernetes.io/default-container": "app-1" } },
    ),
  },
  ...Object.entries({
    "volumes of its own": "cache,spillway-run-2",
    "one of the sidecar's volumes": "spillway-run,cache",
    "no volume": "",
    "more volumes than are merged": "a,".repeat(1_025),
  }).map(([name, value]) => ({
    name: `${name} marked as safe to evict`,
    pod: annotated({ "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes": value }),
  })),
  {
    name: "a security context",
    pod: plainPod({ securityContext: { runAsUser: 1_000, fsGroup: 2_000 } }),
  },
  {
    name: "supplemental groups",
    pod: plainPod({ securityContext: { supplementalGroups: [4_000, 5_000] } }),
  },
  {
    name: "the sidecar's group already",
    pod: plainPod({ securityContext: { supplementalGroups: [65_532] } }),
  },
  {
    name: "its own shared memory and socket",
    pod: plainPod({
      volumes: [{ name: "own-shm", emptyDir: { medium: "Memory" } }],
      containers: [
        {
          name: "app",
          image,
          volumeMounts: [{ name: "own-shm", mountPath: "/dev/shm" }],
          env: [{ name: "SPILLWAY_SOCKET", value: "/elsewhere.sock" }],
        },
        { name: "other", image },
      ],
    }),
  },
  {
    name: "its own mounts, with slashes at their ends",
    pod: plainPod({
      volumes: own.volumes,
      containers: [
        {
          name: "app",
          image,
          volumeMounts: [
            { name: "data", mountPath: "/dev/shm/" },
            { name: "data", mountPath: "/run/spillway/" },
          ],
        },
      ],
    }),
  },
  {
    name: "ports beside the sidecar's",
    pod: plainPod({
      containers: [
        {
          name: "app",
          image,
          ports: [{ containerPort: 8_080 }, { containerPort: 17_078, protocol: "UDP" }],
        },
      ],
    }),
  },
  { name: "a Job's restart policy", pod: plainPod({ restartPolicy: "Never" }) },
  { name: "the network of its own user namespace", pod: plainPod({ hostUsers: false }) },
  { name: "a larger shared memory", pod: annotated({ "spillway.dev/shm-size": "1Gi" }) },
  { name: "an odd shared memory", pod: annotated({ "spillway.dev/shm-size": "1048577" }) },
  { name: "an HTTP port", pod: annotated({ "spillway.dev/http-port": "8099" }) },
  { name: "another level", pod: annotated({ "spillway.dev/log-level": "debug" }) },
  { name: "another memory limit", pod: annotated({ "spillway.dev/memory-limit": "1Gi" }) },
  { name: "another CPU request", pod: annotated({ "spillway.dev/cpu-request": "0.5" }) },
  {
    name: "its own word for a sidecar",
    pod: plainPod({}, { labels: { "spillway.dev/inject": "true" } }),
  },
];
