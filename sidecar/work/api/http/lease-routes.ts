/** The routes that settle one lease or many. `settlements.ts` explains what they share. */
import type { FastifyInstance, FastifyReply } from "fastify";
import {
  responseObject,
  jsonResponse,
  payloadContent,
  problemResponses,
} from "../../../http/bodies/response-schemas.ts";
import { apiLimits } from "../../../http/limits.ts";
import { payloadFromBody } from "../../../http/bodies/payload.ts";
import { sendProblem } from "../../../http/problems/problem.ts";
import type { Result } from "../../../refusals/refusal.ts";
import { closedObject } from "../../../http/bodies/schemas.ts";
import type { SettlementResult } from "../../service/work-service.ts";
import {
  bodyWithSettle,
  leaseSchema,
  settledListSchema,
  settledSchema,
  type SettleEntry,
  type SettlementBody,
  settlementSchemas,
  type Settler,
} from "./settlements.ts";

const tag = { tags: ["Work, provider side"] } as const;

const leaseParams = closedObject({ lease: leaseSchema }, ["lease"]);

const responses = {
  200: jsonResponse("It worked. If you repeat a call, it takes effect once.", settledSchema),
  ...problemResponses(
    "UNKNOWN_LEASE",
    "STALE_LEASE",
    "UNSUPPORTED_MEDIA_TYPE",
    "PAYLOAD_TOO_LARGE",
    "INVALID_PAYLOAD",
  ),
} as const;

function sendSettled(reply: FastifyReply, settled: Result<SettlementResult>): FastifyReply {
  return settled.ok ? reply.send(settled.value) : sendProblem(reply, settled.refusal);
}

/** Completes a delivery. Register it among the routes whose bodies are payloads. */
export function completeRoute(app: FastifyInstance, settler: Settler): void {
  app.route<{ Params: { lease: string } }>({
    method: "POST",
    url: "/v1/leases/:lease/complete",
    bodyLimit: apiLimits.jsonBodyBytes,
    schema: {
      ...tag,
      operationId: "complete",
      summary: "Completes an item. The body is the response message.",
      params: leaseParams,
      body: { content: payloadContent },
      response: responses,
    },
    handler: async (request, reply) => {
      const { lease } = request.params;
      const settled = await settler.complete(lease, (codec) => payloadFromBody(codec, request));
      return sendSettled(reply, settled);
    },
  });
}

const summaries = [
  ["fail", "Says that the attempt failed. The item is tried again, unless `retryable` is false."],
  ["reject", "Gives an item up, because the work can never succeed. Its state is then `dead`."],
  [
    "release",
    "Gives an item back, so that another worker gets it. This does not count as an attempt.",
  ],
  ["heartbeat", "Renews the lease. You can also say how far the work is."],
] as const;

/** The settlements whose bodies are not payloads. */
export function leaseRoutes(app: FastifyInstance, settler: Settler): void {
  for (const [name, summary] of summaries) {
    app.route<{ Params: { lease: string }; Body: SettlementBody }>({
      method: "POST",
      url: `/v1/leases/:lease/${name}`,
      schema: {
        ...tag,
        operationId: name,
        summary,
        params: leaseParams,
        body: settlementSchemas[name],
        response: responses,
      },
      handler: async ({ params, body }, reply) =>
        sendSettled(reply, await settler.settle(params.lease, name, body)),
    });
  }
}

/** Settles many leases. Register it among the routes whose bodies have the list `settle`. */
export function settleRoute(app: FastifyInstance, settler: Settler): void {
  const body = bodyWithSettle({}, ["settle"]);
  app.route<{ Body: { settle: readonly SettleEntry[] } }>({
    method: "POST",
    url: "/v1/leases/settle",
    bodyLimit: apiLimits.jsonBodyBytes,
    config: body.config,
    schema: {
      ...tag,
      operationId: "settle",
      summary: "Settles several leases, or renews them. Each gets its own state or error.",
      description:
        "An entry that is refused has `problem`, with the error of the call for one lease. The " +
        "other entries take effect. If you repeat the call, each entry takes effect once.",
      body: body.schema,
      response: {
        200: jsonResponse(
          "`settled` has one entry for each entry of `settle`, in order.",
          responseObject({ settled: settledListSchema }),
        ),
        ...problemResponses("PAYLOAD_TOO_LARGE", "UNSUPPORTED_MEDIA_TYPE"),
      },
    },
    handler: async (request, reply) =>
      reply.send({ settled: await settler.settleAll(request, request.body.settle) }),
  });
}
