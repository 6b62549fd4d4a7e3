import { fastify } from "fastify";
import type { AppRoutes } from "./app-server.ts";
import type { StreamRegistry } from "./event-stream.ts";

/**
 * Generates the OpenAPI 3.1 document from the schemas of the routes, which takes about 50 ms and 5
 * MB. It registers the routes on a second instance that never listens, so that an idle sidecar need
 * not load the generator.
 */
export async function renderOpenApi(routes: AppRoutes, streams: StreamRegistry): Promise<string> {
  const { fastifySwagger } = await import("@fastify/swagger");
  const app = fastify({ exposeHeadRoutes: false });
  app.setValidatorCompiler(() => () => true);
  app.setSerializerCompiler(() => (data) => JSON.stringify(data));
  await app.register(fastifySwagger, {
    openapi: {
      openapi: "3.1.0",
      info: {
        title: "The HTTP API of the Spillway sidecar",
        version: "1",
        description:
          "Errors are application/problem+json with a code. Durations look like 250ms, 5s or " +
          "1h30m. Times are RFC 3339.",
      },
      servers: [
        { url: "http://localhost", description: "Use the unix socket in SPILLWAY_SOCKET." },
      ],
    },
  });
  await routes(app, streams);
  await app.ready();
  const document = JSON.stringify(app.swagger());
  await app.close();
  return document;
}
