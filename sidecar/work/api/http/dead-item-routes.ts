/** The routes that redrive or discard many items of a Demand in one call, or lift its holds. */
import type { FastifyInstance } from "fastify";
import { maxKeyLength } from "../../../../runtime/pure/item-key.ts";
import { parseDurationField } from "../../../http/bodies/duration-field.ts";
import { jsonResponse, problemResponses } from "../../../http/bodies/response-schemas.ts";
import type { WorkContext } from "./work-context.ts";
import { apiLimits } from "../../../http/limits.ts";
import { sendProblem } from "../../../http/problems/problem.ts";
import { closedObject, nameSchema } from "../../../http/bodies/schemas.ts";
import type { QueueScope } from "../../service/work-service.ts";
import { ticketSchema, coveredPodSchema } from "./item-schemas.ts";

interface DeadItemsRoute {
  Params: { demand: string };
  Body: {
    readonly state?: "dead" | "delayed";
    readonly tickets?: readonly string[];
    readonly code?: string;
    readonly olderThan?: string;
    readonly limit?: number;
  };
}

const filters = {
  tickets: {
    type: "array",
    minItems: 1,
    maxItems: apiLimits.deadItems,
    items: ticketSchema,
    description: "Only these items. Those in another state are not changed.",
  },
  code: {
    type: "string",
    minLength: 1,
    maxLength: 64,
    description:
      "Only items whose last error has this code, for example `ATTEMPTS_EXHAUSTED`. The code of " +
      "one of the console's groups by message works too, for example `Error:5f3a09c1`.",
  },
  olderThan: {
    type: "string",
    maxLength: 64,
    description: "Only items that failed at least this long ago, for example 1h.",
  },
  limit: {
    type: "integer",
    minimum: 0,
    maximum: apiLimits.deadItems,
    description: `Most items to change. 0 only counts them. Default: ${String(apiLimits.defaultPageItems)}, or all of \`tickets\`.`,
  },
} as const;

const stateSchema = {
  type: "string",
  enum: ["dead", "delayed"],
  description:
    "Default: `dead`. With `delayed`, the items that wait for a retry run now. A producer's delay " +
    "is not cut.",
} as const;

const count = { type: "integer", minimum: 0 } as const;

const skipped = {
  ...count,
  description:
    "Matching items that stay dead, because their unique key has a newer request. They do not " +
    "count as `left`. Absent if there are none.",
} as const;

const onePodNote = "With `Memory` and `Disk`, the call covers only the queue of this pod.";

interface DeadItemsSpec {
  readonly action: "redrive" | "discard";
  /** The name of the count in the response. */
  readonly done: "redriven" | "discarded";
  readonly scope: QueueScope;
  readonly summary: string;
  readonly description: string;
}

function deadItemsRoute(app: FastifyInstance, context: WorkContext, spec: DeadItemsSpec): void {
  const { action, done, scope, summary, description } = spec;
  app.route<DeadItemsRoute>({
    method: "POST",
    url: `/v1/demands/:demand/${action}`,
    bodyLimit: apiLimits.deadItems * apiLimits.tokenLength,
    schema: {
      tags: ["Work, producer side"],
      operationId: `${action}Items`,
      summary,
      description,
      params: closedObject({ demand: nameSchema }, ["demand"]),
      // A discard cannot be undone, so an empty body is refused.
      body:
        action === "discard"
          ? { ...closedObject(filters), minProperties: 1 }
          : closedObject({ state: stateSchema, ...filters }),
      response: {
        200: jsonResponse(`How many items were ${done}, and how many matching ones are left.`, {
          type: "object",
          required: [done, "left"],
          properties: {
            [done]: count,
            left: count,
            ...(action === "redrive" && { skipped }),
            pod: coveredPodSchema,
          },
        }),
        ...problemResponses(
          "UNKNOWN_DEMAND",
          "UNKNOWN_TICKET",
          ...(action === "redrive" ? (["DRAINING"] as const) : []),
        ),
      },
    },
    handler: async (request, reply) => {
      const { state, tickets, code, olderThan, limit } = request.body;
      const olderThanMs = parseDurationField(olderThan, "olderThan");
      if (!olderThanMs.ok) return sendProblem(reply, olderThanMs.refusal);
      const query = {
        limit: limit ?? tickets?.length ?? apiLimits.defaultPageItems,
        state,
        tickets,
        code,
        olderThanMs: olderThanMs.value,
      };
      const result = await context.node.work.deadItems(request.params.demand, action, query, scope);
      if (!result.ok) return sendProblem(reply, result.refusal);
      const { done: changed, ...rest } = result.value;
      return reply.send({ [done]: changed, ...rest });
    },
  });
}

export function redriveItemsRoute(
  app: FastifyInstance,
  context: WorkContext,
  scope: QueueScope,
): void {
  deadItemsRoute(app, context, {
    action: "redrive",
    done: "redriven",
    scope,
    summary: "Tries dead items again, or runs retries now. The oldest go first.",
    description:
      "The call stops at `limit`, or when the queue is full. Repeat it while `left` is above 0. " +
      "Items whose unique key has a newer request stay dead, and count only as `skipped`. " +
      onePodNote,
  });
}

export function discardItemsRoute(app: FastifyInstance, context: WorkContext): void {
  deadItemsRoute(app, context, {
    action: "discard",
    done: "discarded",
    scope: "demand",
    summary: "Deletes dead items. The oldest go first.",
    description:
      "Their requests and outcomes are deleted too. Their tickets then answer " +
      "`OUTCOME_DROPPED`. Send at least one field, so that nothing is deleted by mistake. " +
      onePodNote,
  });
}

export function liftHoldsRoute(
  app: FastifyInstance,
  context: WorkContext,
  scope: QueueScope,
): void {
  const description = "Only this key. The empty string means the items without one. Default: all.";
  app.route<{ Params: { demand: string }; Body: { readonly fairnessKey?: string } }>({
    method: "POST",
    url: "/v1/demands/:demand/lift-holds",
    schema: {
      tags: ["Work, producer side"],
      operationId: "liftHolds",
      summary: "Ends the holds that workers have put on fairness keys with `holdKey`.",
      description: onePodNote,
      params: closedObject({ demand: nameSchema }, ["demand"]),
      body: closedObject({ fairnessKey: { type: "string", maxLength: maxKeyLength, description } }),
      response: {
        200: jsonResponse("How many keys were held.", {
          type: "object",
          required: ["lifted"],
          properties: { lifted: count, pod: coveredPodSchema },
        }),
        ...problemResponses("UNKNOWN_DEMAND", "QUEUE_AWAY"),
      },
    },
    handler: async ({ params, body }, reply) => {
      const result = await context.node.work.liftHolds(params.demand, body.fairnessKey, scope);
      return result.ok ? reply.send(result.value) : sendProblem(reply, result.refusal);
    },
  });
}
