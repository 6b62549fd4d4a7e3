/**
 * A small, pure evaluator of NetworkPolicies, for clusters that do not enforce them. It matches
 * ports by number, and peers by labels and address blocks. It rejects named ports, since the chart
 * has none.
 * Source: Kubernetes, "Network Policies".
 */
import { BlockList } from "node:net";
import type { Json } from "../../support/manifests.ts";

/** One end of a connection. */
export interface End {
  /** Labels of the pod; absent: no pod, or one on its host's network. */
  readonly labels?: Readonly<Record<string, string>>;
  readonly namespace?: string;
  /** IPv4; absent: none that any block holds. */
  readonly address?: string;
}

/** A connection that somebody tries to make. */
export interface Connection {
  readonly from: End;
  readonly to: End;
  readonly port: number;
  /** @default "TCP" */
  readonly protocol?: "TCP" | "UDP";
}

/**
 * Whether a connection is let through: by what selects the pod that it comes from, and by what
 * selects the pod that it goes to. A pod that nothing selects is open.
 */
export function isAllowed(policies: readonly Json[], connection: Connection): boolean {
  const { from, to } = connection;
  return (
    passes(policies, connection, { direction: "Egress", pod: from, other: to }) &&
    passes(policies, connection, { direction: "Ingress", pod: to, other: from })
  );
}

interface Side {
  readonly direction: "Ingress" | "Egress";
  readonly pod: End;
  readonly other: End;
}

function passes(
  policies: readonly Json[],
  { port, protocol = "TCP" }: Connection,
  { direction, pod, other }: Side,
): boolean {
  const selecting = policies.filter(
    ({ metadata, spec }) =>
      pod.labels !== undefined &&
      metadata.namespace === pod.namespace &&
      spec.policyTypes.includes(direction) &&
      matches(spec.podSelector, pod.labels),
  );
  if (selecting.length === 0) return true;
  const word = direction === "Ingress" ? "from" : "to";
  return selecting.some(({ metadata, spec }) =>
    (spec[direction.toLowerCase()] ?? []).some((rule: Json) => {
      const peers: Json[] = rule[word] ?? [];
      const ports: Json[] = rule.ports ?? [];
      const fits = ports.some((it) => numberOf(it) === port && it.protocol === protocol);
      const isPeer = peers.some((peer) => isPeerOf(peer, other, metadata.namespace));
      return (ports.length === 0 || fits) && (peers.length === 0 || isPeer);
    }),
  );
}

function numberOf({ port, endPort }: Json): number {
  if (typeof port === "number" && endPort === undefined) return port;
  throw new Error(`a port by name, or a range: ${String(port)}`);
}

function isPeerOf(
  { ipBlock, namespaceSelector, podSelector }: Json,
  { address, labels, namespace }: End,
  own: string,
): boolean {
  if (ipBlock !== undefined) return address !== undefined && isWithin(ipBlock, address);
  // Who is no pod has an address only.
  if (labels === undefined || namespace === undefined) return false;
  const inNamespace =
    namespaceSelector === undefined
      ? namespace === own
      : matches(namespaceSelector, { "kubernetes.io/metadata.name": namespace });
  return inNamespace && (podSelector === undefined || matches(podSelector, labels));
}

function isWithin({ cidr, except }: Json, address: string): boolean {
  if (except !== undefined) throw new Error("an address block with exceptions");
  const [network = "", prefix] = String(cidr).split("/");
  const block = new BlockList();
  block.addSubnet(network, Number(prefix));
  return block.check(address);
}

function matches(
  { matchLabels = {}, matchExpressions }: Json,
  labels: Readonly<Record<string, string>>,
): boolean {
  if (matchExpressions !== undefined) throw new Error("an expression of labels");
  return Object.entries(matchLabels).every(([key, value]) => labels[key] === value);
}
