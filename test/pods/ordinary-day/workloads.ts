/** The Deployments of an ordinary day. The workers run on the control node. */
import { installChart } from "../installed.ts";
import { kubectl, openedRig } from "../pod-cluster.ts";
import { podTemplate, type ProgramPod } from "../program-pods.ts";
import { ends } from "../route.ts";

/** Installs the chart with its default limits. The operator stays off the node that will die. */
export function installOnControlNode(): void {
  installChart([`operator.nodeSelector.kubernetes\\.io/hostname=${openedRig().controlNode}`]);
}

export function nodeNames(): readonly string[] {
  return kubectl(["get", "nodes", "-o", "jsonpath={.items[*].metadata.name}"]).split(" ");
}

/** A node without the API server, the operator and the workers. */
export function farNode(): string {
  return nodeNames().find((it) => it !== openedRig().controlNode) ?? "";
}

export interface Deployment {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec: { readonly replicas: number; readonly [field: string]: unknown };
}

interface Options extends Partial<ProgramPod> {
  readonly replicas: number;
  /** Fields of the pod's spec that choose its node. */
  readonly placement?: object;
  /** @default RollingUpdate */
  readonly strategy?: "Recreate";
}

export function deployment(name: keyof typeof ends, options: Options & ProgramPod): Deployment {
  const { replicas, placement, strategy = "RollingUpdate", ...pod } = options;
  const { metadata, spec } = podTemplate({ ...pod, labels: { ...ends[name], ...pod.labels } });
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name },
    spec: {
      replicas,
      strategy: { type: strategy },
      selector: { matchLabels: ends[name] },
      template: { metadata, spec: { ...spec, ...placement } },
    },
  };
}

/** A placement that spreads the producers of each revision evenly. */
export const spreadOverNodes = {
  topologySpreadConstraints: [
    {
      maxSkew: 1,
      topologyKey: "kubernetes.io/hostname",
      whenUnsatisfiable: "DoNotSchedule",
      labelSelector: { matchLabels: ends.asks },
      matchLabelKeys: ["pod-template-hash"],
    },
  ],
};

/** Each producer adds 6 jobs a second. Without `placement`, all run on the far node. */
export function producers(options: Options): Deployment {
  const node = options.placement === undefined && { node: farNode() };
  const program = { run: ["steady-producer.ts"], cpuRequest: "20m", memoryLimit: "512Mi" };
  return deployment("asks", { ...program, ...node, ...options });
}

/** By default each worker finishes one job a second, so the backlog stays. */
export function workers(replicas = 1, workMs = 1_000): Deployment {
  const program = { run: ["worker.ts"], env: { WORK_MS: String(workMs) }, cpuRequest: "20m" };
  return deployment("does", { ...program, replicas, node: openedRig().controlNode });
}
