/**
 * The routes that settle one lease or many, and those of checkpoints. `settlements.ts` explains
 * what the settlements share.
 */
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import {
  emptyResponse,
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
import { maxCheckpointBytes } from "../../core/limits.ts";
import type { SettlementResult } from "../../service/work-service.ts";
import { realCostSchema } from "./cost-schemas.ts";
import {
  bodyWithSettle,
  leaseSchema,
  settledListSchema,
  settledSchema,
  type SettledLease,
  type SettleEntry,
  type SettlementBody,
  settlementSchemas,
  type Settler,
} from "./settlements.ts";
import type { WorkContext } from "./work-context.ts";

const tag = { tags: ["Work, worker side"] } as const;

const leaseParams = closedObject({ lease: leaseSchema }, ["lease"]);

const costHeaders = { type: "object", properties: { "spillway-cost": realCostSchema } } as const;

interface LeaseRoute {
  Params: { lease: string };
  Headers: { "spillway-cost"?: number };
}

function settledLeaseOf({ params, headers }: FastifyRequest<LeaseRoute>): SettledLease {
  return { lease: params.lease, cost: headers["spillway-cost"] };
}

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
  app.route<LeaseRoute>({
    method: "POST",
    url: "/v1/leases/:lease/complete",
    bodyLimit: apiLimits.jsonBodyBytes,
    schema: {
      ...tag,
      operationId: "complete",
      summary: "Completes a job. The body is the response message.",
      params: leaseParams,
      headers: costHeaders,
      body: { content: payloadContent },
      response: responses,
    },
    handler: async (request, reply) => {
      const lease = settledLeaseOf(request);
      const settled = await settler.complete(lease, (codec) => payloadFromBody(codec, request));
      return sendSettled(reply, settled);
    },
  });
}

const summaries = [
  ["fail", "Says that the attempt failed. The job is tried again, unless `retryable` is false."],
  ["reject", "Gives a job up, because the work can never succeed. Its state is then `dead`."],
  [
    "release",
    "Gives a job back, for another worker or for a later time. This does not count as an attempt.",
  ],
  ["heartbeat", "Renews the lease. You can also say how far the work is."],
] as const;

/** The settlements whose bodies are not payloads. */
export function leaseRoutes(app: FastifyInstance, settler: Settler): void {
  for (const [name, summary] of summaries) {
    app.route<LeaseRoute & { Body: SettlementBody }>({
      method: "POST",
      url: `/v1/leases/:lease/${name}`,
      schema: {
        ...tag,
        operationId: name,
        summary,
        params: leaseParams,
        ...(name !== "heartbeat" && { headers: costHeaders }),
        body: settlementSchemas[name],
        response: responses,
      },
      handler: async (request, reply) =>
        sendSettled(reply, await settler.settle(settledLeaseOf(request), name, request.body)),
    });
  }
}

const bytesType = "application/octet-stream";
const checkpointContent = { [bytesType]: { schema: { description: "The checkpoint." } } } as const;

/** Register them among the routes whose bodies are any bytes. */
export function checkpointRoutes(app: FastifyInstance, { node }: WorkContext): void {
  const url = "/v1/leases/:lease/checkpoint";
  app.route<{ Params: { lease: string }; Body: Uint8Array | undefined }>({
    method: "PUT",
    url,
    bodyLimit: maxCheckpointBytes,
    schema: {
      ...tag,
      operationId: "saveCheckpoint",
      summary: "Replaces the job's checkpoint with the body, which has 1 byte to 256 KiB.",
      description:
        "It responds once the queue has stored it, and every later delivery has it. Wait for " +
        "that before you save again or settle. The call also counts as a heartbeat, and a new " +
        "checkpoint restarts `lease.maxRuntime`. `QUEUE_FULL` means that the queue lacks the " +
        "memory: release the job with `sleep`, for the time in `Retry-After`.",
      params: leaseParams,
      body: { content: checkpointContent },
      response: {
        200: responses[200],
        ...problemResponses("UNKNOWN_LEASE", "STALE_LEASE", "PAYLOAD_TOO_LARGE", "QUEUE_FULL"),
      },
    },
    handler: async ({ params: { lease }, body = [] }, reply) => {
      // If the heartbeat is refused, so is the save. A view would retain the socket's buffer.
      const [, saved] = await Promise.all([
        node.work.settle(lease, { kind: "heartbeat" }),
        node.work.settle(lease, { kind: "save", checkpoint: Uint8Array.from(body) }),
      ]);
      return sendSettled(reply, saved);
    },
  });
  app.route<{ Params: { lease: string } }>({
    method: "GET",
    url,
    schema: {
      ...tag,
      operationId: "getCheckpoint",
      summary: "Returns the job's checkpoint.",
      description:
        "Call it if a delivery has the header `Spillway-Checkpoint-Bytes`. A pull in JSON has " +
        "the checkpoint itself.",
      params: leaseParams,
      response: {
        200: { description: "The last one that was saved.", content: checkpointContent },
        204: emptyResponse("The job has none."),
        ...problemResponses("UNKNOWN_LEASE", "STALE_LEASE"),
      },
    },
    handler: async ({ params }, reply) => {
      const found = node.work.checkpointOf(params.lease);
      if (!found.ok) return sendProblem(reply, found.refusal);
      if (found.value === undefined) return reply.code(204).send();
      return reply.type(bytesType).send(found.value);
    },
  });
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
