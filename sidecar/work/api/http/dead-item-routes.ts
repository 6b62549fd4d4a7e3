/** The routes that redrive or discard many dead items of a Demand in one call. */
import type { FastifyInstance } from "fastify";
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
    readonly tickets?: readonly string[];
    readonly code?: string;
    readonly olderThan?: string;
    readonly limit?: number;
  };
}

const bodySchema = closedObject({
  tickets: {
    type: "array",
    minItems: 1,
    maxItems: apiLimits.deadItems,
    items: ticketSchema,
    description: "Only these items. Items that are not dead are not changed.",
  },
  code: {
    type: "string",
    minLength: 1,
    maxLength: 64,
    description: "Only items with this code in the outcome, for example `ATTEMPTS_EXHAUSTED`.",
  },
  olderThan: {
    type: "string",
    maxLength: 64,
    description: "Only items that have been dead for at least this long, for example 1h.",
  },
  limit: {
    type: "integer",
    minimum: 0,
    maximum: apiLimits.deadItems,
    description: `Most items to change. 0 only counts them. Default: ${String(apiLimits.defaultPageItems)}, or all of \`tickets\`.`,
  },
});

const count = { type: "integer", minimum: 0 } as const;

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
      body: action === "discard" ? { ...bodySchema, minProperties: 1 } : bodySchema,
      response: {
        200: jsonResponse(`How many items were ${done}, and how many matching ones are left.`, {
          type: "object",
          required: [done, "left"],
          properties: { [done]: count, left: count, pod: coveredPodSchema },
        }),
        ...problemResponses(
          "UNKNOWN_DEMAND",
          "UNKNOWN_TICKET",
          ...(action === "redrive" ? (["DRAINING"] as const) : []),
        ),
      },
    },
    handler: async (request, reply) => {
      const { tickets, code, olderThan, limit } = request.body;
      const olderThanMs = parseDurationField(olderThan, "olderThan");
      if (!olderThanMs.ok) return sendProblem(reply, olderThanMs.refusal);
      const query = {
        limit: limit ?? tickets?.length ?? apiLimits.defaultPageItems,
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
    summary: "Tries dead items again. The oldest go first.",
    description:
      "The call stops at `limit`, or when the queue is full. Repeat it while `left` is above 0. " +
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
