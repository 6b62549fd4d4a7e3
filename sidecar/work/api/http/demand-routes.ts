/** The routes that show this node's Demands, and list their jobs. */
import type { FastifyInstance, FastifyRequest } from "fastify";
import { demandReportSchema } from "../../../../proto/gen/json-schemas.ts";
import type { DemandReport } from "../../../reports/demand-report.ts";
import type { WorkContext } from "./work-context.ts";
import { untilClientGone } from "../../../http/server/client-gone.ts";
import { cursorAfter, listedBytes } from "../../service/job-pages.ts";
import { encodeJobJson } from "./job-json.ts";
import { apiLimits } from "../../../http/limits.ts";
import { paginate, type PageQuery } from "../../../http/bodies/page.ts";
import type { JobPage } from "../../service/work-service.ts";
import { jsonMediaType } from "../../../http/bodies/media-type.ts";
import { sendWithinBudget } from "../../../http/server/program-budget.ts";
import { sendProblem } from "../../../http/problems/problem.ts";
import { jsonResponse, problemResponses } from "../../../http/bodies/response-schemas.ts";
import { closedObject, nameSchema, pageQuerySchema } from "../../../http/bodies/schemas.ts";
import { jobSchema } from "./job-schemas.ts";
import { filterFields, type FilterInput, parseFilter } from "./job-filter.ts";
import { listCall } from "../../wire/call-messages.ts";

const tag = { tags: ["Work, producer side"] } as const;
const text = { type: "string" } as const;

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
          properties: { demands: { type: "array", items: demandReportSchema }, next: text },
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
        200: jsonResponse("The Demand.", demandReportSchema),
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
        "The oldest come first. Several own queues are listed one after another. Ended jobs " +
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
