/**
 * Node ids, and the certificates that allow them. A *node certificate* names one node, whose id is
 * that name. A *service certificate* is shared by any number of processes. Its certified name is
 * `NAME~`, and each process adds a random suffix to it.
 */
import type { NodeId } from "./ports.ts";

const nodeIdPattern = /^[-A-Za-z0-9.]+(~[a-z0-9]+)?$/;

export function isNodeId(text: string): boolean {
  return text.length <= 63 && nodeIdPattern.test(text);
}

/** The name that a node's certificate must have. */
export function certifiedName(nodeId: NodeId): string {
  return nodeId.slice(0, nodeId.indexOf("~") + 1) || nodeId;
}

/** Whether a node id or a certified name belongs to a service certificate. */
export function isOfService(nodeId: NodeId): boolean {
  return nodeId.includes("~");
}

/** The name that a user gave to a node's certificate. */
export function certificateNameOf(nodeId: NodeId): string {
  return certifiedName(nodeId).replace("~", "");
}

/** Whether a node's certificate is in a list of names, and of prefixes that end in `*`. */
export function isAllowedBy(patterns: readonly string[], nodeId: NodeId): boolean {
  const name = certificateNameOf(nodeId);
  return patterns.some((it) => (it.endsWith("*") ? name.startsWith(it.slice(0, -1)) : name === it));
}
