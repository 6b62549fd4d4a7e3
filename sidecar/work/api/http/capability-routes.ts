/** The routes with which a worker gets jobs: Capabilities, pull and presence. */
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { capabilityReportSchema } from "../../../../proto/gen/json-schemas.ts";
import type { PayloadFailure, ResolvedContract } from "../../../contract/contract.ts";
import { parseWait } from "./add-options.ts";
import { type StreamingContext, type WorkContext, contractOf } from "./work-context.ts";
import {
  onClientGone,
  UnreadResponses,
  untilClientGone,
} from "../../../http/server/client-gone.ts";
import { longPoll } from "../../../http/server/connection-queue.ts";
import { versionOf } from "./contract-routes.ts";
import { encodeJson } from "../../../http/bodies/json-bytes.ts";
import { apiLimits } from "../../../http/limits.ts";
import { paginate, type PageQuery } from "../../../http/bodies/page.ts";
import { jsonMediaType, preferredProtobufType } from "../../../http/bodies/media-type.ts";
import {
  invalidPayload,
  notProtobuf,
  yieldIfLarge,
  redactedDetail,
} from "../../../http/bodies/payload.ts";
import type { PulledJob } from "../../service/work-service.ts";
import type { Refusal } from "../../../refusals/refusal.ts";
import {
  bodyWithSettle,
  settledListSchema,
  type SettleEntry,
  type Settler,
  type SettleResponse,
} from "./settlements.ts";
import type { PresenceRegistry } from "./presence-registry.ts";
import { type RenderBody, sendWithinBudget } from "../../../http/server/program-budget.ts";
import { sendProblem } from "../../../http/problems/problem.ts";
import {
  responseObject,
  jsonResponse,
  problemResponses,
} from "../../../http/bodies/response-schemas.ts";
import { closedObject, nameSchema, pageQuerySchema } from "../../../http/bodies/schemas.ts";
import { deliveryFields, deliveryHeaders } from "../../service/delivery-fields.ts";

const tag = { tags: ["Work, worker side"] } as const;
const number = { type: "number" } as const;
const text = { type: "string" } as const;

const capabilityParams = closedObject({ capability: nameSchema }, ["capability"]);

export function listCapabilitiesRoute(app: FastifyInstance, context: WorkContext): void {
  app.route<{ Querystring: PageQuery }>({
    method: "GET",
    url: "/v1/capabilities",
    schema: {
      ...tag,
      operationId: "listCapabilities",
      summary: "Lists the Capabilities that select your program, by name.",
      querystring: pageQuerySchema,
      response: {
        200: jsonResponse("One page of the list.", {
          type: "object",
          required: ["capabilities"],
          properties: {
            capabilities: { type: "array", items: capabilityReportSchema },
            next: text,
          },
        }),
        ...problemResponses(),
      },
    },
    handler: async (request, reply) => {
      const all = context.node.work.capabilities();
      const { entries, next } = paginate(all, ({ name }) => name, request.query);
      return reply.send({ capabilities: entries, next });
    },
  });
}

function getCapabilityRoute(app: FastifyInstance, context: WorkContext): void {
  app.route<{ Params: { capability: string } }>({
    method: "GET",
    url: "/v1/capabilities/:capability",
    schema: {
      ...tag,
      operationId: "getCapability",
      summary:
        "Shows a Capability: its contract, how busy it is, and the Demands it is connected to.",
      params: capabilityParams,
      response: {
        200: jsonResponse("The Capability.", capabilityReportSchema),
        ...problemResponses("UNKNOWN_CAPABILITY"),
      },
    },
    handler: async (request, reply) => {
      const found = context.node.work.capability(request.params.capability);
      return found.ok ? reply.send(found.value) : sendProblem(reply, found.refusal);
    },
  });
}

interface PullRoute {
  Params: { capability: string };
  Headers: { "spillway-presence"?: string };
  Body: { max?: number; wait?: string; settle?: readonly SettleEntry[] };
}

const pullBody = bodyWithSettle({
  max: { type: "integer", minimum: 1, maximum: apiLimits.pullJobs, default: 1 },
  wait: {
    ...text,
    maxLength: 64,
    default: "30s",
    description:
      "Longest time to wait, at most 5m. Even with 0s you get a job that is ready, which may " +
      "take up to 1 s.",
  },
});

const pullSchema = {
  ...tag,
  operationId: "pull",
  summary: "Takes up to `max` jobs. It waits up to `wait` for the first one.",
  description:
    "With `settle`, it first settles these leases as `POST /v1/leases/settle` does, and the " +
    "answer has `settled`. If an entry is refused or its job was cancelled, `wait` counts " +
    "as 0s. If the pull itself is refused after that, for example with `DRAINING`, the " +
    "answer is 200 without jobs, and the next pull without settlements gets the error.\n\n" +
    "With `Accept: application/x-protobuf` you get one job at most, and cannot use `settle`. " +
    "The body is the request " +
    "message. The headers are `Spillway-Job-Id`, `Spillway-Lease`, `Spillway-Attempt`, " +
    "`Spillway-Is-Last-Attempt`, `Spillway-Pauses`, `Spillway-Deadline`, `Spillway-Scheduled-At`, " +
    "`Spillway-Kind`, `Spillway-Batch`, `Spillway-Generation`, `Spillway-Checkpoint-Bytes`, " +
    "`Spillway-Tenant` (in UTF-8), `Spillway-Created-At`, `Spillway-Contract` and `traceparent`. " +
    "Status 204 means that there was no job.",
  params: capabilityParams,
  headers: {
    type: "object",
    properties: {
      "spillway-presence": {
        ...text,
        minLength: 1,
        maxLength: 128,
        description: "Id of a presence. The leases are renewed while its stream is open.",
      },
    },
  },
  body: pullBody.schema,
  response: {
    200: jsonResponse("The jobs. The list is empty if none came in time.", {
      type: "object",
      required: ["jobs"],
      properties: {
        settled: settledListSchema,
        jobs: {
          type: "array",
          items: {
            type: "object",
            required: ["id", "lease", "attempt", "request"],
            properties: {
              id: text,
              lease: text,
              attempt: number,
              isLastAttempt: {
                type: "boolean",
                description: "True if the job is dead when this attempt fails. Otherwise absent.",
              },
              request: { description: "The request message." },
              deadline: { ...text, description: "Time until the deadline." },
              pauses: {
                ...number,
                description: "How often it was failed with a pause, if ever.",
              },
              createdAt: { ...text, description: "When it was added. It never changes." },
              scheduledAt: { ...text, description: "The time of its schedule, or its `runAt`." },
              traceparent: text,
              kind: text,
              tenant: text,
              batch: { ...text, description: "The id of the batch that has added it." },
              generation: { ...number, description: "How often it was restarted, if ever." },
              checkpoint: { ...text, description: "The last one that was saved, in base64." },
            },
          },
        },
      },
    }),
    204: { description: "No job came in time. Only with `Accept: application/x-protobuf`." },
    ...problemResponses(
      "UNKNOWN_CAPABILITY",
      "UNKNOWN_PRESENCE",
      "PAYLOAD_TOO_LARGE",
      "UNSUPPORTED_MEDIA_TYPE",
      "TOO_MANY_WAITERS",
      "DRAINING",
    ),
  },
} as const;

/** Leases jobs to a worker. Register it among the routes whose bodies have the list `settle`. */
export function pullRoute(
  app: FastifyInstance,
  context: WorkContext,
  presences: PresenceRegistry,
  settler: Settler,
): void {
  const unread = new UnreadResponses();
  app.route<PullRoute>({
    method: "POST",
    url: "/v1/capabilities/:capability/pull",
    bodyLimit: apiLimits.jsonBodyBytes,
    config: pullBody.config,
    schema: pullSchema,
    handler: async (request, reply) => {
      const { capability } = request.params;
      const presence = request.headers["spillway-presence"];
      const contract = contractOf(context.node.work, "capability", capability);
      if (!contract.ok) return sendProblem(reply, contract.refusal);
      const wait = parseWait(request.body.wait, "wait");
      if (!wait.ok) return sendProblem(reply, wait.refusal);
      const refusal = refusalForProtobuf(request, contract.value);
      if (refusal !== undefined) return sendProblem(reply, refusal);
      const taken: string[] = [];
      // If the response does not reach the client, its jobs are released without an attempt.
      const releaseTaken = (): void => {
        for (const lease of taken) release(context, presences, lease, unreadReason);
      };
      const disconnected = untilClientGone(reply).signal;
      onClientGone(reply, releaseTaken);
      // Settle before pulling. New leases could otherwise expire during a slow settlement.
      const settled =
        request.body.settle && (await settler.settleAll(request, request.body.settle));
      // The wait may last minutes, and the results need not stay in memory for it.
      request.body.settle = undefined;
      const needsAttention = settled?.some((it) => "problem" in it || it.cancelled) === true;
      const options = {
        max: request.body.max ?? 1,
        waitMs: needsAttention ? 0 : (wait.value ?? 0),
        ...(presence === undefined ? {} : { presence }),
      };
      const { socket } = request.raw;
      const pulled = await longPoll(
        socket,
        context.node.work.pull(capability, options, disconnected),
      );
      // An error response would hide the results of the settlements.
      if (!pulled.ok && (settled?.length ?? 0) === 0) return sendProblem(reply, pulled.refusal);
      const jobs = pulled.ok ? pulled.value : [];
      for (const { lease } of jobs) {
        taken.push(lease);
        if (presence !== undefined) presences.granted(presence, lease);
      }
      if (disconnected.aborted) releaseTaken();
      if (taken.length > 0) reply.raw.once("finish", () => unread.watch(socket, releaseTaken));
      // The contract may have changed during the wait.
      const current = context.node.work.contractOf("capability", capability) ?? contract.value;
      return sendPulled(context, { request, reply, contract: current, presences, settled }, jobs);
    },
  });
}

/** The response to a protobuf pull is one request message, and cannot carry anything else. */
function refusalForProtobuf(
  request: FastifyRequest<PullRoute>,
  contract: ResolvedContract,
): Refusal | undefined {
  if (preferredProtobufType(request) === undefined) return undefined;
  if (contract.request.encoding === "json") return notProtobuf(contract.request);
  const { max = 1, settle } = request.body;
  const subject = "A pull with `Accept: application/x-protobuf`";
  if (max > 1) {
    const detail = `${subject} takes one job only. Set \`max\` to 1.`;
    return { code: "INVALID_ARGUMENT", detail, fieldPath: "max", bound: 1 };
  }
  if (settle === undefined) return undefined;
  const detail = `${subject} cannot settle leases. Accept JSON, or call POST /v1/leases/settle.`;
  return { code: "INVALID_ARGUMENT", detail, fieldPath: "settle" };
}

const unreadReason = "the application disconnected before it got the job";

function release(
  context: WorkContext,
  presences: PresenceRegistry,
  lease: string,
  reason: string,
): void {
  presences.settled(lease);
  // A refusal means that the lease has already ended, so it can be ignored.
  void context.node.work.settle(lease, { kind: "release", reason }).catch((err: unknown) => {
    context.logger.error({ err }, "a lease could not be released");
  });
}

interface Exchange {
  readonly request: FastifyRequest;
  readonly reply: FastifyReply;
  readonly contract: ResolvedContract;
  readonly presences: PresenceRegistry;
  /** Undefined if the request has no `settle`. */
  readonly settled: readonly SettleResponse[] | undefined;
}

const comma = Buffer.from(",");

/** A second call resumes at the job that did not fit, so no job is rejected or released twice. */
function pullRenderer(
  context: WorkContext,
  { contract, presences, settled }: Exchange,
  jobs: readonly PulledJob[],
): RenderBody {
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  let doneCount = 0;
  return async (maxBytes) => {
    for (const job of jobs.slice(doneCount)) {
      if (sizeBytes > apiLimits.pullJsonLength) {
        release(context, presences, job.lease, "the answer of the pull had no room for it");
        continue;
      }
      for (const json of pulledJson(context, contract, job)) {
        const text = encodeJson(json);
        if (sizeBytes + text.length > maxBytes) return undefined;
        chunks.push(text);
        sizeBytes += text.length;
      }
      doneCount += 1;
      await yieldIfLarge(job.request);
    }
    const listed = chunks
      .splice(0)
      .flatMap((text) => [comma, text])
      .slice(1);
    const end = settled === undefined ? "]}" : `],"settled":${JSON.stringify(settled)}}`;
    return Buffer.concat([Buffer.from('{"jobs":['), ...listed, Buffer.from(end)]);
  };
}

async function sendPulled(
  context: WorkContext,
  exchange: Exchange,
  jobs: readonly PulledJob[],
): Promise<FastifyReply> {
  const { request, reply, contract } = exchange;
  const protobufType = preferredProtobufType(request);
  if (protobufType === undefined) {
    const requestBytes = jobs.reduce(
      (sum, it) => sum + it.request.length + (it.checkpoint?.length ?? 0),
      0,
    );
    const expectedBytes = Math.min(requestBytes, apiLimits.pullJsonLength);
    void reply.type(`${jsonMediaType}; charset=utf-8`);
    return sendWithinBudget(reply, context, expectedBytes, pullRenderer(context, exchange, jobs));
  }
  const [job] = jobs;
  if (job === undefined) return reply.code(204).send();
  return reply
    .headers({ ...deliveryHeaders(job), "spillway-contract": versionOf(contract) })
    .type(protobufType)
    .send(job.request);
}

/** Rejects a job that has no JSON form. */
function rejectPayload(context: WorkContext, job: PulledJob, failure: PayloadFailure): void {
  const refusal = invalidPayload(failure);
  const message = redactedDetail(refusal);
  const error = { code: refusal.code, message, retryable: false, details: "" };
  void context.node.work.settle(job.lease, { kind: "reject", error }).catch((err: unknown) => {
    context.logger.error({ jobId: job.id, err }, "a job could not be rejected");
  });
}

/** The job as JSON. A job whose payload has no JSON form is rejected and left out. */
function pulledJson(context: WorkContext, contract: ResolvedContract, job: PulledJob): object[] {
  const decoded = contract.request.decodeToJson(job.request);
  if (!decoded.ok) {
    rejectPayload(context, job, decoded.failure);
    return [];
  }
  const checkpoint = job.checkpoint && Buffer.from(job.checkpoint).toString("base64");
  return [{ ...deliveryFields(job), checkpoint, request: decoded.value }];
}

function presenceRoute(
  app: FastifyInstance,
  context: StreamingContext,
  presences: PresenceRegistry,
): void {
  app.route<{ Params: { capability: string } }>({
    method: "GET",
    url: "/v1/capabilities/:capability/presence",
    schema: {
      ...tag,
      operationId: "openPresence",
      summary: "Opens a stream that renews leases, so that you need no heartbeats.",
      description:
        "The first event is `presence` with `{presence}`. Send this id as `Spillway-Presence` with each pull. The event `lease-ended` with `{lease, reason}` means that a job was cancelled or its lease has ended. Stop the work and call `release`, so that you can get a new job. The answer `STALE_LEASE` is normal here. When you close the stream, its leases end.",
      params: capabilityParams,
      response: {
        200: {
          description: "Events, until you close the connection. A comment comes every 15 s.",
          content: { "text/event-stream": { schema: responseObject({}) } },
        },
        ...problemResponses("UNKNOWN_CAPABILITY", "DRAINING"),
      },
    },
    handler: async (request, reply) => {
      const opened = context.node.work.openPresence(request.params.capability, () => {
        stream.end();
      });
      if (!opened.ok) return sendProblem(reply, opened.refusal);
      const { id, close } = opened.value;
      const stream = context.streams.open(reply, () => {
        presences.close(id);
        close();
      });
      presences.open(id, stream);
      stream.push(() => ({ event: "presence", data: { presence: id } }));
      return reply;
    },
  });
}

/** The routes that show Capabilities and open presences. */
export function capabilityRoutes(
  app: FastifyInstance,
  context: StreamingContext,
  presences: PresenceRegistry,
): void {
  listCapabilitiesRoute(app, context);
  getCapabilityRoute(app, context);
  presenceRoute(app, context, presences);
}
