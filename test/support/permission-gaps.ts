/**
 * Finds the periods in an audit log during which the operator's permissions were revoked or had not
 * taken effect yet. Outside these periods, no request of the operator may be refused.
 *
 * Each role and binding is tracked separately. An upgrade rewrites all of them, so a write alone
 * does not start a period. It does so only if a role loses a permission.
 */
import type { AuditEvent } from "../cluster/audit-log.ts";
import { everywhere, permissionsOf, usedBy } from "../cluster/permissions.ts";

/** A period in which refused requests are not the operator's fault. */
export interface PermissionGap {
  /** Namespace of the role or binding; undefined: it was one of the whole cluster. */
  readonly namespace: string | undefined;
  readonly fromMs: number;
  readonly toMs: number;
  /** The revoked permissions, in the format of `permissionsOf`. @default everything */
  readonly revoked?: readonly string[];
}

/** An operator whose permissions were revoked has exited or been replaced within this time. */
export const maxGapMs = 60_000;

/** The time until the authorizer sees a write. */
const propagationMs = 2_000;

const writeVerbs = new Set(["create", "patch", "update"]);

/** @param prefix with which the names of the operator's roles and bindings begin. */
export function permissionGaps(events: readonly AuditEvent[], prefix: string): PermissionGap[] {
  const deletedAtMs = new Map<string, number>();
  const granted = new Map<string, readonly string[]>();
  const times: PermissionGap[] = [];
  for (const event of events) {
    const { objectRef: { resource, namespace, name } = {}, verb } = event;
    if (!isWritten(event) || name?.startsWith(prefix) !== true) continue;
    const key = [resource, namespace, name].join("/");
    const since = deletedAtMs.get(key);
    const [beganMs, endedMs] = [event.requestReceivedTimestamp, event.stageTimestamp].map((it) =>
      Date.parse(it),
    ) as [number, number];
    if (verb === "delete" && since === undefined) deletedAtMs.set(key, beganMs);
    if (!writeVerbs.has(verb)) continue;
    const grants = permissionsOf(event.responseObject?.rules ?? [], namespace ?? everywhere);
    const revoked = (granted.get(key) ?? []).filter((it) => !grants.includes(it));
    granted.set(key, grants);
    if (since === undefined) {
      const toMs = beganMs + maxGapMs;
      if (revoked.length > 0) times.push({ namespace, fromMs: beganMs, toMs, revoked });
      continue;
    }
    deletedAtMs.delete(key);
    times.push(...gapsUntilRestored({ namespace, since, beganMs, toMs: endedMs + propagationMs }));
  }
  for (const [key, fromMs] of deletedAtMs) {
    const namespace = key.split("/")[1] || undefined;
    times.push({ namespace, fromMs, toMs: fromMs + maxGapMs });
  }
  return times;
}

/** Whether a request fell into one of them. */
export function isExcused(event: AuditEvent, times: readonly PermissionGap[]): boolean {
  const atMs = Date.parse(event.requestReceivedTimestamp);
  return times.some(
    ({ namespace, fromMs, toMs, revoked }) =>
      fromMs <= atMs &&
      atMs <= toMs &&
      (revoked === undefined || usedBy(event).some((it) => revoked.includes(it))) &&
      (namespace === undefined || namespace === event.objectRef?.namespace),
  );
}

/** Whether the event is a successful request for a role or a binding. */
function isWritten({ stage, objectRef, responseStatus }: AuditEvent): boolean {
  return (
    stage === "ResponseComplete" &&
    objectRef?.apiGroup === "rbac.authorization.k8s.io" &&
    (responseStatus?.code ?? 0) < 300
  );
}

/** The period after the deletion and, if the restore comes much later, the period around it. */
function gapsUntilRestored(gone: {
  readonly namespace: string | undefined;
  readonly since: number;
  readonly beganMs: number;
  readonly toMs: number;
}): PermissionGap[] {
  const { namespace, since, beganMs, toMs } = gone;
  if (toMs - since <= maxGapMs) return [{ namespace, fromMs: since, toMs }];
  return [
    { namespace, fromMs: since, toMs: since + maxGapMs },
    { namespace, fromMs: beganMs, toMs },
  ];
}
