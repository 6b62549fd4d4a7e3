/**
 * Reads the bodies that programs send: their requests, and their responses to push deliveries.
 *
 * Bytes count against a `ByteBudget` when they arrive, whatever `Content-Length` announces. When
 * the budget is used up, the sidecar stops reading, and the sender waits because its socket is
 * full. Nobody is refused or evicted for that. The oldest body may always be read to its end, so a
 * burst of large uploads is worked off one after the other.
 */
import type { Socket } from "node:net";
import type { Readable } from "node:stream";
import { createGunzip, type Gunzip } from "node:zlib";
import type { FastifyRequest } from "fastify";
import type { ByteHolder } from "../../../runtime/byte-budget.ts";
import { ApiError } from "../problems/api-error.ts";
import { apiLimits } from "../limits.ts";
import type { BudgetContext } from "../server/program-budget.ts";
import type { Refusal } from "../../refusals/refusal.ts";

export interface ReadOptions {
  /** Counts the body's bytes. The caller closes it. Undefined if the limit is small. */
  readonly holder: ByteHolder | undefined;
  /** The largest body that is accepted. */
  readonly limitBytes: number;
  /** Called when reading pauses for the budget, and when it resumes. */
  readonly onPaused?: (isPaused: boolean) => void;
}

/**
 * Reads a stream to its end.
 * @returns undefined if it has more than `limitBytes`. The rest is then discarded as it arrives.
 * @throws the stream's error, also if it is closed before its end.
 */
export function readBody(source: Readable, options: ReadOptions): Promise<Buffer | undefined> {
  const { holder, limitBytes, onPaused } = options;
  const { promise, resolve, reject } = Promise.withResolvers<Buffer | undefined>();
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  const resume = (isGranted: boolean): void => {
    if (isGranted) onPaused?.(false);
    source.resume();
  };
  const onData = (chunk: Buffer): void => {
    sizeBytes += chunk.length;
    if (sizeBytes > limitBytes) {
      resolve(undefined);
      stop();
      return;
    }
    chunks.push(chunk);
    if (holder === undefined || sizeBytes <= apiLimits.uncountedBytes) return;
    if (holder.tryReserve(chunk.length)) return;
    source.pause();
    onPaused?.(true);
    void holder.reserve(chunk.length).then(resume);
  };
  const end = (): void => {
    resolve(Buffer.concat(chunks));
    stop();
  };
  const fail = (error?: unknown): void => {
    const code = "ERR_STREAM_PREMATURE_CLOSE";
    reject(error ?? Object.assign(new Error("the body was cut off"), { code }));
    stop();
  };
  // The request may wait for minutes, and no listener may keep its body in memory for that long.
  const stop = (): void => {
    source.off("data", onData).off("end", end).off("error", fail).off("close", fail);
  };
  source.on("data", onData).on("end", end).on("error", fail).on("close", fail).on("error", ignore);
  return promise;
}

/** A stream error after reading has finished is irrelevant, and must not crash the process. */
function ignore(): void {}

/** On these connections all bodies are streamed, so that no pipelined request overtakes another. */
const streaming = new WeakSet<Socket>();

/**
 * Reads the body of a request, up to the limit of its route. A gzip body is inflated while it is
 * read, so the limit and the budget apply to its inflated size, and a gzip bomb stops at the limit.
 * @throws {ApiError} with the refusal `PAYLOAD_TOO_LARGE`, `REQUEST_TIMEOUT`,
 *   `UNSUPPORTED_MEDIA_TYPE` or `INVALID_ARGUMENT`.
 */
export async function readRequestBody(
  request: FastifyRequest,
  { budget, timers }: BudgetContext,
): Promise<Buffer> {
  const limitBytes = request.routeOptions.bodyLimit;
  const announcedBytes = Number(request.headers["content-length"]);
  if (announcedBytes > limitBytes) throw tooLarge(limitBytes);
  const { raw } = request;
  const gunzip = isGzip(request) ? inflate(raw) : undefined;
  const isSmall = gunzip === undefined && announcedBytes <= apiLimits.uncountedBytes;
  if (isSmall && !streaming.has(raw.socket)) {
    // Most bodies arrive with their headers. Node has buffered them after one microtask, and they
    // need neither listeners nor a timer.
    await Promise.resolve();
    if (raw.readableLength === announcedBytes && !streaming.has(raw.socket)) {
      // Without a size, it would return only the first chunk.
      const body: unknown = raw.read(announcedBytes);
      raw.resume();
      return Buffer.isBuffer(body) ? body : Buffer.alloc(0);
    }
  }
  streaming.add(raw.socket);
  const holder = isSmall ? undefined : budget.open(limitBytes);
  const timeout = Promise.withResolvers<never>();
  const startTimer = () =>
    timers.after(apiLimits.requestTimeoutMs, () => timeout.reject(timedOut()));
  let cancelTimer = startTimer();
  // Time spent waiting for the budget does not count against the client.
  const onPaused = (isPaused: boolean): void => {
    cancelTimer();
    if (!isPaused) cancelTimer = startTimer();
  };
  try {
    const reading = readBody(gunzip ?? raw, { holder, limitBytes, onPaused });
    const body = await Promise.race([reading, timeout.promise]);
    if (body === undefined) throw tooLarge(limitBytes, gunzip === undefined ? "" : "inflated ");
    return body;
  } catch (error) {
    if (!(error instanceof Error && "code" in error && String(error.code).startsWith("Z_")))
      throw error;
    const detail = `The body is not valid gzip: ${error.message}. Compress it, or leave out Content-Encoding.`;
    throw refused({ code: "INVALID_ARGUMENT", detail });
  } finally {
    if (gunzip !== undefined) {
      // The rest of the body is discarded without being inflated.
      raw.unpipe(gunzip).resume();
      gunzip.destroy();
    }
    cancelTimer();
    holder?.close();
  }
}

/** @throws {ApiError} for any other encoding than gzip. */
function isGzip({ headers }: FastifyRequest): boolean {
  const encoding = (headers["content-encoding"] ?? "").toLowerCase();
  if (encoding === "" || encoding === "identity" || headers["content-length"] === "0") return false;
  // Source: RFC 9110 §8.4.1.3.
  if (encoding === "gzip" || encoding === "x-gzip") return true;
  const detail = `The body has Content-Encoding ${encoding.slice(0, 100)}; send gzip, or no encoding.`;
  throw refused({ code: "UNSUPPORTED_MEDIA_TYPE", detail, fieldPath: "headers.Content-Encoding" });
}

function inflate(raw: Readable): Gunzip {
  const gunzip = createGunzip({ chunkSize: apiLimits.uncountedBytes });
  raw.once("error", (error) => gunzip.destroy(error));
  return raw.pipe(gunzip);
}

function tooLarge(bound: number, kind = ""): ApiError {
  const detail = `The ${kind}body has more than the ${String(bound)} bytes that this route takes. Send less.`;
  return refused({ code: "PAYLOAD_TOO_LARGE", detail, bound });
}

function timedOut(): ApiError {
  const bound = apiLimits.requestTimeoutMs;
  const detail = `The body was not complete after ${String(bound / 1_000)} s. Send it at once.`;
  return refused({ code: "REQUEST_TIMEOUT", detail, bound });
}

function refused(refusal: Refusal): ApiError {
  return new ApiError("REFUSED", refusal.detail, { refusal });
}
