/**
 * The only error class of this module. Error responses, connection errors and invalid arguments are
 * all translated to it here. Match on `code`.
 */
import { errorMessage } from "../../runtime/error-message.ts";

export type ApiErrorCode =
  /** 400: the request is malformed. */
  | "BAD_REQUEST"
  /** 401: the credentials are missing or have expired. */
  | "UNAUTHORIZED"
  /** 403: a permission is missing, or a policy denies the request. */
  | "FORBIDDEN"
  | "NOT_FOUND"
  | "ALREADY_EXISTS"
  /** 409: the object has changed, or another manager owns a field. */
  | "CONFLICT"
  /** 410: the resource version or the continue token is too old; list again. */
  | "GONE"
  /** 422: the object violates its schema. */
  | "INVALID"
  /** 429: the client is throttled; see `retryAfterMs`. */
  | "TOO_MANY_REQUESTS"
  /** Other 4xx. */
  | "REFUSED"
  /** 5xx. */
  | "SERVER_ERROR"
  /** No response within the request's timeout. */
  | "TIMEOUT"
  /** The connection could not be opened, or it broke. */
  | "UNREACHABLE"
  /** The caller's signal aborted the request, or the client is closed. */
  | "ABORTED"
  /** The response does not have the format of the API. */
  | "MALFORMED_ANSWER"
  /** The response exceeds its size limit. */
  | "ANSWER_TOO_LARGE"
  /** The write guard refused the request, because this process is not the leader. */
  | "WRITE_REFUSED"
  /** No kubeconfig was named, and there is none in the usual places. */
  | "CREDENTIALS_MISSING"
  /** The kubeconfig or the service account files are missing or invalid. */
  | "CREDENTIALS_INVALID"
  /** The caller passed an invalid option. */
  | "OPTION_INVALID";

export interface ApiErrorDetails extends ErrorOptions {
  /** HTTP status. Absent if there was no response. */
  readonly status?: number | undefined;
  /** `reason` of the API's Status, for example `AlreadyExists`. */
  readonly reason?: string | undefined;
  /** The server's `Retry-After`. */
  readonly retryAfterMs?: number | undefined;
  /** Whether the request certainly did not reach the server. */
  readonly unsent?: boolean | undefined;
}

export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly code: ApiErrorCode;
  /** HTTP status. Undefined if there was no response. */
  readonly status: number | undefined;
  /** `reason` of the API's Status. */
  readonly reason: string | undefined;
  /** The server's `Retry-After`. */
  readonly retryAfterMs: number | undefined;
  /** Whether the request certainly did not reach the server, so that any verb may be retried. */
  readonly unsent: boolean;

  constructor(code: ApiErrorCode, message: string, details: ApiErrorDetails = {}) {
    super(message, details);
    this.code = code;
    this.status = details.status;
    this.reason = details.reason;
    this.retryAfterMs = details.retryAfterMs;
    this.unsent = details.unsent ?? false;
  }
}

const codesByStatus = new Map<number, ApiErrorCode>([
  [400, "BAD_REQUEST"],
  [401, "UNAUTHORIZED"],
  [403, "FORBIDDEN"],
  [404, "NOT_FOUND"],
  [409, "CONFLICT"],
  [410, "GONE"],
  [422, "INVALID"],
  [429, "TOO_MANY_REQUESTS"],
]);

/** Maps an HTTP status ≥ 400 and the reason of its Status to a code. */
export function codeOfStatus(status: number, reason?: string): ApiErrorCode {
  // Two different situations share 409, and only the reason distinguishes them.
  if (reason === "AlreadyExists") return "ALREADY_EXISTS";
  // An expired version is `GONE`, whether it is reported in a response or inside a watch.
  if (reason === "Expired" || reason === "Gone") return "GONE";
  return codesByStatus.get(status) ?? (status >= 500 ? "SERVER_ERROR" : "REFUSED");
}

/**
 * Converts a `Retry-After` in seconds to milliseconds, capped at an hour. The API server never
 * sends dates. Returns undefined unless the value is a number of up to four digits.
 */
export function parseRetryAfter(value: string | undefined): number | undefined {
  if (value === undefined || !/^\d{1,4}$/.test(value.trim())) return undefined;
  return Math.min(Number(value), 3_600) * 1_000;
}

const causes = new Map<string, { readonly code: ApiErrorCode; readonly unsent: boolean }>([
  ["ECONNREFUSED", { code: "UNREACHABLE", unsent: true }],
  ["ENOTFOUND", { code: "UNREACHABLE", unsent: true }],
  ["EAI_AGAIN", { code: "UNREACHABLE", unsent: true }],
  ["EHOSTUNREACH", { code: "UNREACHABLE", unsent: true }],
  ["ENETUNREACH", { code: "UNREACHABLE", unsent: true }],
  ["UND_ERR_CONNECT_TIMEOUT", { code: "UNREACHABLE", unsent: true }],
  ["UND_ERR_HEADERS_TIMEOUT", { code: "TIMEOUT", unsent: false }],
  ["UND_ERR_BODY_TIMEOUT", { code: "TIMEOUT", unsent: false }],
  // The pool was replaced, because the credentials were read again.
  ["UND_ERR_DESTROYED", { code: "UNREACHABLE", unsent: true }],
  ["UND_ERR_CLOSED", { code: "UNREACHABLE", unsent: true }],
]);

/** The `code` of an error or of its causes, as Node and undici set it. */
function codeIn(error: unknown): string | undefined {
  for (let at = error, depth = 0; at instanceof Error && depth < 5; at = at.cause, depth++) {
    if ("code" in at && typeof at.code === "string" && causes.has(at.code)) return at.code;
    // Several addresses were tried. The first error stands for all of them.
    if (at instanceof AggregateError) return codeIn(at.errors[0]);
  }
  return undefined;
}

/** `fetch` wraps each error of a connection in one or two that say nothing. */
export function rootCause(error: unknown): unknown {
  const isWrapper = error instanceof TypeError || error instanceof DOMException;
  return isWrapper && error.cause !== undefined ? rootCause(error.cause) : error;
}

/**
 * Translates an error of the connection.
 * @param what the request, for the message: `GET /api/v1/pods`.
 */
export function connectionError(error: unknown, what: string): ApiError {
  if (error instanceof ApiError) return error;
  const known = causes.get(codeIn(error) ?? "");
  const details = { cause: error, unsent: known?.unsent ?? false };
  return new ApiError(known?.code ?? "UNREACHABLE", `${what}: ${errorMessage(error)}`, details);
}

/** Whether a write failed because its namespace is gone, or is being deleted. */
export function isNamespaceTerminating(error: unknown): boolean {
  if (!(error instanceof ApiError)) return false;
  // The API server responds with Forbidden, and only its message says why.
  return error.code === "NOT_FOUND" || error.message.includes("because it is being terminated");
}
