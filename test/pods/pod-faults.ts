/** Injects faults into a single pod. */
import { onTestFinished } from "vitest";
import { sidecarName } from "../../operator/injection/index.ts";
import type { PodName } from "./inside-pod.ts";
import { kubectl, kubectlAside, openedRig } from "./pod-cluster.ts";
import { containerOf, readPod } from "./pod-object.ts";

/** Deletes a pod without a grace period. */
export function deleteByForce({ namespace, name }: PodName): void {
  kubectl(["-n", namespace, "delete", "pod", name, "--wait=false", "--grace-period=0", "--force"]);
}

/** Kills the sidecar of a pod, and deletes the pod, so that it has no planned stop. */
export function killPod(name: PodName): void {
  signalSidecar(name, "SIGKILL");
  deleteByForce(name);
}

/** Sends a signal to the sidecar of a pod. */
export function signalSidecar(name: PodName, signal: NodeJS.Signals): void {
  const pod = readPod(name);
  const { containerID = "" } = containerOf(pod, sidecarName);
  openedRig().killContainer(pod.spec.nodeName, containerID, signal);
}

/**
 * No packet passes between these pods and any other, until the test ends. Their kubelets still
 * reach them.
 * @param atEnd a concurrent test must pass the hook of its own context.
 * @returns what ends it earlier.
 */
export function cutOff(
  names: readonly PodName[],
  atEnd: (undo: () => void) => void = onTestFinished,
): () => void {
  const rules = names.map(readPod).flatMap(({ spec, status }) =>
    ["--source", "--destination"].map((end) => ({
      node: spec.nodeName,
      rule: ["FORWARD", end, status.podIP, "--jump", "DROP"],
    })),
  );
  for (const { node, rule } of rules) openedRig().iptables(node, ["--insert", ...rule]);
  const join = (): void => {
    for (const { node, rule } of rules.splice(0)) openedRig().iptables(node, ["--delete", ...rule]);
  };
  atEnd(join);
  return join;
}

/** Resets new connections from and to the peer port of these pods. @returns what ends it. */
export function blockPeerPort(...pods: readonly PodName[]): () => void {
  const reset = "-p tcp --syn --dport 17077 --jump REJECT --reject-with tcp-reset".split(" ");
  const rules = pods.map(readPod).flatMap(({ spec, status }) =>
    ["--source", "--destination"].map((end) => ({
      node: spec.nodeName,
      rule: ["FORWARD", end, status.podIP, ...reset],
    })),
  );
  for (const { node, rule } of rules) openedRig().iptables(node, ["--insert", ...rule]);
  return () => {
    for (const { node, rule } of rules.splice(0)) openedRig().iptables(node, ["--delete", ...rule]);
  };
}

/**
 * The sidecars of these pods can connect only to each other, until the test ends.
 * @returns what ends it earlier.
 */
export function separateSidecars(names: readonly PodName[]): () => void {
  const pods = names.map(readPod);
  const ips = pods.map(({ status }) => status.podIP).join();
  const nodes = [...new Set(pods.map(({ spec }) => spec.nodeName))];
  const accept = ["--source", ips, "--destination", ips, "--jump", "ACCEPT"];
  const change = (verb: string, node: (typeof nodes)[number]): void => {
    // A new connection to another node would be masqueraded, and then be blocked there.
    openedRig().iptables(node, ["--table", "nat", verb, "POSTROUTING", ...accept]);
    openedRig().iptables(node, [verb, "FORWARD", ...accept]);
  };
  const unblock = blockPeerPort(...names);
  for (const node of nodes) change("--insert", node);
  const join = (): void => {
    unblock();
    for (const node of nodes.splice(0)) change("--delete", node);
  };
  onTestFinished(join);
  return join;
}

/** The cluster may have a single DNS server, and new sidecars need it to find the operator. */
export function moveDnsTo(node: string): void {
  const spec = { nodeSelector: { "kubernetes.io/hostname": node } };
  const dns = ["-n", "kube-system", "deployment/coredns"];
  kubectl(["patch", ...dns, "-p", JSON.stringify({ spec: { template: { spec } } })]);
  kubectl(["rollout", "status", ...dns]);
}

/** Cuts a node off. @returns what joins it again, once, and waits until it is ready. */
export function cutNode(node: string): () => Promise<void> {
  const rig = openedRig();
  const cut = [node];
  rig.cutNode(node);
  return async () => {
    for (const it of cut.splice(0)) rig.joinNode(it);
    await kubectlAside(["wait", "node", node, "--for=condition=Ready", "--timeout=100s"]);
  };
}
