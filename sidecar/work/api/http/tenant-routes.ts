/**
 * The routes that manage the tenants of a Demand. A name is never a part of the path, because it
 * may be any string, and paths end up in logs.
 */
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import type {
  ChangeTenant,
  ReadTenants,
  TenantStatus,
} from "../../../../proto/gen/spillway/app/v1/work_pb.ts";
import { parseDurationField } from "../../../http/bodies/duration-field.ts";
import {
  jsonResponse,
  problemResponses,
  responseObject,
} from "../../../http/bodies/response-schemas.ts";
import { closedObject, nameSchema } from "../../../http/bodies/schemas.ts";
import { sendProblem } from "../../../http/problems/problem.ts";
import type { Result } from "../../../refusals/refusal.ts";
import type { TenantSettings } from "../../core/fairness.ts";
import { totalOf } from "../../jobs/kinds.ts";
import { untilClientGone } from "../../../http/server/client-gone.ts";
import { limitNames } from "../../jobs/tenants/limiter.ts";
import { settingsMessage, settingsOf } from "../../jobs/tenants/tenant-records.ts";
import { runBulk, sliceFields, sliceResponse } from "./admin-routes.ts";
import type { WorkContext } from "./work-context.ts";

const tag = { tags: ["Work, tenants"] } as const;
const text = { type: "string" } as const;
const time = { ...text, format: "date-time" } as const;
const number = { type: "number" } as const;
const count = { type: "integer", minimum: 0 } as const;
const params = closedObject({ demand: nameSchema }, ["demand"]);
const problems = problemResponses("UNKNOWN_DEMAND", "QUEUE_AWAY");

type DemandRoute = { Params: { demand: string } };

// The queue checks all values, because its refusals name the value and the limit.
const tenant = { ...text, description: "Its name. Empty: the jobs without a tenant." } as const;

const settingsFields = {
  weight: {
    ...number,
    description:
      "With 4, it gets four times the slots of a tenant with 1. 0.01 to 100. Default: 1.",
  },
  maxRunning: { ...number, description: "Instead of the Demand's `maxRunning.perTenant`." },
  rateLimit: {
    ...closedObject({ perSecond: number, burst: number }, ["perSecond"]),
    description: "Instead of the Demand's `rateLimit.perTenant`, with the same fields.",
  },
} as const;

const statusSchema = {
  type: "object",
  required: ["name", "counts", "oldestReadySeconds", "settings", "heldBackBy"],
  properties: {
    name: text,
    counts: responseObject({ ready: count, running: count, delayed: count, dead: count }),
    oldestReadySeconds: number,
    settings: { type: "object", properties: settingsFields },
    pause: {
      type: "object",
      description: "Only while it is paused. Without `until`, only a `resume` ends that.",
      required: ["reason", "since"],
      properties: { reason: text, since: time, until: time },
    },
    heldBackBy: {
      type: "array",
      description: "What would keep its next job from starting now.",
      items: { ...text, enum: [...limitNames, "queue.maxBytes"] },
    },
  },
} as const;

function statusJson(status: TenantStatus) {
  const { name, oldestReadySeconds, pause, heldBackBy } = status;
  const { ready = 0, running = 0, delayed = 0, dead = 0 } = status.counts ?? {};
  const dateOf = (ms: number | undefined) => (ms === undefined ? ms : new Date(ms).toJSON());
  const times = { since: dateOf(pause?.sinceEpochMs), until: dateOf(pause?.untilEpochMs) };
  return {
    name,
    counts: { ready, running, delayed, dead },
    oldestReadySeconds,
    settings: settingsOf(status.settings) ?? {},
    pause: pause && { reason: pause.reason, ...times },
    heldBackBy,
  };
}

function read(
  { node }: WorkContext,
  reply: FastifyReply,
  demand: string,
  query: Partial<ReadTenants>,
) {
  const value = { $typeName: "spillway.app.v1.ReadTenants", managed: false, ...query } as const;
  return node.work.call({
    demand,
    case: "readTenants",
    value,
    signal: untilClientGone(reply).signal,
  });
}

function listRoute(app: FastifyInstance, context: WorkContext): void {
  app.route<DemandRoute & { Querystring: Partial<ReadTenants> }>({
    method: "GET",
    url: "/v1/demands/:demand/tenants",
    schema: {
      ...tag,
      operationId: "listTenants",
      summary: "Lists the tenants with most ready and most running jobs, the most ready first.",
      params,
      querystring: closedObject({
        managed: {
          type: "boolean",
          description: "Lists those instead that have settings or a pause, by name and in pages.",
        },
        limit: { ...number, description: "1 to 100. Default: 100." },
        cursor: { ...text, description: "With `managed`: `next` from the page before." },
      }),
      response: {
        200: jsonResponse("The tenants.", {
          type: "object",
          required: ["tenants"],
          properties: { tenants: { type: "array", items: statusSchema }, next: text },
        }),
        ...problems,
      },
    },
    handler: async ({ params: { demand }, query }, reply) => {
      const page = await read(context, reply, demand, query);
      if (!page.ok) return sendProblem(reply, page.refusal);
      return reply.send({ tenants: page.value.tenants.map(statusJson), next: page.value.next });
    },
  });
}

function statusRoute(app: FastifyInstance, context: WorkContext): void {
  app.route<DemandRoute & { Querystring: { tenant: string } }>({
    method: "GET",
    url: "/v1/demands/:demand/tenants/status",
    schema: {
      ...tag,
      operationId: "getTenant",
      summary: "Shows a tenant: its unfinished and dead jobs, its settings and its pause.",
      description: "A tenant of which the queue has nothing is no error.",
      params,
      querystring: closedObject({ tenant }, ["tenant"]),
      response: { 200: jsonResponse("The tenant.", statusSchema), ...problems },
    },
    handler: async ({ params: { demand }, query }, reply) => {
      const page = await read(context, reply, demand, { name: query.tenant });
      if (!page.ok) return sendProblem(reply, page.refusal);
      return reply.send(page.value.tenants.map(statusJson)[0]);
    },
  });
}

interface ChangeBody extends TenantSettings {
  readonly tenant: string;
  readonly reason?: string;
  readonly duration?: string;
}

const changes = {
  configure: {
    summary: "Replaces all settings of a tenant. With only `tenant`, it removes them.",
    fields: settingsFields,
  },
  pause: {
    summary: "Stops the jobs of a tenant from starting. Its adds and running jobs go on.",
    fields: {
      reason: { ...text, description: "One line of at most 256 characters." },
      duration: {
        ...text,
        maxLength: 64,
        description: "Such as 1h, and at most 8784h, a year. Default: until it is resumed.",
      },
    },
  },
  resume: {
    summary:
      "Ends the pause of a tenant, also that of a worker. After an erasure, it allows adds again.",
    fields: {},
  },
} as const;

function changeOf(action: keyof typeof changes, body: ChangeBody): Result<ChangeTenant["kind"]> {
  if (action === "resume") return { ok: true, value: { case: action, value: true } };
  if (action === "configure") {
    return { ok: true, value: { case: action, value: settingsMessage(body) } };
  }
  const duration = parseDurationField(body.duration, "duration");
  if (!duration.ok) return duration;
  const { reason = "" } = body;
  const $typeName = "spillway.app.v1.PauseTenant";
  return {
    ok: true,
    value: { case: action, value: { $typeName, reason, durationMs: duration.value } },
  };
}

/** The schema would turn `null` into the empty name, and a number into a rounded one. */
async function refuseOtherNames({ body }: FastifyRequest, reply: FastifyReply) {
  const { tenant: name = "" }: { tenant?: unknown } = body ?? {};
  if (typeof name === "string") return undefined;
  const detail = "tenant is not a string. Give its name, or an empty one for the jobs without one.";
  return sendProblem(reply, { code: "INVALID_ARGUMENT", detail, fieldPath: "tenant" });
}

function changeRoute(app: FastifyInstance, { node }: WorkContext, action: keyof typeof changes) {
  app.route<DemandRoute & { Body: ChangeBody }>({
    method: "POST",
    url: `/v1/demands/:demand/tenants/${action}`,
    schema: {
      ...tag,
      operationId: `${action}Tenant`,
      summary: changes[action].summary,
      params,
      body: closedObject({ tenant, ...changes[action].fields }, ["tenant"]),
      response: {
        200: jsonResponse(
          "`hasChanged` is false if that was already so.",
          responseObject({ hasChanged: { type: "boolean" } }),
        ),
        ...problems,
      },
    },
    preValidation: refuseOtherNames,
    handler: async ({ params: { demand }, body }, reply) => {
      const kind = changeOf(action, body);
      if (!kind.ok) return sendProblem(reply, kind.refusal);
      const $typeName = "spillway.app.v1.ChangeTenant";
      const value = { $typeName, name: body.tenant, kind: kind.value } as const;
      const result = await node.work.call({ demand, case: "changeTenant", value });
      if (!result.ok) return sendProblem(reply, result.refusal);
      return reply.send({ hasChanged: result.value });
    },
  });
}

function eraseRoute(app: FastifyInstance, { node }: WorkContext): void {
  const all = { type: "boolean", description: "Confirms an empty `tenant`." } as const;
  app.route<DemandRoute & { Body: Parameters<typeof runBulk>[3] }>({
    method: "POST",
    url: "/v1/demands/:demand/tenants/erase",
    schema: {
      ...tag,
      operationId: "eraseTenant",
      summary: "Cancels the open jobs of a tenant, and deletes all that the Demand has of it.",
      description:
        "The tenant is paused until the end. If the call is interrupted, repeat it. For " +
        "24 hours, or until a resume, the adds of a named tenant are refused with TENANT_ERASED.",
      params,
      body: closedObject({ tenant, all, ...sliceFields }, ["tenant"]),
      response: {
        200: jsonResponse("`changed` counts the deleted jobs.", {
          type: "object",
          required: ["changed"],
          properties: { changed: count, ...sliceResponse },
        }),
        ...problems,
      },
    },
    preValidation: refuseOtherNames,
    handler: async ({ params: { demand }, body }, reply) => {
      const result = await runBulk(node.work, reply, { demand, action: "erase" }, body);
      if (!result.ok) return sendProblem(reply, result.refusal);
      return reply.send({ changed: totalOf(result.value.counts), next: result.value.next });
    },
  });
}

/** On the operations listener, register them only where a token is required. */
export function tenantRoutes(app: FastifyInstance, context: WorkContext): void {
  listRoute(app, context);
  statusRoute(app, context);
  for (const it of ["configure", "pause", "resume"] as const) changeRoute(app, context, it);
  eraseRoute(app, context);
}
