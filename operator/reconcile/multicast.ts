/** Summarizes the multicast measurements of a Capability's sidecars as a condition and counts. */
import type { ConditionValue } from "./conditions.ts";
import type { MulticastReport } from "./observed.ts";

/** Totals over the sidecars that measured. Undefined if none did. */
export function multicastCounts(seen: readonly MulticastReport[]) {
  const measured = measuredOf(seen);
  if (measured.length === 0) return undefined;
  const reachable = measured.filter(({ finding }) => finding === "all").length;
  const unreachable = measured.filter(isSilent).length;
  const partial = measured.length - reachable - unreachable;
  return { reachable, partial, unreachable, ...totalsOf(measured) };
}

/** The condition `MulticastReachable`. */
export function multicastCondition(seen: readonly MulticastReport[]): ConditionValue {
  const measured = measuredOf(seen);
  if (seen.length === 0) return unknown;
  if (measured.length === 0) return off;
  if (measured.every(({ finding }) => finding === "all")) return reachable(measured);
  if (measured.every(({ finding }) => finding === "noInterface")) return noInterface;
  if (measured.every(isSilent)) return unheard(measured, "MulticastSilent", "");
  const isLimited =
    measured.some(({ finding }) => finding === "sameNode") &&
    measured.every(({ finding }) => finding !== "some");
  return isLimited
    ? unheard(measured, "MulticastSameNode", ", only those on the same node")
    : unheard(measured, "MulticastPartial", "");
}

const unknown: ConditionValue = {
  status: "Unknown",
  reason: "MulticastUnknown",
  message: "No sidecar has known another one for long enough to measure it.",
};

const off: ConditionValue = {
  status: "False",
  reason: "MulticastOff",
  message: "Multicast is switched off. Sidecars learn about each other from the operator.",
};

const noInterface: ConditionValue = {
  status: "False",
  reason: "MulticastNoInterface",
  message:
    "No sidecar has a network interface for multicast. Sidecars learn about each other from the operator.",
};

function reachable(measured: readonly MulticastReport[]): ConditionValue {
  const message = `${formatCounts(measured)}.`;
  return { status: "True", reason: "MulticastHeard", message };
}

function unheard(
  measured: readonly MulticastReport[],
  reason: ConditionValue["reason"],
  which: string,
): ConditionValue {
  const message = `${formatCounts(measured)}${which}. Sidecars learn about the others from the operator.`;
  return { status: "False", reason, message };
}

/** Each sidecar counts the nodes that it knows, so a node may be counted several times. */
function formatCounts(measured: readonly MulticastReport[]): string {
  const { heard, known } = totalsOf(measured);
  const sidecars = measured.length === 1 ? "1 sidecar" : `${String(measured.length)} sidecars`;
  return `${sidecars} measured it: they hear ${String(heard)} of ${String(known)} known sidecars`;
}

function totalsOf(measured: readonly MulticastReport[]) {
  return {
    heard: measured.reduce((total, { heard }) => total + heard, 0),
    known: measured.reduce((total, { known }) => total + known, 0),
  };
}

function measuredOf(seen: readonly MulticastReport[]): readonly MulticastReport[] {
  return seen.filter(({ finding }) => finding !== "off");
}

function isSilent({ finding }: MulticastReport): boolean {
  return finding === "none" || finding === "noInterface";
}
