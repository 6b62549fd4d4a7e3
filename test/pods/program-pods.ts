/** Pods whose applications are files of `programs/`, run by the Node of the example's image. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { kubectl } from "./pod-cluster.ts";
import { version } from "./images.ts";

const folder = join(import.meta.dirname, "programs");

/** Image of the applications. */
export const programImage = `spillway-example:${version}`;

/** What Pod Security `restricted` asks of a container. */
const restricted = {
  allowPrivilegeEscalation: false,
  readOnlyRootFilesystem: true,
  capabilities: { drop: ["ALL"] },
};

/** A pod of one program. */
export interface ProgramPod {
  /** File of `programs/`, and its arguments. */
  readonly run: readonly string[];
  /** Labels besides none. */
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
  /** Variables of each container. */
  readonly env?: Readonly<Record<string, string>>;
  /** Containers, named `app-0` …. @default 1 */
  readonly containerCount?: number;
  /** Init containers, which end at once. @default 0 */
  readonly initContainerCount?: number;
  /** Node to be on. @default any */
  readonly node?: string;
  /** Of the pod, besides what `restricted` asks. */
  readonly securityContext?: object;
  /** @default Always */
  readonly restartPolicy?: "Never" | "Always";
  /** Of each container. @default 128Mi */
  readonly memoryLimit?: string;
  /** Of each container. @default 5m */
  readonly cpuRequest?: string;
  /** @default 30 */
  readonly graceSeconds?: number;
}

/** Puts the programs into a namespace. */
export function applyPrograms(namespace: string): void {
  const files = readdirSync(folder).map((it) => `--from-file=${join(folder, it)}`);
  kubectl(["-n", namespace, "create", "configmap", "programs", ...files]);
}

/** @returns metadata and spec, as a Pod or the template of one has them. */
export function podTemplate(pod: ProgramPod): { readonly metadata: object; readonly spec: object } {
  const { labels = {}, annotations = {}, containerCount = 1, initContainerCount = 0 } = pod;
  const containers = Array.from({ length: containerCount }, (_, index) => ({
    ...container(`app-${String(index)}`, pod),
    args: pod.run.map((it, place) => (place === 0 ? `/programs/${it}` : it)),
  }));
  const initContainers = Array.from({ length: initContainerCount }, (_, index) => ({
    ...container(`init-${String(index)}`, pod),
    args: ["-e", "0"],
  }));
  const { node, restartPolicy = "Always", graceSeconds = 30, securityContext = {} } = pod;
  return {
    metadata: { labels, annotations },
    spec: {
      restartPolicy,
      terminationGracePeriodSeconds: graceSeconds,
      ...(node === undefined ? {} : { nodeSelector: { "kubernetes.io/hostname": node } }),
      securityContext: {
        runAsNonRoot: true,
        seccompProfile: { type: "RuntimeDefault" },
        ...securityContext,
      },
      ...(initContainers.length === 0 ? {} : { initContainers }),
      containers,
      volumes: [
        { name: "programs", configMap: { name: "programs" } },
        { name: "own", emptyDir: {} },
      ],
    },
  };
}

/** @returns a whole Pod. */
export function programPod(name: string, pod: ProgramPod): object {
  const { metadata, spec } = podTemplate(pod);
  return { apiVersion: "v1", kind: "Pod", metadata: { ...metadata, name }, spec };
}

/** Applies objects to a namespace. @throws {Error} with what the API server said. */
export function apply(namespace: string, items: readonly object[]): void {
  const list = { apiVersion: "v1", kind: "List", items };
  kubectl(["-n", namespace, "apply", "-f", "-"], { input: JSON.stringify(list) });
}

function container(name: string, pod: ProgramPod): object {
  const { env = {}, memoryLimit = "128Mi", cpuRequest = "5m" } = pod;
  return {
    name,
    image: programImage,
    env: [
      // That the programs are TypeScript is no news.
      { name: "NODE_NO_WARNINGS", value: "1" },
      ...Object.entries(env).map(([key, value]) => ({ name: key, value })),
    ],
    resources: { requests: { cpu: cpuRequest, memory: "48Mi" }, limits: { memory: memoryLimit } },
    securityContext: restricted,
    volumeMounts: [
      { name: "programs", mountPath: "/programs", readOnly: true },
      { name: "own", mountPath: "/own" },
    ],
  };
}
