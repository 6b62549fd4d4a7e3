/** Converts the errors of Fastify and Node to refusals. */
import type { FastifyError, FastifyRequest } from "fastify";
import { ApiError } from "./api-error.ts";
import { unsupportedMediaType } from "../bodies/media-type.ts";
import type { Refusal } from "../../refusals/refusal.ts";

type Violation = NonNullable<FastifyError["validation"]>[number];

/** The prefix of a field path for each part of a request. The body has none. */
const pathPrefixes: Readonly<Record<string, string>> = {
  params: "path",
  querystring: "query",
  headers: "headers",
};

/**
 * @param error anything that was thrown while the request was read or handled.
 * @returns `INTERNAL` for errors that a client cannot cause.
 */
export function errorToRefusal(error: unknown, request: FastifyRequest): Refusal {
  if (error instanceof ApiError && error.refusal !== undefined) return error.refusal;
  if (!isFastifyError(error)) return internal();
  const [violation] = error.validation ?? [];
  if (violation !== undefined)
    return violationToRefusal(violation, error.validationContext ?? "", request);
  switch (error.code) {
    case "FST_ERR_CTP_BODY_TOO_LARGE": {
      const bound = request.routeOptions.bodyLimit;
      const detail = "The body is larger than this route takes. Send less.";
      return { code: "PAYLOAD_TOO_LARGE", detail, bound };
    }
    case "FST_ERR_CTP_INVALID_MEDIA_TYPE":
    case "FST_ERR_CTP_EMPTY_TYPE":
      return unsupportedMediaType(request.headers["content-type"] ?? "");
    // The path is not echoed, because it may contain a session id.
    case "FST_ERR_MAX_PARAM_LENGTH": {
      const detail = "A part of the path is longer than any name or id.";
      return { code: "INVALID_ARGUMENT", detail, fieldPath: "path" };
    }
    case "FST_ERR_BAD_URL": {
      const detail = "The path is no percent-encoded UTF-8; write a byte as % and two hex digits.";
      return { code: "INVALID_ARGUMENT", detail, fieldPath: "path" };
    }
    default: {
      const client = error.statusCode !== undefined && error.statusCode < 500;
      const broken = error.code === "ECONNRESET" || error.code === "ERR_STREAM_PREMATURE_CLOSE";
      if (!client && !broken) return internal();
      return { code: "INVALID_ARGUMENT", detail: `The request is malformed: ${error.message}.` };
    }
  }
}

/**
 * Validates a part of a body that the route's schema omits, so that only this part is refused.
 * @param schema is compiled once for each route, so pass the same object each time.
 * @param pointer where the part is in the body, for example `/settle/2`.
 */
export function checkBodyPart(
  request: FastifyRequest,
  schema: object,
  part: unknown,
  pointer: string,
): Refusal | undefined {
  const validate = request.compileValidationSchema(schema);
  const violation = validate(part) ? undefined : validate.errors?.[0];
  if (violation === undefined) return undefined;
  const instancePath = pointer + violation.instancePath;
  return violationToRefusal({ ...violation, instancePath }, "body", request);
}

function internal(): Refusal {
  return { code: "INTERNAL", detail: "The sidecar met a bug of its own; its log has the details." };
}

function isFastifyError(error: unknown): error is FastifyError {
  return error instanceof Error && "code" in error && typeof error.code === "string";
}

/** The refusal for the first violation of the route's schema. */
function violationToRefusal(
  violation: Violation,
  location: string,
  request: FastifyRequest,
): Refusal {
  const path = fieldPathOf(violation);
  const prefix = pathPrefixes[location];
  // Node lower-cases header names. Show them as documented: `Spillway-Priority`.
  const shownPath =
    location === "headers" ? path.replace(/(^|-)[a-z]/g, (it) => it.toUpperCase()) : path;
  const fieldPath = [prefix, shownPath]
    .filter((part) => part !== undefined && part !== "")
    .join(".");
  if (location === "body" && violation.keyword === "maxLength") {
    return tooLong(violation, fieldPath, request.body);
  }
  const value = valueAt(location, path, request);
  const subject = fieldPath === "" ? "The body" : fieldPath;
  const shown = value === undefined ? "" : ` (it is ${JSON.stringify(value).slice(0, 200)})`;
  const bound = limitOf(violation);
  return {
    code: "INVALID_ARGUMENT",
    detail: `${subject} ${describeViolation(violation)}${shown}.`,
    ...(fieldPath === "" ? {} : { fieldPath }),
    bound,
    value,
  };
}

/** Reports only the length of a string in a body. Its content may be private. */
function tooLong({ instancePath, params }: Violation, fieldPath: string, body: unknown): Refusal {
  // The path has only schema names and indexes, so nothing in it is escaped.
  const text = instancePath
    .split("/")
    .slice(1)
    .reduce((at, part) => Object.getOwnPropertyDescriptor(Object(at), part)?.value, body);
  const value = String(text).length;
  const bound = Number(params["limit"]);
  const has = `${fieldPath} has ${String(value)} characters; the bound is ${String(bound)}.`;
  return {
    code: "INVALID_ARGUMENT",
    detail: `${has} Send a shorter text.`,
    fieldPath,
    bound,
    value,
  };
}

function describeViolation({ keyword, message = "is not allowed" }: Violation): string {
  if (keyword === "additionalProperties") return "is not known here; look at how it is written";
  return keyword === "required" ? "is missing" : message;
}

/** Turns `/jobs/2/options` into `jobs[2].options`, and appends an unknown or missing field. */
function fieldPathOf(violation: Violation): string {
  const { instancePath, params } = violation;
  const extra = params["additionalProperty"] ?? params["missingProperty"];
  const parts = instancePath.split("/").slice(1);
  if (typeof extra === "string") parts.push(extra.slice(0, 200));
  return parts.reduce((path, part) => {
    if (/^[0-9]+$/.test(part)) return `${path}[${part}]`;
    return path === "" ? part : `${path}.${part}`;
  }, "");
}

function limitOf({ params }: Violation): number | string | undefined {
  const { limit, pattern, type, allowedValues } = params;
  if (typeof limit === "number") return limit;
  if (typeof pattern === "string") return pattern;
  if (Array.isArray(allowedValues)) return allowedValues.join(", ");
  return typeof type === "string" ? type : undefined;
}

/** The refused value of a header, query or path field. Values in bodies are not echoed. */
function valueAt(location: string, path: string, request: FastifyRequest): string | undefined {
  if (path === "") return undefined;
  switch (location) {
    case "params":
      return stringAt(request.params, path);
    case "querystring":
      return stringAt(request.query, path);
    case "headers":
      return stringAt(request.headers, path);
    default:
      return undefined;
  }
}

function stringAt(values: unknown, name: string): string | undefined {
  if (typeof values !== "object" || values === null) return undefined;
  const value: unknown = Object.getOwnPropertyDescriptor(values, name)?.value;
  return typeof value === "string" || typeof value === "number" ? String(value) : undefined;
}
