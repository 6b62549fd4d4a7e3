/** How bodies are taken: payloads and sessions as bytes, everything else as bounded JSON. */
import type { FastifyInstance, FastifyRequest } from "fastify";
import { jsonExcess } from "../../runtime/pure/json-depth.ts";
import { processMemory } from "../../runtime/process-memory.ts";
import { parseExactJson } from "../contract/exact-json.ts";
import { ApiError } from "./api-error.ts";
import { apiLimits } from "./limits.ts";
import { jsonMediaType, protobufMediaType } from "./media-type.ts";
import { sendProblem } from "./problem.ts";
import { errorText } from "../../runtime/error-text.ts";

/** Levels of nesting of a JSON body: those of a payload, inside those of a batch. */
const maxBodyDepth = 110;

/** Payload routes: the handler gets the bytes and converts them by the contract. */
export function takePayloads(app: FastifyInstance): void {
  app.removeAllContentTypeParsers();
  app.addContentTypeParser<Buffer>(
    [jsonMediaType, protobufMediaType],
    { parseAs: "buffer" },
    (_request, body, done) => {
      done(null, body);
    },
  );
}

/** Routes that take any bytes: their type is not kept, so it is not looked at either. */
export function takeBytes(app: FastifyInstance): void {
  app.removeAllContentTypeParsers();
  app.addHook("onRequest", async (request) => {
    delete request.headers["content-type"];
  });
  app.addContentTypeParser<Buffer>("*", { parseAs: "buffer" }, (_request, body, done) => {
    done(null, body);
  });
}

/** Other routes: JSON; an absent body is an empty object. */
export function takeJson(app: FastifyInstance): void {
  app.removeAllContentTypeParsers();
  app.addContentTypeParser<Buffer>(jsonMediaType, { parseAs: "buffer" }, (_request, body, done) => {
    try {
      done(null, parseJson(body));
    } catch (error) {
      done(error instanceof Error ? error : new Error(String(error)));
    }
  });
  app.addHook("preValidation", async (request) => {
    request.body ??= {};
  });
}

function parseJson(bytes: Buffer): unknown {
  if (bytes.length === 0) return undefined;
  const excess = jsonExcess(bytes, { maxDepth: maxBodyDepth });
  if (excess !== undefined) throw refused(excess);
  try {
    return parseExactJson(bytes.toString("utf8"));
  } catch (error) {
    throw refused(`is no JSON: ${errorText(error)}`);
  }
}

function refused(rule: string): ApiError {
  const detail = `The body ${rule}.`;
  return new ApiError("REFUSED", detail, { refusal: { code: "INVALID_ARGUMENT", detail } });
}

/** A body that is being received. */
interface ArrivingBody {
  /** Its announced length, or the largest of its route when it announces none. */
  readonly sizeBytes: number;
  /** Refuses it: others need the room. */
  readonly giveWay: () => void;
}

/** The largest body always has room. */
function maxInFlightBytes(): number {
  const spareBytes = Math.max(processMemory.spareBytes, apiLimits.jsonBodyBytes);
  return Math.min(apiLimits.bodiesInFlightBytes, spareBytes);
}

/**
 * Bounds the bodies that are being received at once, over all clients: a body counts from its head
 * until its handler has it. The oldest ones give way to a new one, so that who announces much and
 * sends slowly keeps nobody out.
 */
export function boundBodies(app: FastifyInstance): void {
  const arriving = new Map<FastifyRequest, ArrivingBody>();
  let inFlightBytes = 0;
  const release = (request: FastifyRequest): void => {
    inFlightBytes -= arriving.get(request)?.sizeBytes ?? 0;
    arriving.delete(request);
  };
  app.addHook("onRequest", async (request, reply) => {
    const largest = request.routeOptions.bodyLimit ?? apiLimits.jsonBodyBytes;
    const sizeBytes = Math.min(Number(request.headers["content-length"] ?? largest), largest);
    const giveWay = (): void => {
      if (reply.raw.socket === null) {
        // Its answer would wait behind that of the connection's request before it.
        request.raw.socket.destroy();
        return;
      }
      const detail = "Too many large bodies are being received at once. Try again later.";
      const bound = maxInFlightBytes();
      // What still comes of it is not read.
      reply.header("connection", "close");
      void sendProblem(reply, { code: "TOO_MANY_WAITERS", detail, bound });
    };
    inFlightBytes += sizeBytes;
    arriving.set(request, { sizeBytes, giveWay });
    reply.raw.once("close", () => {
      release(request);
    });
    for (const [oldest, body] of arriving) {
      if (inFlightBytes <= maxInFlightBytes()) break;
      release(oldest);
      body.giveWay();
    }
  });
  app.addHook("preHandler", async (request) => {
    release(request);
  });
}
