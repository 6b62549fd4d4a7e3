/**
 * The wire format of a change and of its outcomes, in the notation of channel-codec.ts.
 *
 *     change     prefixes maxValueBytes count(32) operation…
 *     operation  type(8) conditions(8) keepsTtl returnsString ttl [ifVersion] [value] [operand]
 *     outcomes   count(32), and for each: 0 missing, 1 number, 2 string value, 3 hash value, or
 *                4 and above for a failure
 */
import { maxPrefixes } from "../../store/records/index.ts";
import {
  type Change,
  changeLimits,
  conditions,
  failures,
  type Operation,
  operationTypes,
  type Outcome,
} from "../engine/operations.ts";
import { tableLimits } from "../table/index.ts";
import { malformed, type Reader, type Writer } from "./wire.ts";

/** No operation is longer, without its value and operand. */
export const maxOperationBytes = 31;

const outcomeCodes = { missing: 0, number: 1, string: 2, hash: 3, firstFailure: 4 } as const;

export function writeChange(writer: Writer, change: Change): void {
  writer.tags(change.prefixes);
  writer.double(change.maxValueBytes);
  writer.word(change.operations.length);
  for (const operation of change.operations) {
    const { ifVersion, conditions: wanted = [] } = operation;
    writer.byte(operationTypes.indexOf(operation.type));
    writer.byte(wanted.reduce((bits, it) => bits | (1 << conditions.indexOf(it)), 0));
    writer.flag(operation.keepsTtl === true);
    writer.flag(operation.returnsString === true);
    writer.double(operation.ttlMs ?? -1);
    writer.flag(ifVersion !== undefined);
    if (ifVersion !== undefined) writer.version(ifVersion);
    for (const bytes of [operation.value, operation.operand]) {
      writer.flag(bytes !== undefined);
      if (bytes !== undefined) writer.value(bytes);
    }
  }
}

/** Values are views of the message. */
export function readChange(reader: Reader): Change {
  const prefixes = reader.tags(maxPrefixes);
  const maxValueBytes = reader.integer(tableLimits.maxEntrySizeBytes);
  const operations = reader.list(() => readOperation(reader));
  if (operations.length > changeLimits.operations) malformed();
  return { prefixes, maxValueBytes, operations };
}

function readOperation(reader: Reader): Operation {
  const type = operationTypes[reader.byte()] ?? malformed();
  const bits = reader.byte();
  return {
    type,
    conditions: conditions.filter((_, index) => (bits & (1 << index)) !== 0),
    keepsTtl: reader.flag(),
    returnsString: reader.flag(),
    ttlMs: reader.optionalDuration(),
    ifVersion: reader.flag() ? reader.version() : undefined,
    // The primary checks the size of what is stored, and refuses only that call.
    value: reader.flag() ? reader.value(Infinity) : undefined,
    operand: reader.flag() ? reader.value(Infinity) : undefined,
  };
}

/** At least the size of the outcomes, without their count. */
export function outcomeBytesOf(outcomes: readonly Outcome[] = []): number {
  let sizeBytes = 0;
  for (const it of outcomes) sizeBytes += 9 + (typeof it === "object" ? it.value.length : 0);
  return sizeBytes;
}

export function writeOutcomes(writer: Writer, outcomes: readonly Outcome[] | undefined): void {
  writer.flag(outcomes !== undefined);
  if (outcomes === undefined) return;
  writer.word(outcomes.length);
  for (const outcome of outcomes) {
    if (outcome === undefined) writer.byte(outcomeCodes.missing);
    else if (typeof outcome === "string") {
      writer.byte(outcomeCodes.firstFailure + failures.indexOf(outcome));
    } else if (typeof outcome === "number") {
      writer.byte(outcomeCodes.number);
      writer.double(outcome);
    } else {
      writer.byte(outcome.isHash ? outcomeCodes.hash : outcomeCodes.string);
      writer.value(outcome.value);
    }
  }
}

/** Values are copies. */
export function readOutcomes(reader: Reader): Outcome[] | undefined {
  return reader.flag() ? reader.list(() => readOutcome(reader)) : undefined;
}

function readOutcome(reader: Reader): Outcome {
  const code = reader.byte();
  if (code === outcomeCodes.missing) return undefined;
  if (code === outcomeCodes.number) return reader.double();
  if (code >= outcomeCodes.firstFailure) {
    return failures[code - outcomeCodes.firstFailure] ?? malformed();
  }
  return { value: Buffer.from(reader.value()), isHash: code === outcomeCodes.hash };
}
