import { isRecord } from "../../../../runtime/pure/unknown-value.ts";
import { quoted, SqsError } from "./sqs-error.ts";

/**
 * Reads the fields of a request, or of an object in it. Unknown fields are ignored, and null counts
 * as absent. Each method throws an `SqsError` that names the field.
 */
export class Fields {
  readonly #values: Record<string, unknown>;

  constructor(value: unknown, name: string) {
    // PHP encodes an empty map as an empty list.
    const isEmpty = Array.isArray(value) && value.length === 0;
    if (!isRecord(value) && !isEmpty) throw invalid(name, "an object");
    this.#values = isRecord(value) ? value : {};
  }

  get names(): string[] {
    return Object.keys(this.#values);
  }

  /** An empty string counts as absent. */
  optionalString(name: string): string | undefined {
    const value = this.#values[name] ?? "";
    if (typeof value !== "string") throw invalid(name, "a string");
    return value === "" ? undefined : value;
  }

  string(name: string): string {
    return this.optionalString(name) ?? throwMissing(name);
  }

  /** Reads a string and forgets it, so that a request which waits does not retain a large one. */
  takeString(name: string): string {
    const value = this.string(name);
    this.#values[name] = undefined;
    return value;
  }

  /** It also takes digits in a string, because the query protocol has no numbers. */
  optionalInteger(name: string, min: number, max: number): number | undefined {
    const given = this.#values[name] ?? undefined;
    if (given === undefined) return undefined;
    const value = typeof given === "string" && /^-?\d{1,15}$/.test(given) ? Number(given) : given;
    const allowed = `a whole number from ${min} to ${max}`;
    if (typeof value !== "number") throw invalid(name, allowed);
    if (Number.isInteger(value) && value >= min && value <= max) return value;
    throw invalid(name, `${allowed}, but is ${value}`);
  }

  integer(name: string, min: number, max: number): number {
    return this.optionalInteger(name, min, max) ?? throwMissing(name);
  }

  /** An absent object is empty. */
  object(name: string): Fields {
    return new Fields(this.#values[name] ?? {}, name);
  }

  /** An absent list is empty. */
  list(name: string): readonly unknown[] {
    const value = this.#values[name] ?? [];
    if (!Array.isArray(value)) throw invalid(name, "a list");
    return value;
  }

  strings(name: string): readonly string[] {
    const list = this.list(name);
    if (!list.every((it) => typeof it === "string")) throw invalid(name, "a list of strings");
    return list;
  }
}

function invalid(name: string, allowed: string): SqsError {
  return new SqsError("InvalidParameterValue", `${quoted(name)} must be ${allowed}.`);
}

function throwMissing(name: string): never {
  throw new SqsError("MissingParameter", `The request lacks ${name}. Add it.`);
}
