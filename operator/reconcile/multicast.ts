/** Summarizes the multicast measurements of a Capability's sidecars as a condition and counts. */
import type { Judgement } from "./conditions.ts";
import type { MulticastSeen } from "./observed.ts";

/** Totals over the sidecars that measured. Undefined if none did. */
export function multicastCounts(seen: readonly MulticastSeen[]) {
  const measured = measuredOf(seen);
  if (measured.length === 0) return undefined;
  const reachable = measured.filter(({ finding }) => finding === "all").length;
  const unreachable = measured.filter(isSilent).length;
  const partial = measured.length - reachable - unreachable;
  return { reachable, partial, unreachable, ...totalsOf(measured) };
}

/** The condition `MulticastReachable`. */
export function multicastJudgement(seen: readonly MulticastSeen[]): Judgement {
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

const unknown: Judgement = {
  status: "Unknown",
  reason: "MulticastUnknown",
  message: "No sidecar has known another one for long enough to measure it.",
};

const off: Judgement = {
  status: "False",
  reason: "MulticastOff",
  message: "Multicast is switched off. Sidecars learn about each other from the operator.",
};

const noInterface: Judgement = {
  status: "False",
  reason: "MulticastNoInterface",
  message:
    "No sidecar has a network interface for multicast. Sidecars learn about each other from the operator.",
};

function reachable(measured: readonly MulticastSeen[]): Judgement {
  const message = `${countsOf(measured)}.`;
  return { status: "True", reason: "MulticastHeard", message };
}

function unheard(
  measured: readonly MulticastSeen[],
  reason: Judgement["reason"],
  which: string,
): Judgement {
  const message = `${countsOf(measured)}${which}. Sidecars learn about the others from the operator.`;
  return { status: "False", reason, message };
}

/** Each sidecar counts the nodes that it knows, so a node may be counted several times. */
function countsOf(measured: readonly MulticastSeen[]): string {
  const { heard, known } = totalsOf(measured);
  const sidecars = measured.length === 1 ? "1 sidecar" : `${String(measured.length)} sidecars`;
  return `${sidecars} measured it: they hear ${String(heard)} of ${String(known)} known sidecars`;
}

function totalsOf(measured: readonly MulticastSeen[]) {
  return {
    heard: measured.reduce((total, { heard }) => total + heard, 0),
    known: measured.reduce((total, { known }) => total + known, 0),
  };
}

function measuredOf(seen: readonly MulticastSeen[]): readonly MulticastSeen[] {
  return seen.filter(({ finding }) => finding !== "off");
}

function isSilent({ finding }: MulticastSeen): boolean {
  return finding === "none" || finding === "noInterface";
}
