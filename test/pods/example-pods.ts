/** Lists and terminates the pods of the example and the operator, and waits for their recovery. */
import { eventually } from "../support/eventually.ts";
import { kubectlAside, readAside, systemNamespace } from "./pod-cluster.ts";

/** Pods that each Deployment has when all is well. */
const wanted = { web: 2, worker: 3, "spillway-operator": 2 } as const;

/** The Deployment of a pod. */
export type PodRole = keyof typeof wanted;

/** A pod as far as a fault wants to know it. */
export interface ExamplePod {
  readonly role: PodRole;
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly node: string;
  readonly address: string;
  /** Its containers answer, and its deletion has not begun. */
  readonly ready: boolean;
  /** Whole ids by container's name, as the container runtime knows them. */
  readonly containerIds: ReadonlyMap<string, string>;
  /** Starts of its containers after the first ones. */
  readonly restarts: number;
}

interface ContainerStatus {
  readonly name: string;
  readonly containerID?: string;
  readonly restartCount: number;
}

interface PodObject {
  readonly metadata: {
    readonly name: string;
    readonly namespace: string;
    readonly uid: string;
    readonly deletionTimestamp?: string;
  };
  readonly spec: { readonly nodeName?: string };
  readonly status: {
    readonly podIP?: string;
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
    readonly containerStatuses?: readonly ContainerStatus[];
    readonly initContainerStatuses?: readonly ContainerStatus[];
  };
}

/** @returns the pods of the example in a namespace, and the operator's. */
export async function examplePods(namespace: string): Promise<readonly ExamplePod[]> {
  const lists = await Promise.all(
    [namespace, systemNamespace].map((it) =>
      readAside<{ readonly items: readonly PodObject[] }>(["pods", "-n", it]),
    ),
  );
  return lists.flatMap(({ items }) => items).flatMap((it) => podOf(it) ?? []);
}

function podOf({ metadata, spec, status }: PodObject): ExamplePod | undefined {
  const role = (Object.keys(wanted) as PodRole[]).find((it) => metadata.name.startsWith(`${it}-`));
  if (role === undefined) return undefined;
  const containers = [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])];
  const isReady = status.conditions?.some((it) => it.type === "Ready" && it.status === "True");
  return {
    role,
    namespace: metadata.namespace,
    name: metadata.name,
    uid: metadata.uid,
    node: spec.nodeName ?? "",
    address: status.podIP ?? "",
    ready: isReady === true && metadata.deletionTimestamp === undefined,
    containerIds: new Map(containers.map((it) => [it.name, it.containerID ?? ""])),
    restarts: containers.reduce((sum, { restartCount }) => sum + restartCount, 0),
  };
}

/** Deletes a pod; resolves when that has begun. */
export async function deletePod(pod: ExamplePod, how: "graceful" | "forced"): Promise<void> {
  const force = how === "forced" ? ["--grace-period=0", "--force"] : [];
  await kubectlAside(["-n", pod.namespace, "delete", "pod", pod.name, "--wait=false", ...force]);
}

/** Counts what ended between two looks: pods that are gone, containers that were started again. */
export function endedBetween(before: readonly ExamplePod[], after: readonly ExamplePod[]): number {
  const now = new Map(after.map((it) => [it.uid, it]));
  const endedOf = ({ uid, restarts }: ExamplePod): number => {
    const pod = now.get(uid);
    return pod === undefined ? 1 : pod.restarts - restarts;
  };
  return before.reduce((sum, pod) => sum + endedOf(pod), 0);
}

/**
 * Waits until every Deployment has its pods, no pod of before is still going, the nodes are ready
 * and the operator says that the Demand is served.
 * @returns the pods.
 */
export async function allWell(
  namespace: string,
  timeoutMs: number,
): Promise<readonly ExamplePod[]> {
  const options = { timeoutMs, intervalMs: 500, what: `all well in ${namespace}` };
  return await eventually(async () => {
    const pods = await examplePods(namespace);
    for (const [role, count] of Object.entries(wanted)) {
      const own = pods.filter((it) => it.role === role);
      if (own.length !== count || !own.every(({ ready }) => ready)) {
        throw new Error(`${role}: ${own.map(({ name }) => name).join()}`);
      }
    }
    const ready = "jsonpath={.items[*].status.conditions[?(@.type=='Ready')].status}";
    const [nodes, demand] = await Promise.all([
      kubectlAside(["get", "nodes", "-o", ready]),
      kubectlAside(["-n", namespace, "get", "demands,capabilities", "-o", ready]),
    ]);
    const said = `${nodes} ${demand}`.split(" ");
    if (!said.every((it) => it === "True")) throw new Error(`nodes ${nodes}, demand ${demand}`);
    return pods;
  }, options);
}
