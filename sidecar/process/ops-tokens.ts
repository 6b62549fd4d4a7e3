/**
 * Tokens for the routes of the operations listener that show or change jobs, or search.
 *
 * The application's listener issues the tokens, because its clients can read that data anyway. A
 * token consists of its expiry time and an HMAC (RFC 2104), so the sidecar stores only one key,
 * however many it issues. The key never leaves the process: a token is useless at another sidecar
 * and after a restart. The expiry is on the monotonic clock, so setting the time does not prolong
 * it.
 */
import { createHmac, randomBytes } from "node:crypto";
import type { FastifyInstance } from "fastify";
import type { Clock } from "../../runtime/pure/ports.ts";
import { hasBearerToken } from "../http/server/app-server.ts";
import { sendProblem } from "../http/problems/problem.ts";
import { jsonResponse } from "../http/bodies/response-schemas.ts";

const lifetimeSeconds = 15 * 60;

export class OpsTokens {
  readonly #key = randomBytes(32);
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  issue(): string {
    return this.#sign(Math.floor(this.#clock.nowMs()) + lifetimeSeconds * 1_000);
  }

  /** @param authorization The value of the header. It is compared in constant time. */
  accepts(authorization: string | undefined): boolean {
    const expiresAtMs = Number(/ (\d{1,15})\./.exec(authorization ?? "")?.[1]);
    const isAuthentic = hasBearerToken(authorization, this.#sign(expiresAtMs));
    return isAuthentic && this.#clock.nowMs() < expiresAtMs;
  }

  #sign(expiresAtMs: number): string {
    const expiry = String(expiresAtMs);
    return `${expiry}.${createHmac("sha256", this.#key).update(expiry).digest("base64url")}`;
  }
}

/** The route of the application's listener that issues a token. */
export function opsTokenRoute(app: FastifyInstance, tokens: OpsTokens): void {
  const issued = {
    type: "object",
    required: ["token", "expiresInSeconds"],
    properties: { token: { type: "string" }, expiresInSeconds: { type: "integer" } },
  } as const;
  const schema = {
    tags: ["Operations"],
    operationId: "issueOpsToken",
    summary: "Issues a token for the operations listener of this sidecar.",
    description: "It is valid for 15 minutes, or until the sidecar restarts.",
    response: { 200: jsonResponse("The token, for `Authorization: Bearer`.", issued) },
  };
  app.post("/v1/ops-tokens", { schema }, async (_request, reply) =>
    reply
      .header("cache-control", "no-store")
      .send({ token: tokens.issue(), expiresInSeconds: lifetimeSeconds }),
  );
}

/** Makes every route of a scope refuse calls without a valid token, before it reads their body. */
export function requireOpsToken(scope: FastifyInstance, tokens: OpsTokens): void {
  scope.addHook("onRequest", async ({ headers }, reply) => {
    if (tokens.accepts(headers.authorization)) return undefined;
    const detail =
      "This call needs a token of this sidecar that is less than 15 minutes old. Get one with " +
      "POST /v1/ops-tokens on the application's socket, and send it as Authorization: Bearer.";
    return sendProblem(reply.header("www-authenticate", "Bearer"), {
      code: "UNAUTHENTICATED",
      detail,
    });
  });
}
