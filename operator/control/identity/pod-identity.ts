/** The identity of a pod, taken only from the claims that the API server has confirmed. */
import type { TokenReviewStatus } from "../ports.ts";

/** The pod that a token is bound to. */
export interface PodIdentity {
  readonly namespace: string;
  readonly podName: string;
  readonly podUid: string;
  /** Empty if the token has no such claim. */
  readonly kubeNode: string;
}

/** An identity, or one clause that says why there is none. */
export type ReadIdentity =
  | { readonly ok: true; readonly identity: PodIdentity }
  | { readonly ok: false; readonly reason: string };

/** The audience that the projected token must have. */
export const tokenAudience = "spillway.dev";

const claim = "authentication.kubernetes.io/";
const username = /^system:serviceaccount:([-a-z0-9]{1,63}):([-a-z0-9.]{1,253})$/;
const podName = /^[-a-z0-9.]{1,253}$/;
/** The uid is used as a node id, so it must match the pattern of one. */
const podUid = /^[-A-Za-z0-9.]{1,63}$/;
const nodeName = /^[-a-z0-9.]{0,253}$/;

/** Extracts the pod's identity from the status of a TokenReview. */
export function podIdentityOf(status: TokenReviewStatus): ReadIdentity {
  if (!status.authenticated) {
    return refused(status.error ?? "the API server does not accept it");
  }
  if (!status.audiences.includes(tokenAudience)) {
    return refused(`its audience is not ${tokenAudience}`);
  }
  const namespace = username.exec(status.username)?.[1];
  if (namespace === undefined) return refused("it does not belong to a ServiceAccount");
  const name = only(status, "pod-name");
  const uid = only(status, "pod-uid");
  if (!podName.test(name) || !podUid.test(uid)) return refused("it is not bound to a pod");
  const kubeNode = only(status, "node-name");
  return {
    ok: true,
    identity: {
      namespace,
      podName: name,
      podUid: uid,
      kubeNode: nodeName.test(kubeNode) ? kubeNode : "",
    },
  };
}

function only({ extra }: TokenReviewStatus, name: string): string {
  const values = extra[`${claim}${name}`] ?? [];
  return values.length === 1 ? (values[0] ?? "") : "";
}

function refused(reason: string): ReadIdentity {
  return { ok: false, reason };
}

/** Whether the identity matches the pod in uid, namespace and name. */
export function isIdentityOf(
  { namespace, podName: ofName, podUid: ofUid }: PodIdentity,
  pod: { readonly namespace: string; readonly name: string; readonly uid: string },
): boolean {
  return pod.uid === ofUid && pod.namespace === namespace && pod.name === ofName;
}
