/**
 * Operations on a cluster's hosts that the Kubernetes API does not offer. `namespace-rig.ts`
 * implements them for a cluster of network namespaces, and `kind-rig.ts` for kind.
 */
export interface Rig {
  /** Kubeconfig of somebody who may do everything. */
  readonly kubeconfig: string;
  /** Folder with `kubectl` and `helm`, searched before PATH; empty: PATH alone. */
  readonly toolsFolder: string;
  /** Lines of the API server's audit log, one JSON object each; empty: there is none. */
  readonly auditFile: string;
  /** Host at which this machine reaches the node ports of the cluster. */
  readonly nodePortHost: string;
  /** The node that the API server is in: a test leaves its network alone. */
  readonly controlNode: string;
  /** Brings an image archive into every node. */
  loadImage(archive: string): void;
  /** Gives an image that the nodes have a second name. Both are whole: `docker.io/library/x:1`. */
  tagImage(name: string, second: string): void;
  /** Has disks for so many claims that name no class. */
  addDisks(count: number): void;
  /** Signals a container, by default with SIGKILL. @param containerId as in the pod's status. */
  killContainer(node: string, containerId: string, signal?: NodeJS.Signals): void;
  /** All processes of a node end at once, and it starts again. Only its disks stay. */
  rebootNode(node: string): Promise<void>;
  /** Changes the packet filter of a node. */
  iptables(node: string, args: readonly string[]): void;
  /** The API server answers nobody any more; connections stay open. */
  stopApiServer(): void;
  startApiServer(): void;
  /** No packet of a node gets out or in. */
  cutNode(node: string): void;
  joinNode(node: string): void;
}
