/** The parts of the sidecar's container and volumes that application pods and relief pods share. */
import { annotations } from "../../manifests/index.ts";
import { annotation, number, setting, text, when } from "./expression.ts";
import type { Expression, Fields } from "./template.ts";

export const sidecarName = "spillway-sidecar";

/** The sidecar's user and group id. The application gets it as a supplemental group. */
export const sidecarUser = 65_532;

const socketFolder = "/run/spillway";
const tokenFolder = "/var/run/secrets/spillway.dev";
const stateFolder = "/var/lib/spillway";
const queueFolder = `${stateFolder}/queues`;
const postgresFolder = "/var/run/secrets/spillway-postgres";
/** The size limit of the state folder. The kubelet evicts a pod that exceeds it. */
const stateSize = "256Mi";

/** This argument identifies a container as the sidecar, in every version. */
export const sidecarArgument = `--token-file=${tokenFolder}/token`;

/** Holds the CAs, as PEM, that the sidecar trusts until the operator sends it others. */
export const trustBundleVariable = "SPILLWAY_TRUST_BUNDLE";

/** The name of the port for probes. */
export const adminPort = "spillway-admin";

const args = [
  text("--control=", setting("control")),
  sidecarArgument,
  `--trust-bundle-pem=$(${trustBundleVariable})`,
  `--state-folder=${stateFolder}`,
  `--state-size=${stateSize}`,
  when({ annotation: annotations.stateVolume }, `--queue-folder=${queueFolder}`),
  when({ annotation: annotations.postgresSecret }, `--postgres-folder=${postgresFolder}`),
  "--pod-ip=$(POD_IPS)",
  "--shm-folder=/dev/shm/spillway",
  text("--log-level=", annotation(annotations.logLevel, setting("logLevel"))),
  text("--peer-port=", setting("peerPort")),
  text("--admin-port=", setting("adminPort")),
  text("--ops-port=", setting("opsPort")),
  when({ setting: "multicast", is: "false" }, "--no-multicast"),
  when(
    { annotation: annotations.httpPort },
    text("--http-port=", annotation(annotations.httpPort, text())),
    `--http-token-file=${socketFolder}/token`,
  ),
  when(
    { setting: "discoveryAgentPort" },
    text("--discovery-agent=$(HOST_IP):", setting("discoveryAgentPort")),
  ),
];

const env = [
  { name: trustBundleVariable, value: setting("trustBundle") },
  envFromPodField("POD_IPS", "status.podIPs"),
  when({ setting: "discoveryAgentPort" }, envFromPodField("HOST_IP", "status.hostIP")),
];

export const sidecarContainer = {
  name: sidecarName,
  image: setting("image"),
  imagePullPolicy: setting("imagePullPolicy"),
  args,
  env,
  ports: [
    tcpPort("spillway-peer", setting("peerPort")),
    tcpPort(adminPort, setting("adminPort")),
    tcpPort("spillway-ops", setting("opsPort")),
  ],
  // The listener opens with the first configuration, or after 5 s without one, so the application
  // starts even if no operator runs.
  startupProbe: {
    httpGet: { path: "/healthz", port: adminPort },
    periodSeconds: 1,
    failureThreshold: 60,
  },
  livenessProbe: {
    httpGet: { path: "/healthz", port: adminPort },
    periodSeconds: 10,
    timeoutSeconds: 5,
    failureThreshold: 6,
  },
  // The Pod Security level `restricted` requires such a context of each container.
  securityContext: {
    runAsNonRoot: true,
    runAsUser: sidecarUser,
    runAsGroup: sidecarUser,
    readOnlyRootFilesystem: true,
    allowPrivilegeEscalation: false,
    capabilities: { drop: ["ALL"] },
    seccompProfile: { type: "RuntimeDefault" },
  },
} satisfies Fields;

/** The volumes that the sidecar has in every pod. */
export const sidecarVolumes: readonly Fields[] = [
  { name: "spillway-state", emptyDir: { sizeLimit: stateSize } },
  { name: "spillway-run", emptyDir: { sizeLimit: "16Mi" } },
  {
    name: "spillway-token",
    projected: {
      sources: [
        {
          serviceAccountToken: {
            audience: "spillway.dev",
            expirationSeconds: 3_600,
            path: "token",
          },
        },
      ],
    },
  },
];

/** `run` holds the sockets and is shared with the application. `own` is private to the sidecar. */
export const sidecarMounts = {
  /** The sessions that a relief pod stores. */
  sessions: { name: "spillway-sessions", mountPath: `${stateFolder}/sessions` },
  /** The credentials for a Valkey. */
  secrets: { name: "spillway-sessions", mountPath: `${stateFolder}/valkey`, readOnly: true },
  /** One of the pod's own volumes, for queues that outlive the pod. */
  queues: when(
    { annotation: annotations.stateVolume },
    { name: annotation(annotations.stateVolume, text()), mountPath: queueFolder },
  ),
  postgres: when(
    { annotation: annotations.postgresSecret },
    { name: "spillway-postgres", mountPath: postgresFolder, readOnly: true },
  ),
  run: { name: "spillway-run", mountPath: socketFolder },
  own: [
    { name: "spillway-state", mountPath: stateFolder },
    { name: "spillway-token", mountPath: tokenFolder, readOnly: true },
    // The API server mounts no ServiceAccount token over an existing mount. This keeps the
    // application's permissions away from the sidecar.
    {
      name: "spillway-token",
      mountPath: "/var/run/secrets/kubernetes.io/serviceaccount",
      readOnly: true,
    },
  ],
} as const;

function tcpPort(name: string, containerPort: Expression): Fields {
  return { name, containerPort: number(containerPort), protocol: "TCP" };
}

function envFromPodField(name: string, fieldPath: string): Fields {
  return { name, valueFrom: { fieldRef: { fieldPath } } };
}
