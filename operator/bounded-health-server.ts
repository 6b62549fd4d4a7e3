import { CachedMetrics } from "../runtime/cached-metrics.ts";
import { guardListener } from "../runtime/listener/index.ts";
import { HealthServer, type HealthServerOptions } from "./kubernetes/index.ts";

/** The kubelet and Prometheus need only a few. */
const maxConnections = 256;

/** A health server that answers the kubelet whatever others do with their connections. */
export function boundedHealthServer(options: HealthServerOptions): HealthServer {
  const health = new HealthServer({ ...options, metrics: [new CachedMetrics(options.metrics)] });
  const connections = guardListener(health.server, {
    max: maxConnections,
    isPublic: true,
    maxInFlight: 1,
  });
  health.server.on("request", ({ socket }) => {
    connections.markUsed(socket);
  });
  return health;
}
