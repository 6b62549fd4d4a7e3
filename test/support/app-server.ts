import { apiMetrics } from "../../sidecar/http/metrics.ts";
import {
  AppServer,
  type AppServerOptions,
  type AppServerComponents,
} from "../../sidecar/http/app-server.ts";
import { createProgramBudget } from "../../sidecar/http/program-budget.ts";
import { appRoutes } from "../../sidecar/process/app-routes.ts";
import { appStreams } from "../../sidecar/process/app-streams.ts";
import { OpsTokens } from "../../sidecar/process/ops-tokens.ts";
import type { NodeService } from "../../sidecar/node/ports.ts";
import { createMetrics, realClock, realTimers, silentLogger } from "../../runtime/index.ts";

/** What a test replaces of the server's surroundings. */
export type ServerSurroundings = Partial<
  Omit<AppServerComponents, "node" | "routes" | "streamRoutes"> & { opsTokens: OpsTokens }
>;

/** The application interface in front of a node; nothing listens yet. */
export function appServerOf(
  node: NodeService,
  over: ServerSurroundings = {},
  options: AppServerOptions = {},
): Promise<AppServer> {
  const components = {
    node,
    logger: silentLogger,
    metrics: createMetrics().register(apiMetrics),
    clock: realClock,
    timers: realTimers,
    budget: createProgramBudget(),
    opsTokens: new OpsTokens(realClock),
    ...over,
  };
  return AppServer.create(
    { ...components, routes: appRoutes(components), streamRoutes: appStreams(components) },
    options,
  );
}
