/** The two roles outside the term. */
import type { Changes } from "../../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import type { Term } from "../../../terms/queue-term.ts";
import { noCharge } from "../../core/memory-charge.ts";
import { exceedsReserve } from "../../jobs/memory-pressure.ts";
import { chargeToMessage } from "../pod-messages.ts";
import { probeAfterMs } from "../pod-state.ts";
import { Replica } from "../replica.ts";
import { Role, type TermChange } from "./role.ts";

abstract class Outside extends Role {
  readonly name = "forwarder";

  override nextDeadlineMs(): number {
    return this.isIdle ? Infinity : super.nextDeadlineMs();
  }

  protected get isIdle(): boolean {
    return this.pod.forwarder.pendingAdds === 0 && this.pod.filledUntilMs === undefined;
  }
}

/** The pod only forwards. It may have an old replica, or one that is being filled. */
export class Forwarding extends Outside {
  /** An old replica may be the last one, if the members of the term are stopping too. */
  override get canEnd(): boolean {
    const { replica, term, witnesses } = this.pod;
    if (!this.isIdle) return false;
    if (replica.version === undefined || !witnesses.expectsSuccessor) return true;
    return [term?.primary, term?.backup].some((it) => it && witnesses.isStaying(it));
  }

  override waitsForTerm(nowMs: number): boolean {
    return this.pod.lacksMembers || nowMs - this.pod.unansweredSinceMs >= probeAfterMs;
  }

  override leaveIfDone(): void {
    if (this.canEnd) this.changes.leave(0);
  }

  protected override store(changes: Changes, term: Term, nowMs: number): void {
    const { pod } = this;
    const { replica } = pod;
    if (Replica.isNewFill(changes) && this.#lacksMemory(changes)) {
      pod.outbox.decline(term.primary.nodeId, changes, nowMs);
      return;
    }
    const hadReplica = replica.version !== undefined;
    const wasFilling = replica.isFilling;
    if (!pod.storeChanges(changes, term, nowMs)) return;
    if (changes.records?.records.length !== 0) this.#makeRoom();
    if (changes.proposedIn === term.number) this.changes.becomeBackup(nowMs);
    else if (hadReplica !== (replica.version !== undefined)) pod.reportChanged();
    else if (wasFilling !== replica.isFilling) pod.reportChanged();
  }

  #lacksMemory({ charge = chargeToMessage(noCharge) }: Changes): boolean {
    const memory = this.pod.components.memory?.();
    if (memory === undefined) return false;
    const isUnfit = memory.isCritical || exceedsReserve(charge, memory, "open");
    if (isUnfit) this.pod.outbox.push({ type: "fillDeclined", charge, memory });
    return isUnfit;
  }

  #makeRoom(): void {
    const { components, replica } = this.pod;
    const memory = components.memory?.();
    if (memory !== undefined && exceedsReserve(replica.charge, memory, "all")) replica.dropOld();
  }
}

/** The pod has drained. It never acts for this queue again, unless the authority recalls it. */
export class Left extends Outside {
  override get canEnd(): boolean {
    return this.isIdle;
  }

  override waitsForTerm(): boolean {
    return this.pod.haveMembersEnded && this.pod.replica.version !== undefined;
  }

  override follow({ term, before }: TermChange): "continues" {
    if (term.queueId !== before?.queueId || this.pod.hasOtherPair(term)) this.pod.replica.drop();
    return "continues";
  }

  protected override store(changes: Changes, term: Term, nowMs: number): void {
    this.pod.outbox.decline(term.primary.nodeId, changes, nowMs);
  }
}
