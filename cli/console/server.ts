/**
 * The console's HTTP server. It acts with the rights of the person who started it, on a machine
 * where other users and other web pages can reach every port. These rules keep them out:
 *
 * - **It listens only on 127.0.0.1**, on a random port.
 * - **Each run has a token of 256 bits**, which every `/api/` route demands as `Authorization`. It
 *   is in the fragment of the printed address, and browsers do not send fragments. It is never a
 *   cookie, because browsers send those to every port of a host. It is never on a command line,
 *   which other users can read (`open-browser.ts`). The page's files hold no data and need none.
 * - **`Host` must be exactly `127.0.0.1:PORT`**, against DNS rebinding. `Origin`, if present, must
 *   be the console's own. A change needs POST, JSON and `Origin`. There are no CORS headers.
 * - **The list of routes is closed**, and no path is forwarded. The credentials of the kubeconfig
 *   and the tokens of sidecars stay in this process.
 * - **Payloads, errors and keys are untrusted input.** They leave only as JSON strings, and the
 *   page shows them as text. Should it fail to, the content security policy runs no inline script
 *   and lets no request leave the origin. Nothing is cached, and no other page may frame it.
 * - **Clients cannot exhaust the process**, which under `spillway up` also runs the programs. It
 *   has the guards of every public listener, and all responses share one copy of the page's files.
 * - **`--read-only` is enforced here**, and not by the page.
 */
import { randomBytes, timingSafeEqual } from "node:crypto";
import { readFile } from "node:fs/promises";
import fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from "fastify";
import { guardListener } from "../../runtime/listener/index.ts";
import type { Changes, Failure, Reads } from "./api.ts";
import { failureOf } from "./failure.ts";

/** Gets the query or the body of a request, unchecked, and returns the response. */
export type Route<Response = unknown> = (input: unknown) => Promise<Response>;

export interface Routes {
  readonly reads: { readonly [Name in keyof Reads]: Route<Reads[Name]["response"]> };
  readonly changes: { readonly [Name in keyof Changes]: Route };
}

export interface ConsoleServer {
  /** The address to open, with the token. */
  readonly url: string;
  close(): Promise<void>;
}

const securityHeaders = {
  "content-security-policy": "default-src 'self'; frame-ancestors 'none'",
  "cache-control": "no-store",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
  "cross-origin-resource-policy": "same-origin",
};

const views = [
  "/",
  "/demands/:name",
  "/demands/:name/tenants",
  "/demands/:name/tenant",
  "/jobs",
  "/jobs/:id",
  "/workers",
  "/sessions",
];

const pageFiles = [
  { name: "index.html", type: "text/html; charset=utf-8", paths: views },
  { name: "page.js", type: "text/javascript; charset=utf-8", paths: ["/page.js"] },
  { name: "page.css", type: "text/css; charset=utf-8", paths: ["/page.css"] },
  { name: "icon.svg", type: "image/svg+xml", paths: ["/icon.svg"] },
];

/** For connections that have not shown the token. A browser opens six, and does not pipeline. */
const connectionLimits = { max: 128, isPublic: true, maxInFlight: 2 };

const statusCodes = {
  invalid: 400,
  unauthorized: 401,
  forbidden: 403,
  "not-found": 404,
  unreachable: 503,
} as const;

export async function startServer(routes: Routes, isReadOnly: boolean): Promise<ConsoleServer> {
  const token = randomBytes(32).toString("base64url");
  const app = fastify({
    // A job id has up to 256 characters.
    routerOptions: { maxParamLength: 256 },
    forceCloseConnections: true,
    // No hook runs for a path that the router cannot read.
    frameworkErrors: (_error, _request, reply) => {
      void refuse(reply.headers(securityHeaders), noSuchPath);
    },
  });
  const connections = guardListener(app.server, connectionLimits);
  app.addHook("onRequest", async (request, reply) => {
    void reply.headers(securityHeaders);
    return refuse(reply, foreignRequest(request));
  });
  app.setNotFoundHandler(async (_request, reply) => refuse(reply, noSuchPath));
  app.setErrorHandler(async (error, _request, reply) => refuse(reply, failureOf(error)));
  for (const { name, type, paths } of pageFiles) {
    const content = await readFile(new URL(import.meta.resolve(`#console/${name}`)));
    for (const path of paths) {
      app.get(path, async (_request, reply) => reply.type(type).send(content));
    }
  }
  await app.register(async (api) => {
    api.addHook("onRequest", async (request, reply) => {
      const failure = wrongToken(request, token);
      if (failure === undefined) connections.exempt(request.socket);
      return refuse(reply, failure);
    });
    addRoutes(api, routes, isReadOnly);
  });
  const origin = await app.listen({ host: "127.0.0.1", port: 0 });
  return { url: `${origin}/#token=${token}`, close: () => app.close() };
}

function addRoutes(api: FastifyInstance, { reads, changes }: Routes, isReadOnly: boolean): void {
  for (const [name, read] of Object.entries<Route>(reads)) {
    api.get(`/api/${name}`, ({ query }) => read(query));
  }
  const onRequest = async (request: FastifyRequest, reply: FastifyReply) =>
    refuse(reply, isReadOnly ? readOnly : unsafeChange(request));
  for (const [name, change] of Object.entries(changes)) {
    api.post(`/api/${name}`, { onRequest }, ({ body }) => change(body));
  }
}

/** Sends the failure, if there is one. */
function refuse(reply: FastifyReply, failure: Failure | undefined): FastifyReply | undefined {
  return failure && reply.code(statusCodes[failure.kind]).type("application/json").send(failure);
}

const noSuchPath: Failure = { kind: "not-found", message: "The console has no such page." };

const readOnly: Failure = {
  kind: "forbidden",
  message: "This console changes nothing. To make changes, start it without --read-only.",
};

function foreignRequest({ headers, socket }: FastifyRequest): Failure | undefined {
  const host = `127.0.0.1:${socket.localPort}`;
  const { origin = `http://${host}` } = headers;
  if (headers.host === host && origin === `http://${host}`) return undefined;
  const message = `The console responds only to its own page. Open it at http://${host}.`;
  return { kind: "forbidden", message };
}

function wrongToken({ headers }: FastifyRequest, token: string): Failure | undefined {
  const given = Buffer.from(headers.authorization ?? "");
  const expected = Buffer.from(`Bearer ${token}`);
  if (given.length === expected.length && timingSafeEqual(given, expected)) return undefined;
  const message = "The token is missing or wrong. Open the address that the command has printed.";
  return { kind: "unauthorized", message };
}

function unsafeChange({ headers, url }: FastifyRequest): Failure | undefined {
  if (url.includes("?")) {
    return { kind: "invalid", message: "A change takes no query. Put its fields into the body." };
  }
  const isJson = /^application\/json\s*(;|$)/i.test(headers["content-type"] ?? "");
  if (headers.origin !== undefined && isJson) return undefined;
  return { kind: "forbidden", message: "A change needs the header Origin and a JSON body." };
}
