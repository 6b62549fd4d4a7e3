/**
 * The meaning and remedy of each problem code: titles for responses, and rows for
 * docs/reference/errors.md.
 */
import type { ProblemCode } from "../../refusals/refusal.ts";

export interface ProblemDescription {
  /** A short phrase that does not vary. */
  readonly title: string;
  /** When the problem occurs, in one sentence. */
  readonly meaning: string;
  /** The action that the caller can take, in one sentence. */
  readonly remedy: string;
}

export const problemDescriptions: Readonly<Record<ProblemCode, ProblemDescription>> = {
  INVALID_ARGUMENT: {
    title: "Invalid argument",
    meaning:
      "A field in the path, the query, the headers or the body is malformed or out of range.",
    remedy: "Correct the field that `fieldPath` names. `bound` says what is allowed.",
  },
  UNAUTHENTICATED: {
    title: "Unauthenticated",
    meaning:
      "A call to the sidecar's port, or for jobs or a search on its operations listener, has no valid token.",
    remedy:
      "Send the header `Authorization: Bearer TOKEN` with the content of the token file. For the operations listener, get a token with `POST /v1/ops-tokens`.",
  },
  FORBIDDEN: {
    title: "Forbidden",
    meaning: "A web page called the operations listener, or the call used a host name.",
    remedy: "Call it from this machine, by its IP address and without an `Origin` header.",
  },
  UNKNOWN_ROUTE: {
    title: "Unknown route",
    meaning: "No route has this method and path.",
    remedy: "`GET /v1/openapi.json` lists all routes.",
  },
  UNKNOWN_DEMAND: {
    title: "Unknown demand",
    meaning:
      "The sidecar has no Demand of this name for your program, or the job id belongs to a Demand that it does not have.",
    remedy:
      "`GET /v1/demands` lists the ones it has. The Demand's `spec.selector` must match the labels of every pod that adds jobs, also those of a worker that does.",
  },
  UNKNOWN_CAPABILITY: {
    title: "Unknown capability",
    meaning: "The sidecar has no Capability of this name for your program.",
    remedy:
      "`GET /v1/capabilities` lists the ones it has. The Capability's `spec.selector` must match the labels of your pod.",
  },
  UNKNOWN_JOB: {
    title: "Unknown job",
    meaning: "There was never a job with this id, or PostgreSQL no longer has it.",
    remedy: "Use the `id` from the answer when you added the job.",
  },
  UNKNOWN_LEASE: {
    title: "Unknown lease",
    meaning: "The path has no valid lease.",
    remedy: "Use the `lease` from the answer of the pull.",
  },
  UNKNOWN_PRESENCE: {
    title: "Unknown presence",
    meaning: "The stream of the presence that the pull names is not open.",
    remedy: "Open `GET /v1/capabilities/{capability}/presence` again, and use the new id.",
  },
  UNKNOWN_BATCH: {
    title: "Unknown batch",
    meaning:
      "The Demand has no batch with this id. A batch is forgotten an hour after its parent has " +
      "saved its counts, or after 7 idle days.",
    remedy: "Name the Demand of the batch's jobs, and not that of its parent.",
  },
  REQUEST_TIMEOUT: {
    title: "Request timeout",
    meaning: "The request took more than 30 s to arrive, or its headers more than 10 s.",
    remedy: "Send the whole request at once.",
  },
  ALREADY_ENDED: {
    title: "Already ended",
    meaning: "The job has already ended with another outcome.",
    remedy: "Read the outcome with `GET /v1/jobs/{id}`.",
  },
  IDEMPOTENCY_CONFLICT: {
    title: "Idempotency conflict",
    meaning: "The idempotency key was already used with another payload.",
    remedy: "Use a new key for a new job, or the same payload for the same job.",
  },
  TENANT_ERASED: {
    title: "Tenant erased",
    meaning: "The job's tenant was erased in the last 24 hours, so nothing was added.",
    remedy: "Drop the job. If the tenant has come back, resume it first.",
  },
  CONTRACT_MISMATCH: {
    title: "Contract mismatch",
    meaning: "The contract that a program names on a gRPC stream does not fit the manifest's.",
    remedy: "Generate the program's code again from the .proto files, or correct the manifest.",
  },
  STALE_LEASE: {
    title: "Stale lease",
    meaning:
      "The lease has ended: its time was over, the job was settled before, or it was cancelled.",
    remedy:
      "Drop the result. Another worker may have the job. If the work takes long, send heartbeats.",
  },
  QUEUE_LOST: {
    title: "Queue lost",
    meaning:
      "The job's queue has ended or its pod was deleted, and no pod that remains has the job or its outcome. The work may have been done. A pod that was deleted while its node was unreachable may even still run.",
    remedy:
      "Add the job again if you still need it. docs/jobs/queues.md says what each store survives.",
  },
  OUTCOME_DROPPED: {
    title: "Outcome dropped",
    meaning: "The job was discarded or erased, or it has ended and its outcome is no longer kept.",
    remedy: "Read outcomes sooner, or raise `retention` of the Demand.",
  },
  PAYLOAD_TOO_LARGE: {
    title: "Payload too large",
    meaning: "The body is too large.",
    remedy: "Send less, for example a link to the data.",
  },
  UNSUPPORTED_MEDIA_TYPE: {
    title: "Unsupported media type",
    meaning:
      "The `Content-Type` of the body is missing, or the route does not accept it or the `Content-Encoding`.",
    remedy:
      "Send `application/json`. For payloads, `application/protobuf` and `application/x-protobuf` also work. The only `Content-Encoding` is `gzip`.",
  },
  INVALID_PAYLOAD: {
    title: "Invalid payload",
    meaning:
      "The payload does not match the message type of the contract, or breaks one of its rules.",
    remedy: "Correct the field that `fieldPath` names.",
  },
  QUEUE_FULL: {
    title: "Queue full",
    meaning:
      "The queue has as many jobs or bytes as the Demand allows, or its primary or backup has no memory for more. Or the job's tenant has eight times what it leaves free.",
    remedy:
      "Try again after `Retry-After`. If it happens often, start more workers, or raise `queue.maxJobs` or `queue.maxBytes` of the Demand, or the annotation `spillway.dev/memory-limit`. The message says which.",
  },
  TOO_MANY_WAITERS: {
    title: "Too many waiters",
    meaning: "Too many calls, or too many bytes of requests, are waiting already.",
    remedy: "Try again after `Retry-After`, and keep fewer calls open.",
  },
  HEADERS_TOO_LARGE: {
    title: "Headers too large",
    meaning: "The first line and the headers of the request take more than 16 KiB.",
    remedy: "Send fewer or shorter headers.",
  },
  INTERNAL: {
    title: "Internal error",
    meaning: "This is a bug in the sidecar. Its log has the details.",
    remedy: "Report it, with the line from the log.",
  },
  NOT_CONFIGURED: {
    title: "Not configured",
    meaning: "The sidecar has not received its configuration yet.",
    remedy: "Try again after `Retry-After`.",
  },
  QUEUE_AWAY: {
    title: "Queue away",
    meaning:
      "The primary, or a node with its own queue, does not respond. A job that was not found may still exist.",
    remedy:
      "Try again after `Retry-After`. If it lasts, run `spillway status`. Without `Retry-After`, the pod may be gone for good, but a job that you add again may be done twice.",
  },
  DRAINING: {
    title: "Draining",
    meaning: "The sidecar is shutting down and takes no new work.",
    remedy: "Try again after a second. After a restart, the new sidecar answers.",
  },
  UNKNOWN_TIER: {
    title: "Unknown tier",
    meaning: "The sidecar has no SessionTier of this name for your program.",
    remedy:
      "`GET /v1/tiers` lists the ones it has. The SessionTier's `spec.selector` must match the labels of your pod.",
  },
  UNKNOWN_SESSION: {
    title: "Unknown session",
    meaning:
      "There is no session with this id. It has ended, was deleted, was evicted from a full table, or never existed.",
    remedy: "Let the user sign in again.",
  },
  UNKNOWN_INDEX: {
    title: "Unknown index",
    meaning: "The SessionTier has no search index of this name.",
    remedy: "Add it to `spec.indexes`, or send `FT.CREATE`.",
  },
  SEARCH_TOO_LARGE: {
    title: "Search too large",
    meaning:
      "The search has too many matches or results, or has taken too long. `detail` says which.",
    remedy: "Narrow the query, or ask for fewer results.",
  },
  ID_REVOKED: {
    title: "Id revoked",
    meaning:
      "The id was revoked, or a tag that the session has had. " +
      "That lasts until the session would have ended. A write for the current version of a live " +
      "session counts as a sign-in, and lifts the bar of a tag earlier.",
    remedy: "Sign the user in again, with a new id.",
  },
  SESSION_REVOKED: {
    title: "Session revoked",
    meaning: "The session was revoked, for example by a sign-out.",
    remedy: "Let the user sign in again.",
  },
  VERSION_CONFLICT: {
    title: "Version conflict",
    meaning: "The session has changed since you read it. Nothing was written.",
    remedy: "Read the session again, and repeat your change.",
  },
  SESSION_TOO_LARGE: {
    title: "Session too large",
    meaning:
      "The session is too large for the table. A shared session may have 256 KiB in any case.",
    remedy: "Store less, or raise `table.entrySizeBytes` of the SessionTier.",
  },
  TABLE_BUSY: {
    title: "Table busy",
    meaning:
      "Another process holds a lock and is paused, or is resizing the table. The session may exist.",
    remedy: "Try again after `Retry-After`.",
  },
  TABLE_UNUSABLE: {
    title: "Table unusable",
    meaning: "The table of the SessionTier cannot be used. `detail` says why.",
    remedy: "Do what `detail` says. `GET /v1/tiers` shows whether it works again.",
  },
  REVOCATIONS_FULL: {
    title: "Revocations full",
    meaning: "There is no room for another revocation of a tag, or of an id without a session.",
    remedy: "Try again later. You can always revoke an existing session by its id.",
  },
  REVOCATION_UNCERTAIN: {
    title: "Revocation uncertain",
    meaning:
      "The sessions that were found by the tag are revoked. Others may remain, because the SessionTier's store may evict keys.",
    remedy: "Set `maxmemory-policy noeviction` on the server. A retry does not help.",
  },
  SESSIONS_AWAY: {
    title: "Sessions away",
    meaning: "The pods that keep the shared sessions do not answer.",
    remedy:
      "Try again after `Retry-After`. If you wrote a session, it may or may not have been saved.",
  },
  STORAGE_FULL: {
    title: "Storage full",
    meaning:
      "The pods that keep the shared sessions are more than 95 % full, so they accept no new session.",
    remedy:
      "Raise `spec.relief.expansion.memory` of the SessionTier, enlarge its disks, or lower `spec.ttl.idle`.",
  },
};
