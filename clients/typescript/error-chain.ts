/**
 * Reads a thrown value with its causes: `cause`, and the `errors` of an AggregateError. A program
 * can throw anything, so the walk is bounded, ends at a cycle, and survives getters that throw. It
 * reads no other properties, because those of HTTP clients hold requests and credentials.
 */
import { maxStackLength, shortenStack } from "../../runtime/pure/stack-trace.ts";
import { propertyOf } from "../../runtime/pure/unknown-value.ts";

/** One error of a chain. A field that the error lacks is empty. */
export interface ChainedError {
  readonly name: string;
  readonly code: string;
  readonly message: string;
  readonly stack: string;
}

const maxErrors = 8;
/** The members that are read of one AggregateError. */
const maxMembers = 3;
const maxCauseLength = 300;

/** The fields of the thrown value, and then those of its causes. */
export function errorChain(thrown: unknown): [ChainedError, ...ChainedError[]] {
  return [readError(thrown), ...withCauses(thrown).slice(1).map(readError)];
}

/** The thrown value, and then its causes, depth first. */
export function withCauses(thrown: unknown, bounds = { maxErrors, maxMembers }): unknown[] {
  const seen = new Set<unknown>();
  const visit = (value: unknown): void => {
    if (seen.has(value) || seen.size >= bounds.maxErrors) return;
    seen.add(value);
    // Validation errors have a list `errors` too, which may quote the payload.
    const isAggregate = fieldOf(value, "name") === "AggregateError";
    const members = isAggregate ? fieldOf(value, "errors") : undefined;
    const length = isAggregate ? bounds.maxMembers : 0;
    const causes = Array.from({ length }, (_, index) => fieldOf(members, index));
    for (const cause of [...causes, fieldOf(value, "cause")]) {
      if (cause !== undefined && cause !== null) visit(cause);
    }
  };
  visit(thrown);
  return [...seen];
}

/**
 * The code by which failures are grouped: the outermost `code`, or else the outermost class name
 * that says something. So a failed `fetch` is `ECONNREFUSED`, and not `TypeError`.
 */
export function codeOfChain(chain: readonly ChainedError[]): string {
  const named = chain.find(({ name }) => !["", "Error", "AggregateError"].includes(name));
  return chain.find(({ code }) => code !== "")?.code ?? named?.name ?? "Error";
}

/** The end of a message: one clause for each cause. */
export function formatCauses([, ...causes]: readonly ChainedError[]): string {
  return causes.map((it) => `; caused by ${truncate(titleOf(it), maxCauseLength)}`).join("");
}

/** The stack traces of a chain. Each error gets an equal share of the limit. */
export function formatStacks(chain: readonly ChainedError[]): string {
  const separator = "\nCaused by: ";
  const share = Math.floor(maxStackLength / chain.length) - separator.length;
  return chain.map((it) => shortenStack(it.stack || titleOf(it), share)).join(separator);
}

/**
 * Converts any value to a string and truncates it, because untyped programs can throw anything. A
 * split surrogate pair is replaced here, as protobuf would do later.
 */
export function truncate(value: unknown, maxLength: number): string {
  try {
    return String(value).slice(0, maxLength).toWellFormed();
  } catch {
    return "(no text)";
  }
}

function titleOf({ name, code, message }: ChainedError): string {
  const parts = [name === "Error" ? "" : name, message.includes(code) ? "" : code, message];
  return parts.filter((part) => part !== "").join(": ");
}

/** An error of another realm is no `instanceof Error`, so only the fields count. */
function readError(value: unknown): ChainedError {
  const text = (name: string): string => {
    const field = fieldOf(value, name);
    return typeof field === "string" ? field : "";
  };
  const message = truncate(fieldOf(value, "message") ?? value, maxStackLength);
  return { name: text("name"), code: text("code"), message, stack: text("stack") };
}

/** It never throws. */
export function fieldOf(value: unknown, name: string | number): unknown {
  try {
    return Object(value) === value ? propertyOf(value, name) : undefined;
  } catch {
    return undefined;
  }
}
