/** The routes that show this node's Demands, and list their jobs. */
import type { FastifyInstance, FastifyRequest } from "fastify";
import type { DemandReport } from "../../../reports/demand-report.ts";
import type { WorkContext } from "./work-context.ts";
import { untilClientGone } from "../../../http/server/client-gone.ts";
import { limitNames } from "../../jobs/tenants/limiter.ts";
import { cursorAfter, listedBytes } from "../../service/job-pages.ts";
import { encodeJobJson } from "./job-json.ts";
import { apiLimits } from "../../../http/limits.ts";
import { paginate, type PageQuery } from "../../../http/bodies/page.ts";
import type { JobPage } from "../../service/work-service.ts";
import { jsonMediaType } from "../../../http/bodies/media-type.ts";
import { sendWithinBudget } from "../../../http/server/program-budget.ts";
import { sendProblem } from "../../../http/problems/problem.ts";
import {
  responseObject,
  jsonResponse,
  problemResponses,
} from "../../../http/bodies/response-schemas.ts";
import { closedObject, nameSchema, pageQuerySchema } from "../../../http/bodies/schemas.ts";
import { countsSchema, jobSchema } from "./job-schemas.ts";
import { filterFields, type FilterInput, parseFilter } from "./job-filter.ts";
import { listCall } from "../../wire/call-messages.ts";

const tag = { tags: ["Work, producer side"] } as const;
const number = { type: "number" } as const;
const text = { type: "string" } as const;

const time = { ...text, format: "date-time" } as const;

function roomSchema(meaning: string) {
  const description = `${meaning} At a \`usedShare\` of 1, adds are refused. Only in memory.`;
  return { ...responseObject({ count: number, usedShare: number }), description };
}

const scheduleSchema = {
  type: "object",
  required: ["name", "cron", "timeZone", "doneRuns"],
  properties: {
    name: text,
    cron: text,
    timeZone: text,
    next: time,
    doneRuns: { ...number, description: "Its runs that were done under the current primary." },
  },
} as const;

const demandSchema = {
  type: "object",
  required: ["name", "request", "response", "desiredProviders", "maxProviders"],
  properties: {
    name: text,
    request: text,
    response: text,
    counts: {
      type: "object",
      description:
        "The jobs in each state. Absent, like the other numbers, while the primary of a " +
        "replicated queue does not respond.",
      additionalProperties: { type: "integer" },
    },
    oldestReadySeconds: number,
    desiredProviders: number,
    maxProviders: number,
    deficit: number,
    workers: {
      type: "array",
      items: {
        type: "object",
        properties: { id: text, rttMs: number, running: number, credit: number },
      },
    },
    progress: {
      type: "object",
      description: "The latest `progress` of the job that has been worked on longest.",
      required: ["jobId", "runningSeconds", "text", "ageSeconds"],
      properties: { jobId: text, runningSeconds: number, text, ageSeconds: number },
    },
    fullRefusals: {
      ...text,
      description: "How many jobs were refused in the last 5 minutes because the queue was full.",
    },
    otherQueues: {
      type: "array",
      description: "The other nodes with an own queue. The numbers leave their jobs out.",
      items: text,
    },
    notServed: {
      ...text,
      description: "Why this node takes no jobs: an older one has its own queue of the Demand.",
    },
    failing: {
      type: "object",
      description:
        "Only while attempts keep failing: the most common `code`, and the number of jobs that " +
        "wait for a retry. `failed` counts up to 100 retried attempts of the last minute, and " +
        "`done` the results since the first of them.",
      required: ["code", "retrying", "failed", "done"],
      properties: { code: text, retrying: number, failed: number, done: number },
    },
    lastDead: {
      type: "object",
      description: "The job that was given up last, if that was in the last 5 minutes.",
      required: ["jobId", "code", "ageSeconds"],
      properties: { jobId: text, code: text, ageSeconds: number },
    },
    keyRoom: roomSchema("The idempotency keys, and how full their room is."),
    deadRoom: roomSchema("The dead jobs, and how much of the queue's room they take."),
    deadDropped: {
      ...text,
      description:
        "How many dead jobs were deleted in the last 5 minutes because too many were kept.",
    },
    droppedInSeconds: {
      ...number,
      description:
        "The Demand was removed, or no longer selects this program. Its queue has stopped. Its " +
        "jobs are deleted after this time, unless the manifest is back before.",
    },
    lostQueue: {
      type: "object",
      description:
        "The Demand was deleted, and created again with another store or contract. So this " +
        "sidecar has dropped the unfinished and dead jobs of the old queue. With " +
        "`isInDatabase`, they are still rows in PostgreSQL, but nothing runs them.",
      required: ["jobs", "deadJobs", "time"],
      properties: { jobs: number, deadJobs: number, time: text, isInDatabase: { type: "boolean" } },
    },
    database: {
      type: "object",
      description:
        "Only with `store: Postgres`. `problem` says why this pod cannot use the database, " +
        "and `slowness` that new rows are found late. `counts` are `countsAgeSeconds` old.",
      properties: {
        problem: text,
        slowness: text,
        countsAgeSeconds: number,
        queueId: number,
        audit: {
          ...responseObject({
            publicRoutines: number,
            writerRoles: { type: "array", items: text },
            unservedDemands: {
              type: "array",
              items: responseObject({ name: text, jobs: number, idleSeconds: number }),
            },
          }),
          description:
            "How many routines every role may call, the roles that were granted writes to the " +
            "tables, and up to ten Demands that have unfinished jobs but no primary.",
        },
      },
    },
    replication: {
      type: "object",
      description:
        "This pod's role, and the term with its primary and " +
        "backup. `isRedundant`: the backup has every acknowledged change. `isStalled`: the " +
        "primary waits for a silent backup. `countsFrom` names the primary that the numbers of " +
        "this response are from. `disconnectedSeconds`: for how long this pod has had no " +
        "connection to the primary.",
      required: ["role"],
      properties: {
        role: { type: "string", enum: ["primary", "backup", "forwarder"] },
        term: { type: "integer" },
        primary: text,
        backup: text,
        isRedundant: { type: "boolean" },
        isStalled: { type: "boolean" },
        countsFrom: text,
        disconnectedSeconds: number,
      },
    },
    isStopping: {
      type: "boolean",
      description: "The pod is shutting down.",
    },
    limited: {
      type: "object",
      description: "The ready jobs that limits or paused tenants stop now, and which ones do.",
      required: ["jobs", "by"],
      properties: { jobs: number, by: { type: "array", items: { ...text, enum: limitNames } } },
    },
    busiestTenants: {
      type: "array",
      description:
        "The five tenants with most ready jobs, and the five with most running ones. It is " +
        "absent if none of them has a name.",
      items: {
        type: "object",
        required: ["ready", "running"],
        properties: { name: text, ready: number, running: number },
      },
    },
    schedules: { type: "array", description: "Those of the manifest.", items: scheduleSchema },
    deadSchedules: { ...number, description: "The dead schedules that no valid add has followed." },
    ambiguousSchedules: {
      type: "array",
      description: "Up to ten stored schedules whose rules a new add could not have.",
      items: {
        type: "object",
        required: ["cron", "timeZone"],
        properties: { uniqueKey: text, tenant: text, cron: text, timeZone: text },
      },
    },
    awaitedTenants: {
      type: "array",
      description:
        "Up to ten paused tenants for whose jobs the runs of schedules wait, each with the " +
        "Demand of those jobs.",
      items: { type: "object", required: ["demand"], properties: { name: text, demand: text } },
    },
    recent: {
      type: "object",
      description:
        "Done jobs and failed attempts per second, over the last 30 to 60 s. `trend` has their " +
        "sum in up to 30 steps of 30 s. The last step began at `lastStepAtMs`, in Unix time.",
      required: ["donePerSecond", "failedPerSecond", "trend", "lastStepAtMs"],
      properties: {
        donePerSecond: number,
        failedPerSecond: number,
        trend: { type: "array", items: { type: "integer" } },
        lastStepAtMs: number,
      },
    },
    paused: { type: "boolean" },
    pauses: {
      type: "array",
      description: "Why it is paused, and since when.",
      items: responseObject({ by: { ...text, enum: ["manifest", "call"] }, since: time }),
    },
    kinds: {
      type: "array",
      description:
        "The first 100 kinds, and `other` for the rest. `doneJobs` and `failedAttempts` count " +
        "from the start of this primary.",
      items: responseObject({
        name: text,
        counts: countsSchema,
        doneJobs: number,
        failedAttempts: number,
      }),
    },
    unknownKinds: {
      type: "array",
      description:
        "The kinds whose jobs workers have given back for a minute, because they lack the code. " +
        "The empty name stands for jobs without a kind.",
      items: text,
    },
    runnableSeconds: {
      ...number,
      description: "For how long, without a break, it has had jobs that a free worker could get.",
    },
    stalledBatches: {
      type: "array",
      description:
        "Up to ten unfinished batches that have not moved for ten minutes. If `open` is 0, the " +
        "next page finds no room.",
      items: responseObject({ id: text, open: number, idleSeconds: number }),
    },
  },
} as const;

const demandParams = closedObject({ demand: nameSchema }, ["demand"]);

/** Leaves out the numbers that only a primary knows if none responds, because 0 would be false. */
async function described({ node }: WorkContext, own: DemandReport): Promise<Partial<DemandReport>> {
  const view = await node.work.describe(own);
  const { name, request, response, desiredProviders, maxProviders, replication } = view;
  if (replication === undefined || replication.countsFrom !== undefined) return view;
  const { database, paused, isStopping, droppedInSeconds, lostQueue } = view;
  const state = { replication, database, paused, isStopping, droppedInSeconds, lostQueue };
  return { name, request, response, desiredProviders, maxProviders, ...state };
}

/**
 * @param scope with `pod`, only its primary shows the numbers of a replicated queue.
 * @param shown removes from this pod's report what the caller may not read.
 */
export function listDemandsRoute(
  app: FastifyInstance,
  context: WorkContext,
  scope: "demand" | "pod" = "pod",
  shown = (report: DemandReport, _request: FastifyRequest) => report,
): void {
  app.route<{ Querystring: PageQuery }>({
    method: "GET",
    url: "/v1/demands",
    schema: {
      ...tag,
      operationId: "listDemands",
      summary: "Lists the Demands that select your program, by name.",
      querystring: pageQuerySchema,
      response: {
        200: jsonResponse("One page of the list.", {
          type: "object",
          required: ["demands"],
          properties: { demands: { type: "array", items: demandSchema }, next: text },
        }),
        ...problemResponses(),
      },
    },
    handler: async (request, reply) => {
      const { entries, next } = paginate(
        context.node.work.demands().map((it) => shown(it, request)),
        ({ name }) => name,
        request.query,
      );
      if (scope === "pod") return reply.send({ demands: entries, next });
      const demands = await Promise.all(entries.map((own) => described(context, own)));
      return reply.send({ demands, next });
    },
  });
}

function getDemandRoute(app: FastifyInstance, context: WorkContext): void {
  app.route<{ Params: { demand: string } }>({
    method: "GET",
    url: "/v1/demands/:demand",
    schema: {
      ...tag,
      operationId: "getDemand",
      summary: "Shows a Demand: its contract, the number of jobs in each state, and its workers.",
      params: demandParams,
      response: {
        200: jsonResponse("The Demand.", demandSchema),
        ...problemResponses("UNKNOWN_DEMAND"),
      },
    },
    handler: async (request, reply) => {
      const found = context.node.work.demand(request.params.demand);
      if (!found.ok) return sendProblem(reply, found.refusal);
      return reply.send(await described(context, found.value));
    },
  });
}

interface JobsRoute {
  Params: { demand: string };
  Querystring: PageQuery & FilterInput;
}

function jobsRoute(app: FastifyInstance, context: WorkContext): void {
  app.route<JobsRoute>({
    method: "GET",
    url: "/v1/demands/:demand/jobs",
    schema: {
      ...tag,
      operationId: "listJobs",
      summary: "Lists the jobs of a Demand that match a filter.",
      description:
        "Jobs that were added at the same pod are listed together, the oldest first. Ended jobs " +
        "are listed while their outcome is kept. Open and dead jobs have their `request`. A " +
        "page may have fewer than `limit` if payloads are large. A list by `batch` is refused " +
        "if the batch's record or one of its outcomes is gone, so it never lacks a job.",
      params: demandParams,
      querystring: closedObject({ ...pageQuerySchema.properties, ...filterFields }),
      response: {
        200: jsonResponse("One page of the list.", {
          type: "object",
          required: ["jobs"],
          properties: { jobs: { type: "array", items: jobSchema }, next: text },
        }),
        ...problemResponses("UNKNOWN_DEMAND", "OUTCOME_DROPPED"),
      },
    },
    handler: async (request, reply) => {
      const { limit = apiLimits.defaultPageSize, cursor } = request.query;
      const filter = parseFilter(request.query);
      if (!filter.ok) return sendProblem(reply, filter.refusal);
      const call = listCall(request.params.demand, { limit, filter: filter.value, cursor });
      const found = await context.node.work.call({
        ...call,
        signal: untilClientGone(reply).signal,
      });
      if (!found.ok) return sendProblem(reply, found.refusal);
      const page = found.value;
      const resultBytes = page.jobs.reduce((sum, job) => sum + listedBytes(job), 0);
      void reply.type(`${jsonMediaType}; charset=utf-8`);
      return sendWithinBudget(reply, context, resultBytes, (maxBytes) =>
        encodePage(page, context, Math.min(maxBytes, apiLimits.pageJsonBytes)),
      );
    },
  });
}

/**
 * Encodes the jobs one at a time, because a decoded result of 4 KiB can take megabytes. The page
 * ends early if the JSON becomes too long.
 */
function encodePage({ jobs, more }: JobPage, context: WorkContext, maxBytes: number): Buffer {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for (const job of jobs) {
    if (bytes > maxBytes) break;
    const text = encodeJobJson(job, context.node.work);
    chunks.push(text);
    bytes += text.length;
  }
  const last = more || chunks.length < jobs.length ? jobs[chunks.length - 1] : undefined;
  const next = last && cursorAfter(last);
  const rest = JSON.stringify({ next });
  const comma = Buffer.from(",");
  return Buffer.concat([
    Buffer.from('{"jobs":['),
    ...chunks.flatMap((text, index) => (index === 0 ? [text] : [comma, text])),
    Buffer.from(rest === "{}" ? "]}" : `],${rest.slice(1)}`),
  ]);
}

export function demandRoutes(app: FastifyInstance, context: WorkContext): void {
  listDemandsRoute(app, context, "demand");
  getDemandRoute(app, context);
  jobsRoute(app, context);
}
