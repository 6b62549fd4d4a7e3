/** An expected refusal is returned, not thrown. */
export type Result<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly refusal: Refusal };

export function refusal(
  code: ProblemCode,
  detail: string,
): { readonly ok: false; readonly refusal: Refusal } {
  return { ok: false, refusal: { code, detail } };
}

/**
 * Every problem code that an application can get, with its HTTP status. See
 * docs/reference/errors.md.
 */
export const problemStatus = {
  INVALID_ARGUMENT: 400,
  UNAUTHENTICATED: 401,
  FORBIDDEN: 403,
  UNKNOWN_ROUTE: 404,
  UNKNOWN_DEMAND: 404,
  UNKNOWN_CAPABILITY: 404,
  UNKNOWN_JOB: 404,
  UNKNOWN_LEASE: 404,
  UNKNOWN_PRESENCE: 404,
  UNKNOWN_BATCH: 404,
  UNKNOWN_TIER: 404,
  UNKNOWN_SESSION: 404,
  UNKNOWN_INDEX: 404,
  REQUEST_TIMEOUT: 408,
  ALREADY_ENDED: 409,
  IDEMPOTENCY_CONFLICT: 409,
  STALE_LEASE: 409,
  CONTRACT_MISMATCH: 409,
  ID_REVOKED: 409,
  TENANT_ERASED: 409,
  QUEUE_LOST: 410,
  OUTCOME_DROPPED: 410,
  SESSION_REVOKED: 410,
  VERSION_CONFLICT: 412,
  PAYLOAD_TOO_LARGE: 413,
  SESSION_TOO_LARGE: 413,
  UNSUPPORTED_MEDIA_TYPE: 415,
  INVALID_PAYLOAD: 422,
  SEARCH_TOO_LARGE: 422,
  QUEUE_FULL: 429,
  TOO_MANY_WAITERS: 429,
  HEADERS_TOO_LARGE: 431,
  INTERNAL: 500,
  NOT_CONFIGURED: 503,
  QUEUE_AWAY: 503,
  DRAINING: 503,
  TABLE_BUSY: 503,
  TABLE_UNUSABLE: 503,
  REVOCATIONS_FULL: 503,
  REVOCATION_UNCERTAIN: 503,
  SESSIONS_AWAY: 503,
  STORAGE_FULL: 507,
} as const satisfies Record<string, number>;

export type ProblemCode = keyof typeof problemStatus;

/** Why a request was refused: the value, the limit, and what to do. */
export interface Refusal {
  readonly code: ProblemCode;
  /** One or two sentences for a person, the last of them saying what to do. */
  readonly detail: string;
  /** Path of the field in the body that was refused, for example `jobs[2].request.width`. */
  readonly fieldPath?: string;
  /** The limit that was exceeded. */
  readonly bound?: number | string;
  /** The value that exceeded it. */
  readonly value?: number | string;
  /** How long to wait before a retry. */
  readonly retryAfterMs?: number;
  /** With `OUTCOME_DROPPED`: a limit may have forced the outcome out before its age. */
  readonly isEarly?: boolean;
}

const selectedKinds = {
  Demand: ["UNKNOWN_DEMAND", "A pod, also a worker's, can add jobs only to"],
  Capability: ["UNKNOWN_CAPABILITY", "A pod can work only for"],
  SessionTier: ["UNKNOWN_TIER", "A pod can use only"],
} as const;

/**
 * The refusal for a resource that this pod does not have. A sidecar never learns of resources that
 * do not select its pod, so it cannot tell a wrong name from a wrong selector.
 * @param known the names of the pod's resources of this kind.
 */
export function unknownResource(
  kind: keyof typeof selectedKinds,
  name: string,
  known: readonly string[],
): ReturnType<typeof refusal> {
  const [code, rule] = selectedKinds[kind];
  return refusal(
    code,
    `This pod has no ${kind} ${name}. It has: ${known.slice(0, 10).join(", ") || "none"}. ` +
      `${rule} a ${kind} whose spec.selector matches the pod's labels. Check the name, and ` +
      "change the selector or the labels so that they match.",
  );
}

/** The response to every call once the listener is closing. */
export const shuttingDown: Refusal = { code: "DRAINING", detail: "The sidecar is ending." };

/** The response to every call before the first configuration. */
export const notConfigured: Refusal = {
  code: "NOT_CONFIGURED",
  detail: "The sidecar has no configuration yet. Try again shortly.",
};
