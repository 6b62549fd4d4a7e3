/**
 * A tenant's settings and pause are one record, which exists while it has either.
 *
 * A record that a call has made is never dropped, so there is a limit on those. Workers can pause
 * any number of tenants, so the records that have only such a pause are dropped with their tenants
 * (tenants.ts).
 */
import type { TenantSettings as SettingsMessage } from "../../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { Tenant, TenantSettings } from "../../core/fairness.ts";
import { invalid, validateNumber } from "../../core/field-validation.ts";
import type { Job } from "../../core/job.ts";
import { maxDelayMs } from "../../core/limits.ts";
import { recordBytes } from "../../core/memory-charge.ts";
import type { WorkRefusal } from "../../core/refusal.ts";
import type { QueueRecord, RecordOf, RestoredRecord, StateRecords } from "../state-records.ts";

/** The ranges of the limits are those of a Demand's manifest. */
export const tenantLimits = {
  recordsOfCalls: 10_000,
  reasonLength: 256,
  pageSize: 100,
  weight: [0.01, 100],
  perSecond: [0.001, 1_000_000],
  count: [1, 1_000_000],
} as const;

interface Entry {
  readonly sequence: number;
  readonly isOfCall: boolean;
  readonly reasonLength: number;
}

export class TenantRecords {
  readonly #records: StateRecords;
  readonly #entries = new Map<Tenant<Job>, Entry>();
  #ofCalls = 0;
  #nameLengths = 0;
  #reasonLengths = 0;

  constructor(records: StateRecords) {
    this.#records = records;
  }

  get size(): number {
    return this.#entries.size;
  }

  get nameLengths(): number {
    return this.#nameLengths;
  }

  get sizeBytes(): number {
    return this.size * recordBytes.other + 2 * (this.#nameLengths + this.#reasonLengths);
  }

  /** Whether a call may make one more. */
  get hasRoom(): boolean {
    return this.#ofCalls < tenantLimits.recordsOfCalls;
  }

  tenants(): Tenant<Job>[] {
    return [...this.#entries.keys()];
  }

  /** Has the record of a tenant written or deleted, after its settings or pause have changed. */
  update(tenant: Tenant<Job>, sequence?: number): void {
    const old = this.#entries.get(tenant);
    if (old !== undefined) this.#count(tenant, old, -1);
    if (tenant.settings === undefined && tenant.pause === undefined) {
      this.#entries.delete(tenant);
      this.#records.remove(old?.sequence);
      return;
    }
    const recorded = { record: (nowMs: number) => recordOf(tenant, nowMs) };
    const entry = {
      sequence: this.#records.put(recorded, old?.sequence ?? sequence),
      isOfCall: hasRecordOfCall(tenant),
      reasonLength: tenant.pause?.reason.length ?? 0,
    };
    this.#entries.set(tenant, entry);
    this.#count(tenant, entry, 1);
  }

  #count({ name }: Tenant<Job>, { isOfCall, reasonLength }: Entry, change: 1 | -1): void {
    if (isOfCall) this.#ofCalls += change;
    this.#nameLengths += change * name.length;
    this.#reasonLengths += change * reasonLength;
  }
}

export function hasRecordOfCall({ settings, pause }: Tenant<Job>): boolean {
  return settings !== undefined || pause?.isOfCall === true;
}

function recordOf({ name, settings, pause }: Tenant<Job>, nowMs: number): QueueRecord {
  const value: RecordOf<"tenant"> = {
    $typeName: "spillway.queues.v1.TenantRecord",
    name,
    settings: settings && settingsMessage(settings),
    pause: pause && {
      $typeName: "spillway.queues.v1.TenantPauseRecord",
      reason: pause.reason,
      sinceEpochMs: pause.sinceEpochMs,
      remainingMs: pause.untilMs === Infinity ? undefined : pause.untilMs - nowMs,
      isOfCall: pause.isOfCall,
    },
  };
  return { case: "tenant", value };
}

export function pauseOfRecord({ record, recordedAtMs }: RestoredRecord<RecordOf<"tenant">>) {
  if (record.pause === undefined) return undefined;
  const { reason, sinceEpochMs, remainingMs, isOfCall } = record.pause;
  const untilMs = recordedAtMs + Math.min(remainingMs ?? 0, maxDelayMs);
  return {
    reason,
    sinceEpochMs,
    untilMs: remainingMs === undefined ? Infinity : untilMs,
    isOfCall,
  };
}

export function settingsMessage({
  weight,
  maxRunning,
  rateLimit,
}: TenantSettings): SettingsMessage {
  return {
    $typeName: "spillway.app.v1.TenantSettings",
    weight,
    maxRunning,
    rateLimit: rateLimit && { $typeName: "spillway.app.v1.RateLimit", ...rateLimit },
  };
}

/** @returns undefined if the message sets nothing. */
export function settingsOf(message: SettingsMessage | undefined): TenantSettings | undefined {
  const { weight, maxRunning, rateLimit: rate } = message ?? {};
  const rateLimit = rate && { perSecond: rate.perSecond, burst: rate.burst ?? 1 };
  const isEmpty = (weight ?? maxRunning ?? rateLimit) === undefined;
  return isEmpty ? undefined : { weight, maxRunning, rateLimit };
}

export function validateSettings(settings: SettingsMessage): WorkRefusal | undefined {
  const { weight, maxRunning, rateLimit } = settings;
  return (
    validateRange("weight", weight, tenantLimits.weight) ??
    validateNumber("maxRunning", maxRunning, ...tenantLimits.count) ??
    validateRange("rateLimit.perSecond", rateLimit?.perSecond, tenantLimits.perSecond) ??
    validateNumber("rateLimit.burst", rateLimit?.burst, ...tenantLimits.count)
  );
}

function validateRange(field: string, value: number | undefined, range: readonly [number, number]) {
  const [min, max] = range;
  if (value === undefined || (value >= min && value <= max)) return undefined;
  return invalid(`${field} is ${value}. It must be a number from ${min} to ${max}.`);
}
