/** The routes that show this pod's tiers and revoke their sessions. */
import type { FastifyInstance } from "fastify";
import { formatDuration } from "../../../../runtime/index.ts";
import {
  responseObject,
  jsonResponse,
  problemResponses,
} from "../../../http/bodies/response-schemas.ts";
import type { SessionContext } from "../../service/session-service.ts";
import type { TierView } from "../../service/session-values.ts";
import { paginate, type PageQuery } from "../../../http/bodies/page.ts";
import { sendProblem } from "../../../http/problems/problem.ts";
import { closedObject, nameSchema, pageQuerySchema } from "../../../http/bodies/schemas.ts";
import { handlePattern } from "../../keys/session-handles.ts";
import { validateRevocation } from "../../service/session-checks.ts";
import { scopeSchema } from "./session-schemas.ts";

const tag = { tags: ["Sessions"] } as const;
const count = { type: "integer", minimum: 0 } as const;
const text = { type: "string" } as const;

const tierSchema = {
  type: "object",
  required: [
    "name",
    "entries",
    "capacity",
    "entrySizeBytes",
    "ttl",
    "maxAge",
    "hits",
    "misses",
    "evictions",
    "recentEvictions",
  ],
  properties: {
    name: text,
    table: { ...text, description: "File of the table. The TypeScript SDK opens it directly." },
    sharedTable: {
      ...text,
      description:
        "Used instead of `table` if pods share their sessions. It has copies, for reading only.",
    },
    tagPaths: {
      type: "array",
      items: text,
      description: "The paths of `redis.tags`, from which each session gets further tags.",
    },
    tableLayout: {
      ...count,
      description: "Version of the table's format. An SDK of another version does not open it.",
    },
    entries: { ...count, description: "Number of sessions." },
    capacity: { ...count, description: "Number of sessions for which there is room." },
    entrySizeBytes: {
      ...count,
      description:
        "Bytes for one session in the table: its id, its value, 8 for each tag, and 32 more.",
    },
    ttl: { ...text, description: "How long a session lasts without use." },
    maxAge: { ...text, description: "How long a session lasts, even if it is in use." },
    maxAgeYields: {
      type: "boolean",
      description: "Whether `maxAge` is only the default, which a longer TTL of a session exceeds.",
    },
    hits: responseObject({ front: count }),
    misses: count,
    oversizedReads: {
      ...count,
      description:
        "Reads of shared sessions that are too large for the table, since the sidecar has started. Each has gone to a relief pod.",
    },
    evictions: {
      ...count,
      description: "Sessions that were removed early because the table was full.",
    },
    recentEvictions: { ...count, description: "The same, in the last 5 minutes." },
    recentRefusals: {
      type: "array",
      items: responseObject({ command: text, reason: text, count, detail: text }),
      description:
        "The commands that the Redis listener has refused or dropped in the last 5 minutes. `count` is since the sidecar has started.",
    },
    notServing: { ...text, description: "Why the table cannot be used. Absent if it can." },
  },
} as const;

function tierJson({ ttlMs, maxAgeMs, ...view }: TierView): object {
  return { ...view, ttl: formatDuration(ttlMs), maxAge: formatDuration(maxAgeMs) };
}

const params = closedObject({ tier: nameSchema }, ["tier"]);

export function listTiersRoute(app: FastifyInstance, context: SessionContext): void {
  app.route<{ Querystring: PageQuery }>({
    method: "GET",
    url: "/v1/tiers",
    schema: {
      ...tag,
      operationId: "listTiers",
      summary: "Lists the SessionTiers that select your program, by name.",
      querystring: pageQuerySchema,
      response: {
        200: jsonResponse("One page of the list.", {
          type: "object",
          required: ["tiers"],
          properties: { tiers: { type: "array", items: tierSchema }, next: text },
        }),
        ...problemResponses(),
      },
    },
    handler: async (request, reply) => {
      const tiers = context.node.sessions.tiers();
      const { entries, next } = paginate(tiers, ({ name }) => name, request.query);
      return reply.send({ tiers: entries.map(tierJson), next });
    },
  });
}

function getTierRoute(app: FastifyInstance, context: SessionContext): void {
  app.route<{ Params: { tier: string } }>({
    method: "GET",
    url: "/v1/tiers/:tier",
    schema: {
      ...tag,
      operationId: "getTier",
      summary: "Shows a SessionTier: how full its table is, and its hits and misses.",
      params,
      response: {
        200: jsonResponse("The SessionTier.", tierSchema),
        ...problemResponses("UNKNOWN_TIER"),
      },
    },
    handler: async (request, reply) => {
      const found = context.node.sessions.tier(request.params.tier);
      return found.ok ? reply.send(tierJson(found.value)) : sendProblem(reply, found.refusal);
    },
  });
}

interface RevokeRoute {
  Params: { tier: string };
  Body: { readonly id?: string; readonly handle?: string; readonly tag?: string };
}

function revokeRoute(app: FastifyInstance, context: SessionContext): void {
  app.route<RevokeRoute>({
    method: "POST",
    url: "/v1/tiers/:tier/revocations",
    schema: {
      ...tag,
      operationId: "revokeSessions",
      summary: "Revokes one session by its id or handle, or all sessions with a tag.",
      description:
        "Send exactly one of the three fields. A revoked id cannot be written again until its " +
        "session would have ended. The ids of sessions that were revoked by a tag can be written " +
        "again, but if pods share their sessions, this is refused with `ID_REVOKED`.",
      params,
      body: closedObject({
        id: { ...text, description: "Id of the session." },
        handle: {
          ...text,
          pattern: handlePattern,
          description: "Handle of the session, from `listSessions`.",
        },
        tag: {
          ...text,
          description: "One tag, for example that of a user. Do not write spaces around it.",
        },
      }),
      response: {
        200: jsonResponse("Revoked.", {
          type: "object",
          required: ["revokedAt", "scope"],
          properties: {
            revokedAt: { ...text, format: "date-time" },
            scope: scopeSchema,
            count: {
              ...count,
              description: "How many sessions had the tag. Only if pods share their sessions.",
            },
          },
        }),
        ...problemResponses(
          "UNKNOWN_TIER",
          "TABLE_BUSY",
          "TABLE_UNUSABLE",
          "REVOCATIONS_FULL",
          "REVOCATION_UNCERTAIN",
          "SESSIONS_AWAY",
          "UNSUPPORTED_MEDIA_TYPE",
        ),
      },
    },
    handler: async (request, reply) => {
      const which = validateRevocation(request.body);
      if (!which.ok) return sendProblem(reply, which.refusal);
      const found = context.node.sessions.sessions(request.params.tier);
      if (!found.ok) return sendProblem(reply, found.refusal);
      const revoked = await found.value.revoke(which.value);
      if (!revoked.ok) return sendProblem(reply, revoked.refusal);
      const { scope } = found.value;
      const { revokedAtMs, ...rest } = revoked.value;
      return reply.send({ revokedAt: new Date(revokedAtMs).toISOString(), scope, ...rest });
    },
  });
}

export function tierRoutes(app: FastifyInstance, context: SessionContext): void {
  listTiersRoute(app, context);
  getTierRoute(app, context);
  revokeRoute(app, context);
}
