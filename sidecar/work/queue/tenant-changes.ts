/** Configures, pauses and resumes tenants. ../host/erasure.ts explains how one is erased. */
import type { ChangeTenant, PauseTenant } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { TenantPause, TenantSettings } from "../core/fairness.ts";
import { invalid, validateNumber, validateString } from "../core/field-validation.ts";
import { maxDelayMs } from "../core/limits.ts";
import type { WorkRefusal, WorkResult } from "../core/refusal.ts";
import { sameRate } from "../jobs/tenants/rate-bucket.ts";
import {
  hasRecordOfCall,
  settingsOf,
  tenantLimits,
  validateSettings,
} from "../jobs/tenants/tenant-records.ts";
import type { DemandState } from "./demand-state.ts";

const tooManyRecords = {
  ok: false,
  refusal: {
    code: "INVALID_ARGUMENT",
    detail:
      `The Demand has ${tenantLimits.recordsOfCalls} tenants with settings or a pause, and no ` +
      "more are allowed. Remove some, and put the limits that most tenants have into the manifest.",
    bound: tenantLimits.recordsOfCalls,
  },
} as const;

export function validateTenantChange({ name, kind }: ChangeTenant): WorkRefusal | undefined {
  const refusal = validateString("tenant", name || undefined);
  if (refusal !== undefined) return refusal;
  switch (kind.case) {
    case "configure":
      return validateSettings(kind.value);
    case "pause":
      return (
        validateString("reason", kind.value.reason || undefined) ??
        validateNumber("The duration in ms", kind.value.durationMs, 1, maxDelayMs)
      );
    case "resume":
      return undefined;
    case undefined:
      return invalid("The change of a tenant is empty. Set configure, pause or resume.");
  }
}

/** The caller has used `validateTenantChange`. @returns whether anything has changed. */
export function changeTenant(
  state: DemandState,
  { name, kind }: ChangeTenant,
  nowMs: number,
): WorkResult<boolean> {
  const { tenants } = state.store;
  const settings = kind.case === "configure" ? settingsOf(kind.value) : undefined;
  const needsRecord = settings !== undefined || kind.case === "pause";
  if (needsRecord && !tenants.records.hasRoom && !hasRecordOfCall(tenants.peek(name))) {
    return tooManyRecords;
  }
  if (kind.case === "configure") return { ok: true, value: configure(state, name, settings) };
  if (kind.case === "pause") return { ok: true, value: pause(state, name, kind.value, nowMs) };
  return { ok: true, value: resume(state, name, nowMs) };
}

/** Pauses a tenant for a worker, unless it has a pause that lasts as long. */
export function extendPause(
  state: DemandState,
  name: string,
  { reason, untilMs }: Pick<TenantPause, "reason" | "untilMs">,
  nowMs: number,
): void {
  const old = currentPause(state, name, nowMs);
  if (old !== undefined && old.untilMs >= untilMs) return;
  state.store.limiter.setPause(name, {
    reason,
    sinceEpochMs: old?.sinceEpochMs ?? nowEpochMs(state),
    untilMs,
    isOfCall: old?.isOfCall ?? false,
  });
}

/** It replaces any pause, so that status says what is left to do. */
export function pauseForErasure(state: DemandState, name: string, nowMs: number): void {
  const { sinceEpochMs = nowEpochMs(state), isOfCall = false } =
    currentPause(state, name, nowMs) ?? {};
  const reason = "It is being erased. If that was interrupted, erase it again.";
  state.store.limiter.setPause(name, { reason, sinceEpochMs, untilMs: Infinity, isOfCall });
}

export function removeRecord(state: DemandState, name: string, nowMs: number): void {
  configure(state, name, undefined);
  resume(state, name, nowMs);
}

export function currentPause({ store }: DemandState, name: string, nowMs: number) {
  const tenant = store.tenants.find(name);
  return tenant !== undefined && tenant.pausedUntilMs > nowMs ? tenant.pause : undefined;
}

function configure({ store }: DemandState, name: string, settings?: TenantSettings): boolean {
  const old = store.tenants.find(name)?.settings;
  const isSame =
    old?.weight === settings?.weight &&
    old?.maxRunning === settings?.maxRunning &&
    sameRate(old?.rateLimit, settings?.rateLimit);
  if (!isSame) store.limiter.configureTenant(name, settings);
  return !isSame;
}

function pause(state: DemandState, name: string, given: PauseTenant, nowMs: number): boolean {
  const { reason, durationMs = Infinity } = given;
  const untilMs = nowMs + durationMs;
  const old = currentPause(state, name, nowMs);
  if (old?.isOfCall === true && old.reason === reason && old.untilMs === untilMs) return false;
  const sinceEpochMs = old?.sinceEpochMs ?? nowEpochMs(state);
  state.store.limiter.setPause(name, { reason, sinceEpochMs, untilMs, isOfCall: true });
  return true;
}

function resume(state: DemandState, name: string, nowMs: number): boolean {
  const wasPaused = currentPause(state, name, nowMs) !== undefined;
  if (state.store.tenants.find(name)?.pause) state.store.limiter.setPause(name, undefined);
  return wasPaused;
}

function nowEpochMs({ components }: DemandState): number {
  return components.calendar?.nowEpochMs() ?? 0;
}
