/**
 * The same web application with sessions in express and in fastify. It uses the real frameworks and
 * HTTP on loopback. A fake browser stores the session cookie.
 */
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { promisify } from "node:util";
import cookie from "@fastify/cookie";
import fastifySession from "@fastify/session";
import express, { type Request } from "express";
import expressSession from "express-session";
import { fastify, type FastifyRequest } from "fastify";
import { onTestFinished } from "vitest";
import type { SessionCacheManager } from "../../clients/typescript/index.ts";
import { SpillwayStore as ExpressStore } from "../../clients/typescript/session-stores/express-session.ts";
import { SpillwayStore as FastifyStore } from "../../clients/typescript/session-stores/fastify-session.ts";

/** What a test's session has besides its cookie. */
interface SessionFields {
  user?: string;
  note?: string;
  color?: string;
}

declare module "express-session" {
  // oxlint-disable-next-line typescript/no-empty-object-type
  interface SessionData extends SessionFields {}
}
declare module "fastify" {
  // oxlint-disable-next-line typescript/no-empty-object-type
  interface Session extends SessionFields {}
}

/** A request's session, with an interface that is common to both frameworks. */
export interface TestSession {
  readonly id: string;
  /** The query string of the request. */
  readonly query: string;
  /** The session as it is now: another object after `renew` and `reload`. */
  readonly data: SessionFields & {
    readonly cookie: { maxAge?: number | undefined; expires?: Date | null | undefined };
  };
  /** Makes a new one, as at a sign-in. Fastify keeps the id, and counts generations. */
  renew(): Promise<void>;
  /** Renews it, and carries the user over in the usual way of the framework. */
  renewWithUser(): Promise<void>;
  startFresh(): Promise<void>;
  save(): Promise<void>;
  reload(): Promise<void>;
  destroy(): Promise<void>;
}

/** The handler of each path. Its return value is sent as the JSON response. */
export type Routes = Readonly<Record<string, (session: TestSession) => unknown>>;

/** The session options of an application. */
export interface TestAppOptions {
  readonly sessions: SessionCacheManager;
  readonly compareAndSet?: boolean;
  /** @default the user */
  readonly tagsOf?: (session: SessionFields) => readonly string[];
  /** Of the cookie, ms; undefined: as long as the browser runs. */
  readonly maxAge?: number | undefined;
}

/** Starts an application that ends with the test. @returns its URL. */
export type StartApp = (options: TestAppOptions, routes: Routes) => Promise<string>;

const secret = "a secret of tests, which has 32 letters";
const tagsOf = ({ user }: SessionFields): string[] => (user === undefined ? [] : [user]);

/** With express and express-session. */
export const startExpress: StartApp = async ({ maxAge, ...options }, routes) => {
  const app = express();
  const store = new ExpressStore({ tagsOf, ...options });
  const rules = { resave: false, saveUninitialized: false, cookie: { maxAge } };
  app.use(expressSession({ store, secret, ...rules }));
  for (const [path, route] of Object.entries(routes)) {
    app.get(path, async (request, response) => {
      response.json((await route(ofExpress(request, store))) ?? null);
    });
  }
  const server = app.listen(0, "127.0.0.1");
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
};

function ofExpress(request: Request, store: ExpressStore): TestSession {
  const call = (name: "regenerate" | "save" | "reload" | "destroy"): Promise<void> =>
    promisify((done: (error: unknown) => void) => request.session[name](done))();
  return {
    get id() {
      return request.session.id;
    },
    get data() {
      return request.session;
    },
    query: request.url.split("?")[1] ?? "",
    renew: () => call("regenerate"),
    renewWithUser: async () => {
      const { cookie: _cookie, ...data } = request.session;
      await call("regenerate");
      Object.assign(request.session, data);
    },
    startFresh: () => store.startFreshSession(request),
    save: () => call("save"),
    reload: () => call("reload"),
    destroy: () => call("destroy"),
  };
}

/** Uses fastify and @fastify/session, which saves the session with every response. */
export const startFastify: StartApp = async ({ maxAge, ...options }, routes) => {
  const app = fastify();
  onTestFinished(() => app.close());
  const store = new FastifyStore({ tagsOf, ...options });
  await app.register(cookie);
  await app.register(fastifySession, {
    store,
    secret,
    saveUninitialized: false,
    cookie: { secure: false, ...(maxAge === undefined ? {} : { maxAge }) },
  });
  for (const [path, route] of Object.entries(routes)) {
    app.get(path, async (request, reply) => {
      const body = (await route(ofFastify(request, store))) ?? null;
      return reply.type("application/json").send(JSON.stringify(body));
    });
  }
  return app.listen({ port: 0, host: "127.0.0.1" });
};

function ofFastify(request: FastifyRequest, store: FastifyStore): TestSession {
  return {
    get id() {
      return request.session.sessionStoreId;
    },
    get data() {
      return request.session;
    },
    query: request.url.split("?")[1] ?? "",
    renew: () => request.session.regenerate(),
    renewWithUser: () => request.session.regenerate(["user"]),
    startFresh: () => store.startFreshSession(request),
    save: () => request.session.save(),
    reload: () => request.session.reload(),
    destroy: () => request.session.destroy(),
  };
}

/** Stores the session cookie, and sends it to every replica of the application. */
export class Browser {
  #cookie = "";

  /** @returns another browser, with the cookie that this one has now. */
  copy(): Browser {
    const other = new Browser();
    other.#cookie = this.#cookie;
    return other;
  }

  /** @returns the parsed JSON body. @throws as `text`. */
  async get(url: string): Promise<unknown> {
    return JSON.parse(await this.text(url));
  }

  /** @returns the body. @throws {Error} with the body, if the status is not 200. */
  async text(url: string): Promise<string> {
    const response = await fetch(url, { headers: { cookie: this.#cookie } });
    const [set] = response.headers.getSetCookie();
    if (set !== undefined) this.#cookie = set.split(";", 1)[0] ?? "";
    const text = await response.text();
    if (response.status !== 200) throw new Error(`${response.status}: ${text}`);
    return text;
  }
}
