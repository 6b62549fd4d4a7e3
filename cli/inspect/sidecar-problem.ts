/** Parses the error responses of a sidecar. */
import { z } from "zod";
import { InspectError } from "./inspect-error.ts";
import type { Answer } from "./place.ts";

const problem = z.object({
  code: z.string(),
  detail: z.string(),
  bound: z.union([z.string(), z.number()]).optional(),
  value: z.union([z.string(), z.number()]).optional(),
});

/** The fields of an API problem (RFC 9457) that the command prints. */
export type SidecarProblem = z.output<typeof problem>;

/** Codes that mean the command line is at fault. Nothing was done, and a retry cannot help. */
const badInput: ReadonlySet<string> = new Set([
  "INVALID_ARGUMENT",
  "INVALID_PAYLOAD",
  "PAYLOAD_TOO_LARGE",
  "UNKNOWN_TICKET",
]);

/** Returns undefined if the body is not a problem. */
export function problemOf(body: unknown): SidecarProblem | undefined {
  const told = problem.safeParse(body);
  return told.success ? told.data : undefined;
}

/** Describes an unexpected result, as a clause. */
export function reasonOf(answer: Answer): string {
  if (!answer.ok) return answer.reason;
  const told = problemOf(answer.body);
  return told === undefined
    ? `it answered ${String(answer.status)}`
    : `${told.code}: ${told.detail}`;
}

/**
 * @param what The input as a noun phrase: `"abc"`, `the request message`.
 * @throws {InspectError} `INPUT_REFUSED` if the body says that the input is at fault.
 */
export function refuseBadInput(body: unknown, what: string): void {
  const told = problemOf(body);
  if (told === undefined || !badInput.has(told.code)) return;
  const { code, detail, bound, value } = told;
  const size = bound === undefined ? "" : `: ${value ?? "it"} is beyond the bound ${bound}`;
  throw new InspectError("INPUT_REFUSED", `${what} is refused as ${code}${size}`, detail);
}
