/** The routes with which a producer adds, gets, explains, cancels and redrives one item. */
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { type WorkContext, contractOf } from "./work-context.ts";
import {
  type AddHeaders,
  addHeadersSchema,
  addOptionsOfHeaders,
  parsePreferWait,
  parseWait,
  addWithTimeout,
} from "./add-options.ts";
import { untilClientGone } from "../../../http/server/client-gone.ts";
import { longPoll } from "../../../http/server/connection-queue.ts";
import { encodeItemJson, payloadBytesOf } from "./item-json.ts";
import { apiLimits } from "../../../http/limits.ts";
import { jsonMediaType, preferredProtobufType } from "../../../http/bodies/media-type.ts";
import { payloadFromBody } from "../../../http/bodies/payload.ts";
import type { ExplanationView, ItemState, ItemInfo } from "../../service/work-service.ts";
import { sendWithinBudget } from "../../../http/server/program-budget.ts";
import { afterOtherRequests } from "../../../http/server/request-batching.ts";
import { sendProblem } from "../../../http/problems/problem.ts";
import {
  responseObject,
  jsonResponse,
  payloadContent,
  problemResponses,
} from "../../../http/bodies/response-schemas.ts";
import { closedObject, nameSchema } from "../../../http/bodies/schemas.ts";
import {
  explanationSchema,
  itemSchema,
  itemStateSchema,
  restartSchema,
  ticketSchema,
} from "./item-schemas.ts";

const tag = { tags: ["Work, producer side"] } as const;

const itemResponse = {
  description:
    "The item. It has an `outcome` once it has ended. With `Accept: application/x-protobuf` the result itself, and the headers `Spillway-Ticket` and `Spillway-State`.",
  content: {
    "application/json": { schema: itemSchema },
    "application/x-protobuf": { schema: { description: "The result, if there is one." } },
  },
} as const;

const ticketParams = closedObject({ ticket: ticketSchema }, ["ticket"]);

/** Responds with the item as JSON, or with its bare result if the client prefers protobuf. */
function sendItem(
  context: WorkContext,
  request: FastifyRequest,
  reply: FastifyReply,
  item: ItemInfo,
): Promise<FastifyReply> {
  const protobufType = preferredProtobufType(request);
  const wantsBytes =
    protobufType !== undefined &&
    context.node.work.contractOf("demand", item.demand)?.response.encoding !== "json";
  if (item.outcome?.kind === "result" && wantsBytes) {
    const { result } = item.outcome;
    void reply.headers({ "spillway-ticket": item.ticket, "spillway-state": item.state });
    return sendWithinBudget(reply.type(protobufType), context, result.length, () => result);
  }
  const render = () => encodeItemJson(item, context.node.work);
  return sendWithinBudget(reply.type(jsonMediaType), context, payloadBytesOf(item), render);
}

/** A wait that is aborted ends as if it had timed out. */
function waitForOutcome(
  { node }: WorkContext,
  { socket }: FastifyRequest,
  { ticket, waitMs, waits }: { ticket: string; waitMs: number; waits: AbortController },
) {
  const found = node.work.call({ case: "lookup", value: ticket, waitMs, signal: waits.signal });
  return longPoll(socket, found, () => waits.abort());
}

/** If an add returns any other state, its idempotency key belongs to an item that has ended. */
const pendingStates: ReadonlySet<ItemState> = new Set(["ready", "leased", "delayed"]);

const addRefusals = problemResponses(
  "UNKNOWN_DEMAND",
  "REQUEST_TIMEOUT",
  "IDEMPOTENCY_CONFLICT",
  "PAYLOAD_TOO_LARGE",
  "UNSUPPORTED_MEDIA_TYPE",
  "INVALID_PAYLOAD",
  "QUEUE_FULL",
  "TOO_MANY_WAITERS",
  "DRAINING",
);

/**
 * Adds one item. Register it among the routes whose bodies are payloads.
 * @param shown removes from an ended item what the caller may not read.
 */
export function addRoute(
  app: FastifyInstance,
  context: WorkContext,
  shown = (item: ItemInfo) => item,
): void {
  app.route<{ Params: { demand: string }; Headers: AddHeaders }>({
    method: "POST",
    url: "/v1/demands/:demand/items",
    bodyLimit: apiLimits.jsonBodyBytes,
    schema: {
      ...tag,
      operationId: "addItem",
      summary: "Adds an item. With `Prefer: wait` it also waits for the outcome.",
      description:
        "If the item with this idempotency key has already ended, nothing is added. The answer " +
        "is then 200, with that item and its outcome. For a dead item it has the field " +
        "`redrive`. POST to that path to run the item again.",
      params: closedObject({ demand: nameSchema }, ["demand"]),
      headers: addHeadersSchema,
      body: { content: payloadContent },
      response: {
        200: itemResponse,
        202: jsonResponse(
          "Added.",
          responseObject({ ticket: { type: "string" }, state: itemStateSchema }),
          { Location: { type: "string", description: "/v1/items/{ticket}" } },
        ),
        ...addRefusals,
      },
    },
    handler: async (request, reply) => {
      const { demand } = request.params;
      const contract = contractOf(context.node.work, "demand", demand);
      if (!contract.ok) return sendProblem(reply, contract.refusal);
      const options = addOptionsOfHeaders(request.headers);
      if (!options.ok) return sendProblem(reply, options.refusal);
      const wait = parsePreferWait(request.headers.prefer);
      if (!wait.ok) return sendProblem(reply, wait.refusal);
      const payload = payloadFromBody(contract.value.request, request);
      if (!payload.ok) return sendProblem(reply, payload.refusal);
      // The wait may last minutes, and the body need not stay in memory for it.
      request.body = undefined;
      const waits = untilClientGone(reply);
      const waiter = wait.value === undefined ? undefined : {};
      const caller = { waiter, withoutOutcome: waiter === undefined };
      await afterOtherRequests();
      const added = await addWithTimeout(context, request.socket, waits, (signal) =>
        context.node.work.add(demand, payload.value, options.value, { ...caller, signal }),
      );
      if (!added.ok) return sendProblem(reply, added.refusal);
      const { ticket, state } = added.value;
      void reply.header("location", `/v1/items/${ticket}`);
      const waitMs = wait.value ?? (pendingStates.has(state) ? undefined : 0);
      if (waitMs !== undefined) {
        const item = await waitForOutcome(context, request, { ticket, waitMs, waits });
        if (item.ok && item.value.outcome !== undefined) {
          if (wait.value !== undefined) {
            void reply.header("preference-applied", `wait=${String(wait.value / 1_000)}`);
          }
          return sendItem(context, request, reply, shown(item.value));
        }
        if (waiter !== undefined) context.node.work.unwatch(ticket, waiter);
      }
      return reply.code(202).send({ ticket, state });
    },
  });
}

function getItemRoute(app: FastifyInstance, context: WorkContext): void {
  app.route<{ Params: { ticket: string }; Querystring: { wait?: string } }>({
    method: "GET",
    url: "/v1/items/:ticket",
    schema: {
      ...tag,
      operationId: "getItem",
      summary: "Shows an item. With `wait` it waits for the outcome.",
      description:
        "`lastAttempts` has its last 10 attempts, also those before a redrive. Each has `worker`, " +
        "`startedAt`, `durationMs` and `end`, and a failed one `code` and `message`. A dead item " +
        "also has its `request`.",
      params: ticketParams,
      querystring: closedObject({
        wait: {
          type: "string",
          maxLength: 64,
          description:
            "Longest time to wait, such as 30s. At most 300 s. Retries can take hours: see `Prefer` of adding an item.",
        },
      }),
      response: {
        200: itemResponse,
        ...problemResponses(
          "UNKNOWN_DEMAND",
          "UNKNOWN_TICKET",
          "QUEUE_LOST",
          "OUTCOME_DROPPED",
          "QUEUE_AWAY",
          "TOO_MANY_WAITERS",
        ),
      },
    },
    handler: async (request, reply) => {
      const { ticket } = request.params;
      const wait = parseWait(request.query.wait, "query.wait");
      if (!wait.ok) return sendProblem(reply, wait.refusal);
      const found =
        wait.value === undefined
          ? await context.node.work.call({ case: "lookup", value: ticket })
          : await waitForOutcome(context, request, {
              ticket,
              waitMs: wait.value,
              waits: untilClientGone(reply),
            });
      return found.ok
        ? sendItem(context, request, reply, found.value)
        : sendProblem(reply, found.refusal);
    },
  });
}

/** @param shown removes what the caller may not read. */
export function explainRoute(
  app: FastifyInstance,
  context: WorkContext,
  shown = (view: ExplanationView, _request: FastifyRequest) => view,
): void {
  app.route<{ Params: { ticket: string } }>({
    method: "GET",
    url: "/v1/items/:ticket/explain",
    schema: {
      ...tag,
      operationId: "explainItem",
      summary: "Says why an item is not moving. Each reason has a code, a message and facts.",
      description: "errors.md lists the codes.",
      params: ticketParams,
      response: {
        200: jsonResponse("The state and the reasons.", explanationSchema),
        ...problemResponses(
          "UNKNOWN_DEMAND",
          "UNKNOWN_TICKET",
          "QUEUE_LOST",
          "OUTCOME_DROPPED",
          "QUEUE_AWAY",
        ),
      },
    },
    handler: async (request, reply) => {
      const { ticket } = request.params;
      const explained = await context.node.work.call({ case: "explain", value: ticket });
      if (!explained.ok) return sendProblem(reply, explained.refusal);
      return reply.send(shown(explained.value, request));
    },
  });
}

function cancelRoute(app: FastifyInstance, context: WorkContext): void {
  app.route<{ Params: { ticket: string } }>({
    method: "DELETE",
    url: "/v1/items/:ticket",
    schema: {
      ...tag,
      operationId: "cancelItem",
      summary:
        "Cancels an item. If a worker has it, the worker is told to stop. You may repeat the call.",
      params: ticketParams,
      response: {
        200: itemResponse,
        ...problemResponses(
          "UNKNOWN_DEMAND",
          "UNKNOWN_TICKET",
          "ALREADY_ENDED",
          "QUEUE_LOST",
          "OUTCOME_DROPPED",
          "QUEUE_AWAY",
        ),
      },
    },
    handler: async (request, reply) => {
      const { ticket } = request.params;
      const cancelled = await context.node.work.call({ case: "cancel", value: ticket });
      return cancelled.ok
        ? sendItem(context, request, reply, cancelled.value)
        : sendProblem(reply, cancelled.refusal);
    },
  });
}

function redriveRoute(app: FastifyInstance, context: WorkContext): void {
  app.route<{ Params: { ticket: string }; Body: { readonly restart?: boolean } }>({
    method: "POST",
    url: "/v1/items/:ticket/redrive",
    schema: {
      ...tag,
      operationId: "redriveItem",
      summary: "Tries a dead item again, or runs a delayed one now. It keeps its ticket.",
      description:
        "A dead item gets all its attempts again. A delayed one continues with those that it " +
        "has left, whether it waits for a retry or for its producer's delay. An item that " +
        "sleeps goes to a worker now, but sleeps on if its checkpoint has a sleep or a batch " +
        "that has not ended.",
      params: ticketParams,
      body: closedObject({ restart: restartSchema }),
      response: {
        200: itemResponse,
        ...problemResponses(
          "UNKNOWN_DEMAND",
          "UNKNOWN_TICKET",
          "QUEUE_LOST",
          "OUTCOME_DROPPED",
          "QUEUE_AWAY",
          "QUEUE_FULL",
          "DRAINING",
        ),
      },
    },
    handler: async (request, reply) => {
      const redriven = await context.node.work.call({
        case: request.body.restart === true ? "restart" : "redrive",
        value: request.params.ticket,
      });
      return redriven.ok
        ? sendItem(context, request, reply, redriven.value)
        : sendProblem(reply, redriven.refusal);
    },
  });
}

/** The routes that take a ticket. */
export function itemRoutes(app: FastifyInstance, context: WorkContext): void {
  getItemRoute(app, context);
  explainRoute(app, context);
  cancelRoute(app, context);
  redriveRoute(app, context);
}
