/**
 * The operations into which the Redis listener translates commands. The primary applies them to the
 * record of their key, so each is atomic across pods, and so is a list of them.
 *
 * **A key without a TTL** is a record without `ownTtlMs`. Operations treat it as endless, as Redis
 * does, and one that they have written is *persistent*. If the manifest sets an idle timeout, or if
 * HTTP or the SDK wrote the key, it expires after that timeout instead. Each write starts it again.
 * So does each read, by a touch that the front sends in the background (front/shared-tier.ts).
 */
import { compareStamps, noStamp, type Stamp } from "../../../runtime/pure/stamp.ts";
import type { SessionRecord } from "../store/records/index.ts";
import { decodeHash, encodeHash, latin1Of } from "./hash-value.ts";
import {
  afterExpire,
  afterWrite,
  isAlive,
  type RecordContext,
  type RecordToWrite,
  tombstoneOf,
} from "./next-record.ts";

/**
 * | type           | does                                                  | outcome             |
 * |----------------|-------------------------------------------------------|---------------------|
 * | `read`         | nothing                                               | the value           |
 * | `ttl`          | nothing                                               | ms left, -1 if none |
 * | `watch`        | may end the change, see below                         | the expiry, or 0    |
 * | `set`          | stores `value` as a string                            | 1                   |
 * | `setHash`      | stores `value` as a hash                              | 1                   |
 * | `expire`       | sets the TTL                                          | 1, or 0 if missing  |
 * | `persist`      | takes the TTL away                                    | 1, or 0 if none     |
 * | `delete`       | deletes the key                                       | 1, or 0 if missing  |
 * | `increment`    | adds the decimal number in `value`                    | the new value       |
 * | `addToField`   | the same for the field that `operand` names           | the new value       |
 * | `setFields`    | stores the fields of the hash in `value`              | how many are new    |
 * | `deleteFields` | deletes the fields that the hash in `value` has       | how many were there |
 *
 * A `watch` with `ifVersion` ends the change unless the key still has that version (`noStamp` if it
 * is missing), and the expiry in `operand`, in decimal. A longer TTL keeps the version, so both are
 * needed. The expiry is by the relief pods' clock, and a front only sends it back.
 */
export const operationTypes = [
  "read",
  "ttl",
  "watch",
  "set",
  "setHash",
  "expire",
  "persist",
  "delete",
  "increment",
  "addToField",
  "setFields",
  "deleteFields",
] as const;

/**
 * `later` and `sooner` compare `ttlMs` with the key's TTL, which counts as endless if it has none.
 */
export const conditions = ["missing", "present", "hasTtl", "hasNoTtl", "later", "sooner"] as const;

export type Condition = (typeof conditions)[number];

/** One step of a change. */
export interface Operation {
  readonly type: (typeof operationTypes)[number];
  readonly value?: Uint8Array | undefined;
  /** 0 deletes the key. Absent: it has no TTL. */
  readonly ttlMs?: number | undefined;
  /** For `set`: the key keeps the TTL that it has. */
  readonly keepsTtl?: boolean | undefined;
  /** Unless all are met, it does nothing, and its outcome is 0. */
  readonly conditions?: readonly Condition[] | undefined;
  readonly operand?: Uint8Array | undefined;
  /**
   * If the key has another version, it does nothing. The outcome is then 0 if the key was only
   * changed since, and undefined if it is gone or was created again.
   */
  readonly ifVersion?: Stamp | undefined;
  /** The outcome is the string that the key had before. */
  readonly returnsString?: boolean | undefined;
}

/** Why an operation has done nothing. */
export const failures = ["wrongType", "notInteger", "notIntegerField", "overflow"] as const;

/** The value of a key. */
export interface KeyValue {
  readonly value: Uint8Array;
  readonly isHash: boolean;
}

/** The result of an operation. Undefined: the key is missing. */
export type Outcome = number | KeyValue | (typeof failures)[number] | undefined;

/** Operations on one key that take effect together. */
export interface Change {
  readonly operations: readonly Operation[];
  /** As in `SessionRecord`. */
  readonly prefixes: readonly string[];
  /** No operation takes effect if one would make the value grow beyond this. */
  readonly maxValueBytes: number;
}

/** The limits of a change. Its operations, or its outcomes, may exceed a value by `moreBytes`. */
export const changeLimits = { operations: 128, moreBytes: 65_536 } as const;

interface Step {
  readonly outcome: Outcome;
  /** Absent: the record stays as it is. */
  readonly record?: SessionRecord | undefined;
  readonly isDropped?: true;
}

type LiveRecord = SessionRecord & { readonly value: Uint8Array };

const noBytes = new Uint8Array(0);

/** @returns the outcomes and the last record, or undefined if the change is too large. */
export function applyChange(change: Change, context: RecordContext) {
  const outcomes: Outcome[] = [];
  let { found } = context;
  let outcomeBytes = 0;
  let isDropped: true | undefined;
  for (const operation of change.operations) {
    if (operation.type === "watch") {
      const { expiry, hasChanged } = watch(operation, found, context.nowMs);
      outcomes.push(expiry);
      if (hasChanged) break;
      continue;
    }
    const step = apply(operation, change.prefixes, { ...context, found });
    const { outcome, record = found } = step;
    isDropped ??= step.isDropped;
    const keptBytes = isAlive(found, context.nowMs) ? found.value.length : 0;
    const maxBytes = Math.max(change.maxValueBytes, keptBytes);
    if (record !== found && (record?.value?.length ?? 0) > maxBytes) return undefined;
    if (typeof outcome === "object") outcomeBytes += outcome.value.length;
    if (outcomeBytes > maxBytes + changeLimits.moreBytes) return undefined;
    outcomes.push(outcome);
    found = record;
  }
  return { outcomes, record: found, isDropped };
}

/** Whether an operation never changes its key. */
export function isRead({ type }: Operation): boolean {
  return type === "read" || type === "ttl" || type === "watch";
}

/** The size of the operations' values and operands. */
export function payloadBytesOf(operations: readonly Operation[]): number {
  let sizeBytes = 0;
  for (const { value = noBytes, operand = noBytes } of operations) {
    sizeBytes += value.length + operand.length;
  }
  return sizeBytes;
}

/** A signed 64-bit integer, written as Redis writes it. Otherwise undefined. */
export function parseInteger(bytes: Uint8Array): bigint | undefined {
  const text = bytes.length > 20 ? "" : latin1Of(bytes);
  if (!/^(?:0|-?[1-9]\d*)$/.test(text)) return undefined;
  const integer = BigInt(text);
  return BigInt.asIntN(64, integer) === integer ? integer : undefined;
}

function watch(
  { ifVersion, operand = noBytes }: Operation,
  found: SessionRecord | undefined,
  nowMs: number,
) {
  const live = isAlive(found, nowMs) ? found : undefined;
  // No client can see the expiry of a key without a TTL, which reads move.
  const expiry = live?.ownTtlMs === undefined ? 0 : live.expiresAtMs;
  const hasChanged =
    ifVersion !== undefined &&
    (compareStamps(live?.version ?? noStamp, ifVersion) !== 0 || latin1Of(operand) !== `${expiry}`);
  return { expiry, hasChanged };
}

function apply(operation: Operation, prefixes: readonly string[], context: RecordContext): Step {
  const { found, nowMs } = context;
  const { returnsString = false, conditions: wanted = [], ifVersion, type } = operation;
  const before = isAlive(found, nowMs) ? found : undefined;
  const needsString = returnsString || type === "increment";
  const needsHash = type === "setFields" || type === "deleteFields" || type === "addToField";
  if (before !== undefined && (before.isHash === true ? needsString : needsHash)) {
    return { outcome: "wrongType" };
  }
  if (ifVersion !== undefined) {
    const isSameKey = before !== undefined && compareStamps(before.firstVersion, ifVersion) <= 0;
    if (!isSameKey) return { outcome: undefined };
    if (compareStamps(before.version, ifVersion) !== 0) return { outcome: 0 };
  }
  let isDropped = false;
  const write = (session: RecordToWrite): SessionRecord | undefined => {
    // A write that is refused for a barred key is dropped. The front counts it, but replies OK.
    const next = afterWrite({ ...session, prefixes, passesBarUntagged: true }, context);
    isDropped = !next.ok;
    return next.ok ? next.record : undefined;
  };
  const step = wanted.every((condition) => isMet(condition, operation, before, nowMs))
    ? perform(operation, before, write, context)
    : { outcome: 0 };
  const outcome = returnsString ? keyValueOf(before) : step.outcome;
  return isDropped ? { outcome, isDropped } : { outcome, record: step.record };
}

function isMet(
  condition: Condition,
  { ttlMs = 0 }: Operation,
  before: LiveRecord | undefined,
  nowMs: number,
): boolean {
  if (before === undefined) return condition === "missing";
  const { ownTtlMs, expiresAtMs } = before;
  const remainingMs = ownTtlMs === undefined ? Infinity : expiresAtMs - nowMs;
  return {
    missing: false,
    present: true,
    hasTtl: ownTtlMs !== undefined,
    hasNoTtl: ownTtlMs === undefined,
    later: ttlMs > remainingMs,
    sooner: ttlMs < remainingMs,
  }[condition];
}

function perform(
  { type, value = noBytes, operand = noBytes, ttlMs, keepsTtl }: Operation,
  before: LiveRecord | undefined,
  write: (session: RecordToWrite) => SessionRecord | undefined,
  context: RecordContext,
): Step {
  const deleted = (): SessionRecord | undefined => before && tombstoneOf(false, context);
  switch (type) {
    case "read":
    case "watch":
      return { outcome: keyValueOf(before) };
    case "ttl":
      if (before === undefined) return { outcome: undefined };
      return { outcome: before.ownTtlMs === undefined ? -1 : before.expiresAtMs - context.nowMs };
    case "persist": {
      if (before === undefined) return { outcome: 0 };
      const hasTtl = before.ownTtlMs !== undefined;
      const isIdle = context.lifetime.hasPersistentKeys === true && before.isPersistent !== true;
      const record = hasTtl || isIdle ? afterExpire(before, undefined, context) : undefined;
      return { outcome: Number(hasTtl), record };
    }
    case "set":
    case "setHash": {
      if (ttlMs === 0) return { outcome: 1, record: deleted() };
      const ttl = keepsTtl === true ? "keep" : "replace";
      return { outcome: 1, record: write({ value, isHash: type === "setHash", ttlMs, ttl }) };
    }
    case "expire":
    case "delete":
      if (before === undefined) return { outcome: 0 };
      if (ttlMs === undefined || ttlMs === 0) return { outcome: 1, record: deleted() };
      return { outcome: 1, record: afterExpire(before, ttlMs, context) };
    case "increment": {
      const sum = sumOf(before?.value, value);
      if (typeof sum === "string") return { outcome: sum };
      return { outcome: { value: sum, isHash: false }, record: write({ value: sum, ttl: "keep" }) };
    }
    case "addToField": {
      const fields = decodeHash(before?.value ?? noBytes);
      const name = latin1Of(operand);
      const sum = sumOf(fields.get(name), value);
      if (typeof sum === "string") return { outcome: sum === "overflow" ? sum : "notIntegerField" };
      const record = write({ value: encodeHash(fields.set(name, sum)), isHash: true, ttl: "keep" });
      return { outcome: { value: sum, isHash: false }, record };
    }
    case "setFields":
    case "deleteFields": {
      const fields = decodeHash(before?.value ?? noBytes);
      const sizeBefore = fields.size;
      for (const [name, bytes] of decodeHash(value)) {
        if (type === "setFields") fields.set(name, bytes);
        else fields.delete(name);
      }
      const outcome = Math.abs(fields.size - sizeBefore);
      if (type === "deleteFields" && outcome === 0) return { outcome };
      if (fields.size === 0) return { outcome, record: deleted() };
      return { outcome, record: write({ value: encodeHash(fields), isHash: true, ttl: "keep" }) };
    }
  }
}

/** A missing number counts as 0. */
function sumOf(old: Uint8Array | undefined, more: Uint8Array) {
  const first = old === undefined ? 0n : parseInteger(old);
  const second = parseInteger(more);
  if (first === undefined || second === undefined) return "notInteger";
  if (BigInt.asIntN(64, first + second) !== first + second) return "overflow";
  return Uint8Array.from(String(first + second), (digit) => digit.charCodeAt(0));
}

function keyValueOf(record: LiveRecord | undefined): KeyValue | undefined {
  return record && { value: record.value, isHash: record.isHash === true };
}
