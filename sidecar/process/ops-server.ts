import type { FastifyInstance, FastifyRequest } from "fastify";
import { acceptJson, acceptPayloads } from "../http/bodies/body-parsers.ts";
import { listCapabilitiesRoute } from "../work/api/http/capability-routes.ts";
import { adminRoutes } from "../work/api/http/admin-routes.ts";
import { tenantRoutes } from "../work/api/http/tenant-routes.ts";
import { listDemandsRoute } from "../work/api/http/demand-routes.ts";
import {
  closeServer,
  createServer,
  listenOn,
  type ServerComponents,
} from "../http/server/http-server.ts";
import { addRoute, explainRoute, redriveRoute } from "../work/api/http/job-routes.ts";
import { activityRoute, inspectJobRoutes } from "../work/api/http/inspection-routes.ts";
import { refuseUnconfigured, sendProblem } from "../http/problems/problem.ts";
import type { BudgetContext } from "../http/server/program-budget.ts";
import { apiLimits } from "../http/limits.ts";
import { paginate, type PageQuery } from "../http/bodies/page.ts";
import type { NodeService } from "../node/ports.ts";
import { closedObject, pageQuerySchema } from "../http/bodies/schemas.ts";
import { explainSessionRoute } from "../sessions/api/http/explain-session-route.ts";
import { listSessionsRoute } from "../sessions/api/http/list-route.ts";
import { listIndexesRoute, searchRoute } from "../sessions/api/http/search-route.ts";
import { tierRoutes } from "../sessions/api/http/tier-routes.ts";
import { type OpsTokens, requireOpsToken } from "./ops-tokens.ts";
import { ringRoutes } from "./ring-routes.ts";
import { listenOnSocket } from "../http/server/unix-socket.ts";
import { redactedExplanation } from "../work/service/explanation-view.ts";
import type { DemandReport } from "../reports/demand-report.ts";
import { realWallClock } from "../../runtime/index.ts";
import { opsHeader } from "../../runtime/web-pages.ts";
import { refuseWebPages } from "../http/server/web-pages.ts";

export interface OpsComponents extends ServerComponents, BudgetContext {
  readonly node: NodeService;
  readonly opsTokens: OpsTokens;
  /** The version of the sidecar program. */
  readonly version: string;
  /** Sentences about the SQS listener's port and its recent refusals. @default none */
  readonly sqsProblems?: () => readonly string[];
}

const sharingHeaders = ["Idempotency-Key", "Spillway-Unique-Key", "Spillway-Ordering-Key"];

/**
 * The operations listener, for administrators and the command `spillway`. It lists peers, demands,
 * capabilities and tiers, drains the node, adds one job and waits for it, explains why a job
 * waits, administers Demands, and shows when sessions were used and when they expire.
 *
 * In a pod it listens on loopback, so anybody who may forward the pod's ports can call it. Under
 * `spillway up` it is a unix socket. Showing or changing jobs, the ids of others, workers'
 * errors and search results therefore need a token from the application's listener
 * (`ops-tokens.ts`). Even with it, nobody can pull or settle jobs here, or read sessions.
 */
export class OpsServer {
  /** For tests that inject calls. */
  readonly app: FastifyInstance;
  readonly #components: OpsComponents;
  #isOnPort = false;

  constructor(components: OpsComponents) {
    this.#components = components;
    this.app = createServer(components, { max: apiLimits.connections });
    this.app.server.requestTimeout = apiLimits.waitMs;
    refuseWebPages(this.app);
    this.#refuseForgedPosts();
    this.#peers();
    this.#restarts();
    this.app.get("/v1/version", async () => ({ version: components.version }));
    this.app.get("/v1/readiness", async () => components.node.readiness());
    this.app.get("/v1/reliefs", async () => ({ reliefs: components.node.reliefs?.() ?? [] }));
    this.app.get("/v1/sqs", async () => ({ problems: components.sqsProblems?.() ?? [] }));
    this.#drain();
    // Loaded when the listener opens.
    void this.app.register(async (open) => {
      refuseUnconfigured(open, components.node);
      explainRoute(open, components, (view, call) =>
        this.#hasToken(call) ? view : redactedExplanation(view),
      );
      listDemandsRoute(open, components, "pod", (report, call) =>
        this.#isOnPort && !this.#hasToken(call) ? withoutNames(report) : report,
      );
      activityRoute(open, components, (call) => this.#hasToken(call));
      listCapabilitiesRoute(open, components);
      listSessionsRoute(open, components, false);
      acceptJson(open, components);
      tierRoutes(open, components);
      listIndexesRoute(open, components);
      explainSessionRoute(open, components);
      ringRoutes(open, components.node);
    });
    void this.app.register(async (guarded) => {
      requireOpsToken(guarded, components.opsTokens);
      refuseUnconfigured(guarded, components.node);
      acceptJson(guarded, components);
      inspectJobRoutes(guarded, components);
      adminRoutes(guarded, components);
      tenantRoutes(guarded, components);
      redriveRoute(guarded, components);
      searchRoute(guarded, components, false);
    });
    void this.app.register(async (payloads) => {
      refuseUnconfigured(payloads, components.node);
      acceptPayloads(payloads, components);
      refuseSharingKeys(payloads);
      // The error texts of attempts and the names of batches need a token.
      addRoute(payloads, components, (job) => ({
        ...job,
        lastAttempts: undefined,
        batches: undefined,
      }));
    });
  }

  /** @returns the bound address. @throws {ApiError} `LISTEN_FAILED`. */
  listen(address: { readonly host: string; readonly port: number }): Promise<{
    readonly host: string;
    readonly port: number;
  }> {
    this.#isOnPort = true;
    return listenOn(this.app, address);
  }

  /**
   * Listens on a unix socket that only its owner can use.
   * @throws {ApiError} `LISTEN_FAILED`, naming the path and the cause.
   */
  listenOnSocket(socketPath: string): Promise<void> {
    return listenOnSocket(this.app, socketPath, 0o600, this.#components.timers);
  }

  close(): Promise<void> {
    return closeServer(this.app, this.#components.timers, 0);
  }

  #hasToken({ headers }: FastifyRequest): boolean {
    return this.#components.opsTokens.accepts(headers.authorization);
  }

  /** A program that posts to the address of a visitor's webhook would otherwise drain its pod. */
  #refuseForgedPosts(): void {
    this.app.addHook("onRequest", async ({ method, headers }, reply) => {
      if (!this.#isOnPort || method === "GET" || opsHeader in headers) return undefined;
      const detail = "This listener changes something only with the header Spillway-Ops: 1.";
      return sendProblem(reply, { code: "FORBIDDEN", detail });
    });
  }

  /** Only for `spillway up`. In a pod, the end of a restart would undo the operator's quiesce. */
  #restarts(): void {
    for (const phase of ["begin", "end"]) {
      this.app.post(`/v1/restart/${phase}`, async (_request, reply) => {
        if (this.#isOnPort) {
          const detail = "Only spillway up announces a restart, on its unix socket.";
          return sendProblem(reply, { code: "FORBIDDEN", detail });
        }
        this.#components.node.work.setRestarting(phase === "begin");
        return reply.code(204).send();
      });
    }
  }

  #drain(): void {
    const { node } = this.#components;
    this.app.post<{ Querystring: { sinceEpochMs?: number } }>(
      "/v1/drain",
      { schema: { querystring: closedObject({ sinceEpochMs: { type: "integer", minimum: 0 } }) } },
      async ({ headers, query }, reply) => {
        if (headers.prefer !== "respond-async") {
          await node.drain();
          return { drained: true };
        }
        // RFC 7240 §4.1. The preStop hook only starts the drain, and must not wait for it.
        const nowEpochMs = realWallClock.nowEpochMs();
        const { sinceEpochMs = nowEpochMs } = query;
        void node.drain({ terminatingForMs: Math.max(0, nowEpochMs - sinceEpochMs) });
        return reply.code(202).send({ drained: false });
      },
    );
  }

  #peers(): void {
    this.app.get<{ Querystring: PageQuery }>(
      "/v1/peers",
      { schema: { querystring: pageQuerySchema } },
      async (request) => {
        const peers = this.#components.node.peers();
        const { entries, next } = paginate(peers, ({ id }) => id, request.query);
        return { peers: entries, next };
      },
    );
  }
}

/** A report without the ids of jobs and batches, and the names of tenants. */
function withoutNames({ lastDead, progress, ...report }: DemandReport): DemandReport {
  return {
    ...report,
    lastDead: lastDead && { ...lastDead, jobId: "" },
    progress: progress && { ...progress, jobId: "" },
    stalledBatches: report.stalledBatches?.map((it) => ({ ...it, id: "" })),
    busiestTenants: report.busiestTenants?.map((it) => ({ ...it, name: undefined })),
    awaitedTenants: report.awaitedTenants?.map(({ demand }) => ({ demand })),
    ambiguousSchedules: report.ambiguousSchedules?.map(({ cron, timeZone }) => ({
      cron,
      timeZone,
    })),
  };
}

/**
 * A client that guessed such a key would get another client's id, replace its request, or hold
 * up its jobs.
 */
function refuseSharingKeys(app: FastifyInstance): void {
  app.addHook("onRequest", async ({ headers }, reply) => {
    const name = sharingHeaders.find((it) => it.toLowerCase() in headers);
    if (name === undefined) return undefined;
    const detail = `This listener does not support the header ${name}. Leave it out.`;
    return sendProblem(reply, { code: "INVALID_ARGUMENT", detail, fieldPath: `headers.${name}` });
  });
}
