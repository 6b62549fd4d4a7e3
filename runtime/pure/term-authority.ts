/**
 * The authority of one replicated queue, as the operator and `spillway up` run it, and a pod's link
 * to it. queue-term.ts has the rules.
 */
import type { NodeId } from "./ports.ts";
import {
  type DemandPod,
  grantTerm,
  isSameMember,
  type Member,
  needsReview,
  type PodReport,
  reviewTerm,
  type Term,
  type TermDecision,
  type TermRequest,
} from "./queue-term.ts";

/** From a pod to the authority. */
export interface PodStatus {
  readonly report: PodReport;
  /** The pod repeats it while it is needed, so it may be lost. */
  readonly request?: TermRequest | undefined;
}

/** From the authority to every pod of the Demand. */
export interface TermNotice {
  readonly term: Term;
  /** Includes the receiver, and the members of the term that have ended. */
  readonly pods: readonly DemandPod[];
}

/** The lines on the socket of `spillway up`: from a sidecar, and to it. */
export interface StatusLine {
  readonly from: Member;
  readonly demand: string;
  readonly status: PodStatus;
}

export interface NoticeLine {
  readonly demand: string;
  readonly notice: TermNotice;
}

/** A sidecar's link to the authority of its replicated queues. */
export interface AuthorityLink {
  /**
   * Sends at once. A pod must send its first report unasked. The link repeats the latest report of
   * a watched Demand when it reconnects.
   */
  send(demand: string, status: PodStatus): void;
  /**
   * Calls `listener` with each notice, beginning with the latest, and never synchronously.
   * @returns a function that stops it.
   */
  watch(demand: string, listener: (notice: TermNotice) => void): () => void;
}

/**
 * After each input, and regularly while `isReviewing`, call `decide`. Store its term with a
 * compare-and-set on `term`, call `stored`, and then send `notice()` to the pods.
 */
export class TermAuthority {
  #term: Term | undefined;
  #pods: readonly DemandPod[] = [];
  readonly #statuses = new Map<NodeId, PodStatus & { readonly from: Member }>();
  #reviewSinceMs: number | undefined;

  get term(): Term | undefined {
    return this.#term;
  }

  /** Whether no pod is left that could ask for a term, so that time alone may bring a decision. */
  get isReviewing(): boolean {
    return needsReview({ current: this.#term, pods: this.#allPods() });
  }

  /** Gives the term that is in the store now. */
  stored(term: Term | undefined): void {
    this.#term = term;
  }

  /** @param pods all that exist. A member of a term that is not among them has ended. */
  setPods(pods: readonly DemandPod[]): void {
    this.#pods = pods;
    const known = new Set(pods.map(({ nodeId }) => nodeId));
    for (const nodeId of this.#statuses.keys()) {
      if (!known.has(nodeId)) this.#statuses.delete(nodeId);
    }
  }

  /** @param from the pod, as its connection was authenticated. Give it to `setPods` first. */
  heard(from: Member, status: PodStatus): void {
    this.#statuses.set(from.nodeId, { ...status, from });
  }

  /** @returns the term to store, if any. A request is considered only once. */
  decide(nowMs: number, nowEpochMs: number): TermDecision | undefined {
    const current = this.#term;
    if (!this.isReviewing && current !== undefined) {
      this.#reviewSinceMs = undefined;
      return this.#grant(current);
    }
    this.#reviewSinceMs ??= nowMs;
    const pods = this.#allPods().map((pod) => ({ ...pod, report: this.#reportOf(pod) }));
    const waitedMs = nowMs - this.#reviewSinceMs;
    return reviewTerm({ current, pods, waitedMs, newQueueId: Math.floor(nowEpochMs) });
  }

  notice(): TermNotice | undefined {
    return this.#term && { term: this.#term, pods: this.#allPods() };
  }

  #grant(current: Term): TermDecision | undefined {
    for (const { from, report, request } of this.#statuses.values()) {
      if (request === undefined) continue;
      this.#statuses.set(from.nodeId, { from, report });
      const term = grantTerm(current, request, from);
      if (term !== undefined) return { term, cause: "requested" };
    }
    return undefined;
  }

  #reportOf(pod: Member): PodReport | undefined {
    const status = this.#statuses.get(pod.nodeId);
    return isSameMember(status?.from, pod) ? status?.report : undefined;
  }

  #allPods(): readonly DemandPod[] {
    const pods = new Map<NodeId, DemandPod>();
    for (const pod of this.#pods) {
      const isStopping = pod.state === "running" && this.#reportOf(pod)?.isStopping === true;
      pods.set(pod.nodeId, isStopping ? { ...pod, state: "stopping" } : pod);
    }
    const reported = this.#term ? [] : [...this.#statuses.values()].map((it) => it.report.term);
    for (const term of [this.#term, ...reported]) {
      for (const member of [term?.primary, term?.backup]) {
        if (member === undefined || pods.has(member.nodeId)) continue;
        const gone = { state: "ended", canKeep: false, startedAtMs: 0, host: "" } as const;
        pods.set(member.nodeId, { ...member, ...gone });
      }
    }
    return [...pods.values()];
  }
}
