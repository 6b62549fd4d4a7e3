/** All HTTP routes of the application API. */
import type { AppRoutes } from "../http/server/app-server.ts";
import { bulkAddRoute } from "../work/api/http/bulk-add-route.ts";
import { acceptBytes, acceptJson, acceptPayloads } from "../http/bodies/body-parsers.ts";
import { parseBulkAddBody, parseSettleBody } from "../http/bodies/json-body.ts";
import { capabilityRoutes, pullRoute } from "../work/api/http/capability-routes.ts";
import { contractRoutes } from "../work/api/http/contract-routes.ts";
import { adminRoutes } from "../work/api/http/admin-routes.ts";
import { tenantRoutes } from "../work/api/http/tenant-routes.ts";
import { demandRoutes } from "../work/api/http/demand-routes.ts";
import { addRoute, jobRoutes } from "../work/api/http/job-routes.ts";
import {
  checkpointRoutes,
  completeRoute,
  leaseRoutes,
  settleRoute,
} from "../work/api/http/lease-routes.ts";
import { PresenceRegistry } from "../work/api/http/presence-registry.ts";
import { Settler } from "../work/api/http/settlements.ts";
import { eventsRoute } from "../sessions/api/http/events-route.ts";
import { listSessionsRoute } from "../sessions/api/http/list-route.ts";
import { searchRoute } from "../sessions/api/http/search-route.ts";
import { sessionRoutes, writeSessionRoute } from "../sessions/api/http/session-routes.ts";
import type { SessionContext } from "../sessions/service/session-service.ts";
import { tierRoutes } from "../sessions/api/http/tier-routes.ts";
import type { WorkContext } from "../work/api/http/work-context.ts";
import { opsTokenRoute, type OpsTokens } from "./ops-tokens.ts";

/** Registers the routes in one Fastify scope for each way of parsing a body. */
export function appRoutes(
  components: WorkContext & SessionContext & { readonly opsTokens: OpsTokens },
): AppRoutes {
  return async (app, streams) => {
    const context = { ...components, streams };
    const presences = new PresenceRegistry(context.node);
    const settler = new Settler(context.node, presences);
    await app.register(async (payloads) => {
      acceptPayloads(payloads, context);
      addRoute(payloads, context);
      completeRoute(payloads, settler);
    });
    await app.register(async (bulk) => {
      acceptJson(bulk, context, parseBulkAddBody);
      bulkAddRoute(bulk, context);
    });
    await app.register(async (settlements) => {
      acceptJson(settlements, context, parseSettleBody);
      pullRoute(settlements, context, presences, settler);
      settleRoute(settlements, settler);
    });
    await app.register(async (bytes) => {
      acceptBytes(bytes, context);
      writeSessionRoute(bytes, context);
      checkpointRoutes(bytes, context);
    });
    await app.register(async (sessions) => {
      // These have no body, but clients still send a content type. That must not fail a sign-out.
      acceptBytes(sessions, context);
      sessionRoutes(sessions, context);
    });
    await app.register(async (others) => {
      acceptJson(others, context);
      jobRoutes(others, context);
      demandRoutes(others, context);
      adminRoutes(others, context);
      tenantRoutes(others, context);
      capabilityRoutes(others, context, presences);
      contractRoutes(others, context);
      leaseRoutes(others, settler);
      tierRoutes(others, context);
      eventsRoute(others, context);
      listSessionsRoute(others, context, true);
      searchRoute(others, context, true);
      opsTokenRoute(others, context.opsTokens);
    });
  };
}
