import type { Incarnation, NodeId } from "../../../runtime/pure/ports.ts";
import type { CloseCode } from "./frames/close-code.ts";

export interface ConnectionFacts {
  /** The incarnation of the peer. */
  readonly incarnation: Incarnation;
  /** True when this node dialled. */
  readonly dialled: boolean;
}

/** Which of two connections is closed, and with what code and reason. */
export interface DuplicateResolution {
  readonly loser: "candidate" | "existing";
  readonly code: CloseCode;
  readonly reason: string;
}

/**
 * Decides which of two connections to the same node survives. Both nodes reach the same result, in
 * whichever order the connections arrive:
 * 1. The newer incarnation of the peer wins, because the older process is gone.
 * 2. If one side dialled both, the newer connection wins (`SUPERSEDED`). A node dials again only
 *    when it has lost the older connection or wants to replace it.
 * 3. If each side dialled one, the one dialled by the lower node id wins (`DUPLICATE_SESSION`).
 */
export function resolveDuplicate(
  ids: { readonly localId: NodeId; readonly peerId: NodeId },
  existing: ConnectionFacts,
  candidate: ConnectionFacts,
): DuplicateResolution {
  if (candidate.incarnation !== existing.incarnation) {
    const newer = Math.max(candidate.incarnation, existing.incarnation);
    return {
      loser: candidate.incarnation < existing.incarnation ? "candidate" : "existing",
      code: "SUPERSEDED",
      reason: `the node has a newer incarnation, ${newer}`,
    };
  }
  if (candidate.dialled === existing.dialled) {
    const reason = "the same node opened a newer connection";
    return { loser: "existing", code: "SUPERSEDED", reason };
  }
  const lowerIsLocal = ids.localId < ids.peerId;
  const lower = lowerIsLocal ? ids.localId : ids.peerId;
  return {
    loser: candidate.dialled === lowerIsLocal ? "existing" : "candidate",
    code: "DUPLICATE_SESSION",
    reason: `both sides dialled; the connection dialled by ${lower} stays`,
  };
}
