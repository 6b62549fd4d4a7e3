/**
 * The routes that administer a Demand. They count and change its jobs by a filter, pause it, and
 * show its batches. Any pod of the Demand passes them on to the primary.
 */
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import {
  jsonResponse,
  problemResponses,
  responseObject,
} from "../../../http/bodies/response-schemas.ts";
import { closedObject, nameSchema, pageQuerySchema } from "../../../http/bodies/schemas.ts";
import { apiLimits } from "../../../http/limits.ts";
import { sendProblem } from "../../../http/problems/problem.ts";
import { untilClientGone } from "../../../http/server/client-gone.ts";
import { afterOtherRequests } from "../../../http/server/request-batching.ts";
import { refusal, type Result } from "../../../refusals/refusal.ts";
import { jobStates } from "../../core/job.ts";
import { noJobs, totalOf } from "../../jobs/kinds.ts";
import { maxFilterIds } from "../../core/field-validation.ts";
import type { Bulk, BulkSlice, WorkService } from "../../service/work-service.ts";
import { bulkCall, sliceOf } from "../../wire/call-messages.ts";
import { parseWait } from "./add-options.ts";
import { batchIdSchema, filterFields, type FilterInput, parseFilter } from "./job-filter.ts";
import { jobCountsSchema } from "../../../../proto/gen/json-schemas.ts";
import { restartSchema, jobIdSchema } from "./job-schemas.ts";
import type { WorkContext } from "./work-context.ts";

const tag = { tags: ["Work, administration"] } as const;
const count = { type: "integer", minimum: 0 } as const;
const demandParams = closedObject({ demand: nameSchema }, ["demand"]);

type DemandRoute = { Params: { demand: string } };

interface BulkInput extends FilterInput, Omit<Bulk, "action" | "filter"> {
  readonly wait?: string;
}

export const sliceFields = {
  wait: {
    type: "string",
    maxLength: 64,
    description:
      "The call returns after about this time, such as 1s, with `next` if it has not finished. " +
      "Default: it runs to its end, or until you disconnect.",
  },
  cursor: { ...pageQuerySchema.properties.cursor, description: "`next` from the call before." },
} as const;

export const sliceResponse = {
  next: { type: "string", description: "Only with `wait`: repeat the call with this `cursor`." },
} as const;

const changeFields = {
  ...filterFields,
  ids: {
    type: "array",
    minItems: 1,
    maxItems: maxFilterIds,
    items: jobIdSchema,
    description: "Only these jobs.",
  },
  all: {
    type: "boolean",
    description:
      "Confirms an empty filter, `kind` or `tenant`, or a key without `tenant` that a named " +
      "tenant has. These are refused otherwise.",
  },
  limit: { ...count, description: "The most jobs that this call changes. Default: no limit." },
  ...sliceFields,
} as const;

const redriveResponse = {
  skipped: {
    ...count,
    description: "Jobs that stay dead, because their unique key has a newer request.",
  },
  isFull: {
    type: "boolean",
    description: "Only a primary of an older release sets it, if jobs stay dead for lack of room.",
  },
} as const;

const changes = {
  cancel: {
    summary: "Cancels the open jobs that match a filter.",
    description:
      "Workers that have one are told to stop. With only `batch` and no `limit`, it first seals " +
      "that batch, so that its parent adds no more.",
  },
  redrive: {
    summary: "Tries the dead jobs again that match a filter.",
    description:
      "With the state `delayed`, it runs the jobs now that wait for a retry. A producer's " +
      "delay and a sleep are not cut.",
  },
  discard: {
    summary: "Deletes the dead jobs that match a filter.",
    description:
      "Their requests and outcomes are deleted too. Their ids then answer `OUTCOME_DROPPED`.",
  },
} as const;

/** Runs slices until the last one, the limit, the end of the wait, or a disconnect. */
export async function runBulk(
  work: WorkService,
  reply: FastifyReply,
  { demand, action }: { readonly demand: string; readonly action: Bulk["action"] },
  input: BulkInput,
): Promise<Result<BulkSlice>> {
  const filter = parseFilter(input);
  const wait = parseWait(input.wait, "wait");
  if (!filter.ok) return filter;
  if (!wait.ok) return wait;
  const { signal } = untilClientGone(reply);
  const untilMs = work.clocks().nowMs + (wait.value ?? Infinity);
  const sum = { counts: noJobs(), skipped: 0, isFull: false };
  let { cursor, limit } = input;
  for (;;) {
    const { all, restart } = input;
    const bulk = { action, filter: filter.value, all, restart, limit, cursor };
    const slice = await work.call({ ...bulkCall(demand, bulk), signal });
    if (!slice.ok) {
      const changed = action === "count" ? 0 : totalOf(sum.counts);
      const detail = `${slice.refusal.detail} Jobs that the call had changed: ${changed}.`;
      return changed === 0 ? slice : { ok: false, refusal: { ...slice.refusal, detail } };
    }
    const { counts, skipped, isFull, next } = sliceOf(slice.value);
    for (const state of jobStates) sum.counts[state] += counts[state];
    sum.skipped += skipped;
    sum.isFull ||= isFull;
    if (limit !== undefined) limit -= totalOf(counts);
    cursor = limit === 0 ? undefined : next;
    if (cursor !== undefined) await afterOtherRequests();
    if (cursor === undefined || signal.aborted || work.clocks().nowMs >= untilMs) {
      return { ok: true, value: { ...sum, next: cursor } };
    }
  }
}

/** The schema would turn `null` into the empty text, which selects jobs without a kind or key. */
async function refuseNulls({ body }: FastifyRequest, reply: FastifyReply) {
  const [fieldPath] = Object.entries(body ?? {}).find(([, value]) => value === null) ?? [];
  if (fieldPath === undefined || !Object.hasOwn(changeFields, fieldPath)) return undefined;
  const detail = `${fieldPath} is null. Give it a value, or leave it out.`;
  return sendProblem(reply, { code: "INVALID_ARGUMENT", detail, fieldPath });
}

function changeRoute(app: FastifyInstance, { node }: WorkContext, action: keyof typeof changes) {
  const isRedrive = action === "redrive";
  app.route<DemandRoute & { Body: BulkInput }>({
    method: "POST",
    url: `/v1/demands/:demand/${action}`,
    bodyLimit: maxFilterIds * apiLimits.tokenLength + apiLimits.smallBodyBytes,
    schema: {
      ...tag,
      operationId: `${action}Jobs`,
      summary: changes[action].summary,
      description:
        `${changes[action].description} It covers the jobs that existed when it began, the ` +
        "oldest first, and the queue goes on meanwhile.",
      params: demandParams,
      body: closedObject({ ...changeFields, ...(isRedrive && { restart: restartSchema }) }),
      response: {
        200: jsonResponse(
          isRedrive
            ? "`changed` counts the jobs. Those in `skipped` have a newer request of their " +
                "unique key."
            : "`changed` counts the jobs.",
          {
            type: "object",
            required: ["changed"],
            properties: { changed: count, ...(isRedrive && redriveResponse), ...sliceResponse },
          },
        ),
        ...problemResponses(
          "UNKNOWN_DEMAND",
          "UNKNOWN_JOB",
          "QUEUE_AWAY",
          ...(isRedrive ? (["DRAINING"] as const) : []),
        ),
      },
    },
    preValidation: refuseNulls,
    handler: async ({ params: { demand }, body }, reply) => {
      const result = await runBulk(node.work, reply, { demand, action }, body);
      if (!result.ok) return sendProblem(reply, result.refusal);
      const { counts, skipped, isFull, next } = result.value;
      const changed = totalOf(counts);
      return reply.send({ changed, ...(isRedrive && { skipped, isFull }), next });
    },
  });
}

function countsRoute(app: FastifyInstance, { node }: WorkContext): void {
  app.route<DemandRoute & { Querystring: BulkInput }>({
    method: "GET",
    url: "/v1/demands/:demand/counts",
    schema: {
      ...tag,
      operationId: "countJobs",
      summary: "Counts the jobs that match a filter, by state.",
      description: "Ended jobs count while their outcome is retained.",
      params: demandParams,
      querystring: closedObject({ ...filterFields, ...sliceFields }),
      response: {
        200: jsonResponse("`counts` has a number for each state.", {
          type: "object",
          required: ["counts"],
          properties: { counts: jobCountsSchema, ...sliceResponse },
        }),
        ...problemResponses("UNKNOWN_DEMAND", "QUEUE_AWAY"),
      },
    },
    handler: async ({ params: { demand }, query }, reply) => {
      const result = await runBulk(node.work, reply, { demand, action: "count" }, query);
      if (!result.ok) return sendProblem(reply, result.refusal);
      const { counts, next } = result.value;
      return reply.send({ counts, next });
    },
  });
}

const pauses = {
  pause: {
    summary: "Stops the queue from granting jobs. Adds and running jobs go on.",
    description: "The pause survives a failover.",
  },
  resume: {
    summary: "Ends the pause of a call.",
    description: "It is refused while the manifest has `spec.paused`.",
  },
} as const;

function pauseRoute(app: FastifyInstance, { node }: WorkContext, action: keyof typeof pauses) {
  app.route<DemandRoute>({
    method: "POST",
    url: `/v1/demands/:demand/${action}`,
    schema: {
      ...tag,
      operationId: `${action}Demand`,
      summary: pauses[action].summary,
      description: pauses[action].description,
      params: demandParams,
      // A caller that sends a filter must not pause everything.
      body: closedObject({}),
      response: {
        200: jsonResponse("`hasChanged` is false if that was already so.", {
          type: "object",
          required: ["hasChanged"],
          properties: { hasChanged: { type: "boolean" } },
        }),
        ...problemResponses("UNKNOWN_DEMAND", "QUEUE_AWAY"),
      },
    },
    handler: async ({ params: { demand } }, reply) => {
      const result = await node.work.call({ demand, case: "setPaused", value: action === "pause" });
      if (!result.ok) return sendProblem(reply, result.refusal);
      return reply.send({ hasChanged: result.value });
    },
  });
}

const batchSchema = responseObject({
  id: { type: "string" },
  pages: count,
  added: { ...count, description: "The sum of `open`, `done`, `dead`, `cancelled` and `expired`." },
  open: count,
  done: count,
  dead: { ...count, description: "They are dead, or were discarded." },
  cancelled: count,
  expired: count,
  isSealed: { type: "boolean", description: "No page follows." },
  wasCancelled: { type: "boolean", description: "It was cancelled as a whole." },
});

const unknownBatch = refusal(
  "UNKNOWN_BATCH",
  "The Demand has no batch with this id. It has not begun, or has ended and was forgotten.",
);

function getBatchRoute(app: FastifyInstance, { node }: WorkContext): void {
  app.route<{ Params: { demand: string; id: string } }>({
    method: "GET",
    url: "/v1/demands/:demand/batches/:id",
    schema: {
      ...tag,
      operationId: "getBatch",
      summary: "Shows the counts of a batch, which a parent has added to this Demand.",
      description: "It has ended when it `isSealed` and no job is `open`. Percent-encode the id.",
      params: closedObject({ demand: nameSchema, id: batchIdSchema }, ["demand", "id"]),
      response: {
        200: jsonResponse("The batch.", batchSchema),
        ...problemResponses("UNKNOWN_DEMAND", "UNKNOWN_BATCH", "QUEUE_AWAY"),
      },
    },
    handler: async ({ params: { demand, id } }, reply) => {
      const call = { $typeName: "spillway.app.v1.BatchCall", id, isSaved: false } as const;
      const found = await node.work.call({ demand, case: "batch", value: call });
      if (!found.ok) return sendProblem(reply, found.refusal);
      if (!found.value.isKnown) return sendProblem(reply, unknownBatch.refusal);
      // The cursor is as secret as a payload.
      const { pages, added, open, done, dead, cancelled, expired } = found.value;
      const { isSealed, wasCancelled } = found.value;
      const counts = { pages, added, open, done, dead, cancelled, expired };
      return reply.send({ id, ...counts, isSealed, wasCancelled });
    },
  });
}

/** On the operations listener, register them only where a token is required. */
export function adminRoutes(app: FastifyInstance, context: WorkContext): void {
  countsRoute(app, context);
  for (const action of ["cancel", "redrive", "discard"] as const) changeRoute(app, context, action);
  for (const action of ["pause", "resume"] as const) pauseRoute(app, context, action);
  getBatchRoute(app, context);
}
