/**
 * The SQS listener lets an application keep its job framework, whose driver for Amazon SQS calls
 * the sidecar instead. It is experimental, and serves what those drivers need, not all of SQS.
 *
 * **It is frozen:** it gets repairs, and no new features.
 *
 * It only calls `WorkService`, so the queue knows nothing of it:
 * - A *queue* is the name of an `sqs` contract (queues.ts).
 * - A *message* is a job whose request is an envelope around the body (messages.ts).
 * - A *receipt handle* is the job's lease, and so survives a failover of the queue.
 * - A *visibility timeout* is a timer in this sidecar (receiver.ts).
 * - A send that continues accepted work may use the *reserve* of a full queue (reserve.ts).
 *
 * **Access.** The port is on loopback, and outside a pod only for the sidecar's own user.
 * Signatures are neither checked nor logged, because the application may have real credentials.
 * But a request must be a POST with such a signature and without an `Origin`. No web page can send
 * that, and neither can a program that was tricked into fetching an address.
 */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import type { Socket } from "node:net";
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { LogThrottle } from "../../../../runtime/observe/log-throttle.ts";
import { sameUserOnly } from "../../../../runtime/own-client.ts";
import type { MemoryAlarm } from "../../../../runtime/process/memory-alarm.ts";
import { mayBeWebPage } from "../../../../runtime/web-pages.ts";
import { acceptBytes } from "../../../http/bodies/body-parsers.ts";
import { apiLimits } from "../../../http/limits.ts";
import { errorToRefusal } from "../../../http/problems/error-refusal.ts";
import {
  onClientGone,
  UnreadResponses,
  untilClientGone,
} from "../../../http/server/client-gone.ts";
import { createServer, type ServerComponents } from "../../../http/server/http-server.ts";
import { type BudgetContext, sendWithinBudget } from "../../../http/server/program-budget.ts";
import type { WorkService } from "../../service/work-service.ts";
import { actionOf } from "./actions.ts";
import { Fields } from "./fields.ts";
import { jsonProtocol, type Protocol } from "./json-protocol.ts";
import { queryProtocol } from "./query-protocol.ts";
import { Queues } from "./queues.ts";
import { errorOfRefusal, SqsError } from "./sqs-error.ts";

export interface SqsComponents extends ServerComponents, BudgetContext {
  readonly work: WorkService;
  readonly memory?: MemoryAlarm | undefined;
  /** Whether the connections of other users are closed. @default false */
  readonly isSameUserOnly?: boolean;
}

/** `status` shows a refusal for this long. */
const refusalShownMs = 5 * 60_000;
const maxRefusalsShown = 10;

/**
 * A message passes through several strings, which may have two bytes for each character. That takes
 * `factor` times its size in one step. The memory alarm's samples cover those below `minBytes`.
 */
const conversion = { factor: 12, minBytes: 1_048_576 } as const;

/** Responses in flight have this long when the listener closes. */
const closeGraceMs = 750;

export class SqsListener {
  readonly queues: Queues;
  readonly #port: number;
  readonly #components: SqsComponents;
  readonly #app: FastifyInstance;
  readonly #unread = new UnreadResponses();
  /** When an unknown queue or action was last refused, by the error's message. */
  readonly #refusedAtMs = new Map<string, number>();
  readonly #actions = new WeakMap<FastifyRequest, string>();

  constructor(port: number, components: SqsComponents) {
    this.#port = port;
    this.#components = components;
    this.queues = new Queues(components.work, components.timers, port);
    this.#app = createServer(components, { max: apiLimits.connections });
    // A body may have to wait for the budget. `readRequestBody` limits the client's own time.
    this.#app.server.requestTimeout = apiLimits.waitMs;
    void this.#app.register(async (scope) => {
      scope.addHook("onRequest", (request) => this.#admit(request));
      scope.addHook("onResponse", (request, { statusCode }, done) => {
        const route = `sqs:${this.#actions.get(request) ?? "unknown"}`;
        components.metrics.requests.inc({ route, method: request.method, status: `${statusCode}` });
        done();
      });
      acceptBytes(scope, components);
      scope.setErrorHandler((error, _request, reply) => this.#refuse(error, reply));
      const options = { bodyLimit: apiLimits.jsonBodyBytes };
      scope.all("*", options, (request, reply) => this.#serve(request, reply));
    });
  }

  /** The unknown queues and actions of the last minutes, as sentences. Frameworks may hide them. */
  get recentRefusals(): string[] {
    const { nowMs } = this.#components.work.clocks();
    for (const [message, atMs] of this.#refusedAtMs) {
      if (nowMs >= atMs + refusalShownMs) this.#refusedAtMs.delete(message);
    }
    return [...this.#refusedAtMs.keys()];
  }

  /**
   * @param descriptor the port's listening socket, if the parent process holds it.
   * @throws {Error} if the port is in use.
   */
  async listen(descriptor?: number): Promise<void> {
    await this.#app.ready();
    if (this.#components.isSameUserOnly) this.#refuseOtherUsers();
    const { server } = this.#app;
    const address = { host: "127.0.0.1", port: this.#port };
    await once(server.listen(descriptor === undefined ? address : { fd: descriptor }), "listening");
    server.on("error", (err) => this.#components.logger.warn({ err }, "the SQS port has failed"));
  }

  /** Returns the hidden messages, and responds to the receives that wait. */
  async close(): Promise<void> {
    for (const receiver of this.queues.receivers) receiver.close();
    const { server } = this.#app;
    const cancel = this.#components.timers.after(closeGraceMs, () => server.closeAllConnections());
    await new Promise((resolve) => server.close(resolve));
    cancel();
  }

  /** The server's own listeners, which count and read a connection, run only after the guard. */
  #refuseOtherUsers(): void {
    const { work, logger } = this.#components;
    const { server } = this.#app;
    const listeners = server.listeners("connection");
    const accept = (socket: Socket): void => {
      for (const listener of listeners) listener.call(server, socket);
      socket.resume();
    };
    const throttle = new LogThrottle({ nowMs: () => work.clocks().nowMs });
    const refusal = "an SQS connection was refused: run the program as the user of its sidecar";
    const onRefused = (): void => {
      if (throttle.shouldLog(refusal)) logger.warn({}, refusal);
    };
    // `http.createServer` does not pass this option of `net.createServer` on.
    Object.assign(server, { pauseOnConnect: true });
    server.removeAllListeners("connection").on("connection", sameUserOnly(accept, onRefused));
  }

  async #admit({ method, headers }: FastifyRequest): Promise<void> {
    if (method !== "POST" || !headers.authorization?.startsWith("AWS4-") || mayBeWebPage(headers)) {
      const message =
        "Only a signed POST to 127.0.0.1 or localhost is served, and none with an Origin. " +
        "Give the AWS SDK credentials. Any will do.";
      throw new SqsError("AccessDenied", message);
    }
  }

  async #serve(request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const { host = "", "x-amz-target": target } = request.headers;
    const { protocol, requestId } = beginResponse(reply);
    if (Buffer.isBuffer(request.body)) this.#makeRoom(request.body.length);
    const input = takeInput(request, protocol);
    const name = target?.toString().replace(/^AmazonSQS\./, "") ?? input.string("Action");
    const action = actionOf(name);
    this.#actions.set(request, name);
    const { work } = this.#components;
    const { signal } = untilClientGone(reply);
    // The client may have left while its body waited for memory.
    if (request.socket.destroyed) return reply.send();
    const done = await action(input, {
      work,
      queues: this.queues,
      host,
      path: request.url,
      signal,
    });
    if ("result" in done) return reply.send(protocol.encode(name, done.result, requestId));
    const { expectedBytes, build, onUnread } = done;
    if (signal.aborted) onUnread();
    onClientGone(reply, onUnread);
    reply.raw.once("finish", () => this.#unread.watch(request.socket, onUnread));
    return sendWithinBudget(reply, this.#components, expectedBytes, () => {
      this.#makeRoom(expectedBytes);
      return protocol.encode(name, build(), requestId);
    });
  }

  #makeRoom(messageBytes: number): void {
    if (messageBytes < conversion.minBytes) return;
    this.#components.memory?.makeRoom(conversion.factor * messageBytes);
  }

  #refuse(thrown: unknown, reply: FastifyReply): FastifyReply {
    const error = thrown instanceof SqsError ? thrown : this.#convert(thrown, reply.request);
    if (error.type === "QueueDoesNotExist" || error.type === "UnsupportedOperation") {
      this.#recordRefusal(error.message);
    }
    const { protocol, requestId } = beginResponse(reply);
    return reply
      .code(error.status)
      .header("x-amzn-query-error", `${error.queryCode};${error.fault}`)
      .send(protocol.encodeError(error, requestId));
  }

  #convert(err: unknown, request: FastifyRequest): SqsError {
    const refusal = errorToRefusal(err, request);
    if (refusal.code !== "INTERNAL") return errorOfRefusal(refusal);
    this.#components.logger.error({ err }, "an SQS request failed because of a bug");
    return new SqsError("InternalFailure", refusal.detail);
  }

  #recordRefusal(reason: string): void {
    const recent = this.recentRefusals;
    if (!recent.includes(reason)) {
      if (recent.length >= maxRefusalsShown) return;
      this.#components.logger.warn({ reason }, "an SQS request was refused");
    }
    this.#refusedAtMs.set(reason, this.#components.work.clocks().nowMs);
  }
}

/** The request may wait for long, so it forgets its bytes. */
function takeInput(request: FastifyRequest, protocol: Protocol): Fields {
  const body = Buffer.isBuffer(request.body) ? request.body : Buffer.alloc(0);
  request.body = undefined;
  return new Fields(protocol.decode(body), "request");
}

/** Sets the headers that every response has. */
function beginResponse(reply: FastifyReply): { protocol: Protocol; requestId: string } {
  const protocol = "x-amz-target" in reply.request.headers ? jsonProtocol : queryProtocol;
  const requestId = randomUUID();
  void reply.type(protocol.mediaType).header("x-amzn-requestid", requestId);
  return { protocol, requestId };
}
