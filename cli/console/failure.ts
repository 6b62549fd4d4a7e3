import { z } from "zod";
import { errorMessage } from "../../runtime/error-message.ts";
import { sentence } from "../inspect/index.ts";
import type { Failure } from "./api.ts";

/** By the codes of `ClusterError` and `InspectError`. With any other code, a retry may help. */
const kinds: Readonly<Record<string, Failure["kind"]>> = {
  UNAUTHORIZED: "forbidden",
  FORBIDDEN: "forbidden",
  ARGUMENT_INVALID: "invalid",
  INPUT_REFUSED: "invalid",
  UNKNOWN_DEMAND: "not-found",
  UNKNOWN_JOB: "not-found",
  UNKNOWN_SESSION: "not-found",
  UNKNOWN_TIER: "not-found",
};

/** The messages of commands begin in lower case. A name at the start must stay as it is. */
const firstWord = /^(the|there|this|you|no|nothing|namespace) /;

const errorFields = z.object({ code: z.string(), statusCode: z.number().optional() });

/** The failure that the page receives for a route's error. It never has a stack or a cause. */
export function failureOf(error: unknown): Failure {
  if (error instanceof z.ZodError) {
    const issues = error.issues.map(({ path, message }) => [...path, message].join(": "));
    return { kind: "invalid", message: sentence(`The request is refused: ${issues.join("; ")}`) };
  }
  const { code = "", statusCode = 500 } = errorFields.safeParse(error).data ?? {};
  // Fastify refuses a malformed or oversized body with a status of its own.
  const isBadBody = code.startsWith("FST_") && statusCode < 500;
  const message = sentence(errorMessage(error)).replace(firstWord, capitalize);
  return { kind: isBadBody ? "invalid" : (kinds[code] ?? "unreachable"), message };
}

function capitalize(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1);
}
