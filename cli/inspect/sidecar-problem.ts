/** Parses the error responses of a sidecar. */
import { z } from "zod";
import { InspectError } from "./inspect-error.ts";
import type { OpsResult } from "./sidecar-endpoint.ts";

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
  "SEARCH_TOO_LARGE",
  "UNKNOWN_INDEX",
  "UNKNOWN_JOB",
]);

/** Returns undefined if the body is not a problem. */
export function parseProblem(body: unknown): SidecarProblem | undefined {
  const parsed = problem.safeParse(body);
  return parsed.success ? parsed.data : undefined;
}

/** Describes an unexpected result, as a clause. */
export function describeFailure(response: OpsResult): string {
  if (!response.ok) return response.reason;
  const parsed = parseProblem(response.body);
  return parsed === undefined
    ? `it answered ${String(response.status)}`
    : `${parsed.code}: ${parsed.detail}`;
}

/**
 * @param what The input as a noun phrase: `"abc"`, `the request message`.
 * @throws {InspectError} `INPUT_REFUSED` if the body says that the input is at fault.
 */
export function throwIfBadInput(body: unknown, what: string): void {
  const parsed = parseProblem(body);
  if (parsed === undefined || !badInput.has(parsed.code)) return;
  const { code, detail, bound, value } = parsed;
  const size = bound === undefined ? "" : `: ${value ?? "it"} is beyond the bound ${bound}`;
  throw new InspectError("INPUT_REFUSED", `${what} is refused as ${code}${size}`, detail);
}
