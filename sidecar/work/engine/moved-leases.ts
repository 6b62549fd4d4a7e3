/** The provider's part in a hand-over: running leases move to the pod that now has the queue. */
import type { Lease, Moved, ToDemand } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { CapabilityState } from "./capability-state.ts";
import type { PoolChannel, Target } from "./held-lease.ts";
import { leaseKey } from "./held-lease.ts";
import { abandonChannel } from "./capability-channels.ts";
import { adoptionDeliveryGap } from "./item-record.ts";
import { renewLeases, resendPending } from "./lease-renewal.ts";
import { newTarget, targetKey } from "./target.ts";

/** Handles Moved. Updates the leases, and resends their pending messages to the new pod. */
export function handleMoved(
  state: CapabilityState,
  { target: from }: PoolChannel,
  moved: Moved,
  nowMs: number,
): void {
  // Only create a target if a held lease moves there. Arbitrary node ids would waste memory and
  // time.
  if (!moved.leases.some((it) => it.to && it.from && from.leases.has(leaseKey(it.from)))) return;
  const to = findOrAddTarget(state, moved.nodeId, from);
  const incarnation = Number(moved.incarnation);
  // Ignore the message if it contradicts the incarnation that is known for that node.
  const known = state.connections.get(moved.nodeId) ?? (to.grantedBy || incarnation);
  if (known !== incarnation) return;
  to.grantedBy = incarnation;
  for (const { from: before, to: wire } of moved.leases) {
    const lease = before && from.leases.get(leaseKey(before));
    if (lease === undefined || wire === undefined || to.leases.has(leaseKey(wire))) continue;
    // An adopted item never has such a low delivery number. This identifier could belong to an item
    // that the demand has yet to deliver, which would then get this item's result.
    if (wire.delivery < adoptionDeliveryGap) continue;
    state.leases.move(lease, to, wire);
    if (lease.settlement !== undefined) {
      lease.settlement = {
        ...lease.settlement,
        message: withLease(lease.settlement.message, wire),
      };
    }
  }
  state.placementDirty = true;
  const { channel } = to;
  if (channel === undefined || channel.phase === "asking") {
    to.retryAtMs = nowMs;
    // The pending Hello does not list the moved leases.
    if (channel !== undefined) abandonChannel(state, channel, "there is more to name in Hello");
    return;
  }
  resendPending(state, channel, nowMs);
  renewLeases(state, channel, nowMs, false);
}

function findOrAddTarget(state: CapabilityState, nodeId: string, { demand }: Target): Target {
  const key = targetKey(nodeId, demand);
  const known = state.targets.get(key);
  if (known !== undefined) return known;
  // The demand has not been announced yet. Until then the target is only used to settle leases.
  const target = newTarget({ nodeId, demand, incarnation: 0, desired: 0, max: 0, connected: 0 });
  target.announced = false;
  state.targets.set(key, target);
  return target;
}

/** The same settlement with another lease identifier. */
function withLease(message: ToDemand, lease: Lease): ToDemand {
  const { kind } = message;
  switch (kind.case) {
    case "complete":
      return { ...message, kind: { case: "complete", value: { ...kind.value, lease } } };
    case "fail":
      return { ...message, kind: { case: "fail", value: { ...kind.value, lease } } };
    case "reject":
      return { ...message, kind: { case: "reject", value: { ...kind.value, lease } } };
    case "release":
      return { ...message, kind: { case: "release", value: { ...kind.value, lease } } };
    default:
      return message;
  }
}
