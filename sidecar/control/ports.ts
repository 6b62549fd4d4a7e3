/** What the control client needs from the node that it configures. */
import type { Peer } from "../../proto/gen/spillway/control/v1/control_pb.ts";
import type { ConfigOutcome, ControlIdentity, FullConfig } from "./protocol/index.ts";
import type { NodeStatus } from "../node/ports.ts";

/** The sidecar's own certificate and key, and the CAs that it verifies peers against. */
export interface ControlCredentials {
  readonly identity: ControlIdentity;
  readonly certificatePem: string;
  /** PKCS #8. Never log it. */
  readonly privateKeyPem: string;
  /** The PEM of one or more CAs. */
  readonly trustBundlePem: string;
}

export interface ControlledNode {
  /**
   * Uses these credentials from the next handshake on. Open connections are not affected.
   * @throws if they cannot be used. The old ones then stay in use.
   */
  useCredentials(credentials: ControlCredentials): Promise<void>;
  /**
   * Applies a complete configuration. Each resource succeeds or fails on its own. Calls never
   * overlap, and the first one comes after `useCredentials`.
   */
  configure(config: FullConfig): Promise<ConfigOutcome>;
  /** Replaces the list of peers from the operator. */
  setPeers(peers: readonly Peer[]): void;
  /**
   * Reports nodes that have certainly ended, so that this node takes over the queues of theirs that
   * it has replicas of.
   * @param terminated Those of `NodeStatus.missingNodes` that can never run again.
   */
  nodesEnded(nodeIds: readonly string[], terminated: readonly string[]): void;
  /** Sets the Kubernetes node that the pod runs on, or "" if that is not known. */
  setKubeNode(kubeNode: string): void;
  /** Stops these capabilities from taking new items, and resumes all others. */
  quiesce(capabilities: ReadonlySet<string>): void;
  status(): NodeStatus;
}
