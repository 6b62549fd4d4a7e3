/** Refusals as `application/problem+json`. Source: RFC 9457. */
import type { FastifyReply, FastifyInstance } from "fastify";
import { problemDescriptions } from "./problem-description.ts";
import { notConfigured, problemStatus, type Refusal } from "../../refusals/refusal.ts";

export const problemMediaType = "application/problem+json";

export interface ProblemBody {
  /** `urn:spillway:problem:CODE`. */
  readonly type: string;
  readonly title: string;
  readonly status: number;
  /** One of the codes in docs/reference/errors.md. */
  readonly code: string;
  readonly detail: string;
  readonly fieldPath?: string;
  readonly bound?: number | string;
  readonly value?: number | string;
  readonly isEarly?: boolean;
}

/** A longer value is truncated before it is echoed to the client. */
const maxValueLength = 200;

export function problemBody(refusal: Refusal): ProblemBody {
  const { code, detail, fieldPath, bound, value, isEarly } = refusal;
  return {
    type: `urn:spillway:problem:${code}`,
    title: problemDescriptions[code].title,
    status: problemStatus[code],
    code,
    detail,
    fieldPath,
    bound,
    isEarly,
    ...(value === undefined
      ? {}
      : { value: typeof value === "string" ? value.slice(0, maxValueLength) : value }),
  };
}

/** The default `Retry-After` of problems that can go away by themselves. */
const defaultRetryAfterMs: Partial<Record<Refusal["code"], number>> = {
  NOT_CONFIGURED: 1_000,
  QUEUE_FULL: 1_000,
  TOO_MANY_WAITERS: 1_000,
  TABLE_BUSY: 1_000,
  REVOCATIONS_FULL: 60_000,
};

/** Sends a problem response, with `Retry-After` (rounded up to seconds) if a retry can succeed. */
export function sendProblem(reply: FastifyReply, refusal: Refusal): FastifyReply {
  const retryAfterMs = refusal.retryAfterMs ?? defaultRetryAfterMs[refusal.code];
  if (retryAfterMs !== undefined) {
    void reply.header("retry-after", String(Math.max(1, Math.ceil(retryAfterMs / 1_000))));
  }
  return reply
    .code(problemStatus[refusal.code])
    .type(problemMediaType)
    .send(JSON.stringify(problemBody(refusal)));
}

/** Makes every route respond NOT_CONFIGURED until the first configuration, instead of "unknown". */
export function refuseUnconfigured(
  app: FastifyInstance,
  node: { readonly configured: boolean },
): void {
  app.addHook("onRequest", (_request, reply, done) => {
    if (node.configured) done();
    else void sendProblem(reply, notConfigured);
  });
}
