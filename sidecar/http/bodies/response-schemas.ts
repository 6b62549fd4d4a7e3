/** Builds the OpenAPI response entries of routes. */
import { jsonMediaType, protobufMediaType, registeredProtobufMediaType } from "./media-type.ts";
import { problemMediaType } from "../problems/problem.ts";
import { problemStatus, type ProblemCode } from "../../refusals/refusal.ts";

const problemSchema = {
  type: "object",
  required: ["type", "title", "status", "code", "detail"],
  properties: {
    type: { type: "string" },
    title: { type: "string" },
    status: { type: "integer" },
    code: { type: "string", enum: Object.keys(problemStatus) },
    detail: { type: "string" },
    fieldPath: { type: "string" },
    bound: { type: ["string", "number"] },
    value: { type: ["string", "number"] },
    isEarly: {
      type: "boolean",
      description: "With OUTCOME_DROPPED: a limit may have forced the outcome out before its age.",
    },
  },
} as const;

/** An OpenAPI `content` object: a schema for each media type. */
export type ContentSchema = Readonly<Record<string, { readonly schema: object }>>;

/** A message of the contract, as JSON or protobuf. */
export const payloadContent: ContentSchema = {
  [jsonMediaType]: { schema: { description: "The message as JSON." } },
  [registeredProtobufMediaType]: { schema: { description: "The encoded message." } },
  [protobufMediaType]: { schema: { description: "The encoded message." } },
};

export function jsonResponse(
  description: string,
  schema: object,
  headers?: object,
): { readonly description: string; readonly content: ContentSchema; readonly headers?: object } {
  const content = { [jsonMediaType]: { schema } };
  return { description, content, ...(headers === undefined ? {} : { headers }) };
}

/** A response without a body. */
export function emptyResponse(description: string, headers?: object): object {
  return { description, type: "null", ...(headers === undefined ? {} : { headers }) };
}

/** The problems that every route of the application API can return. */
const commonProblems: readonly ProblemCode[] = ["INVALID_ARGUMENT", "INTERNAL", "NOT_CONFIGURED"];

/** The error responses by status: the given codes and the common ones. */
export function problemResponses(...codes: readonly ProblemCode[]): Record<string, object> {
  const responses: Record<string, object> = {};
  for (const code of [...codes, ...commonProblems]) {
    const status = problemStatus[code];
    const sameStatus = [...codes, ...commonProblems].filter(
      (each) => problemStatus[each] === status,
    );
    responses[String(status)] = {
      description: [...new Set(sameStatus)].join(", "),
      content: { [problemMediaType]: { schema: problemSchema } },
    };
  }
  return responses;
}

/** The schema of a response object whose properties are all required. */
export function responseObject(properties: Readonly<Record<string, object>>): object {
  return { type: "object", required: Object.keys(properties), properties };
}
