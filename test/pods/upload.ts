/**
 * Uploads one image to the web program, with its own colour, width and idempotency key. If the
 * connection breaks, it retries until it gets the thumbnail.
 */
import { request as httpRequest } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import sharp from "sharp";
import { drawPlain } from "../../examples/thumbnails/draw-samples.ts";
import type { SeededRandom } from "../support/seeded-random.ts";

/**
 * A connection that is not open by then is given up, ms: its pod is gone without a word. The kernel
 * asks again after 1, 3 and 7 s, so that a packet that a busy machine lost breaks nothing.
 */
const connectLimitMs = 10_000;
/**
 * An answer that is not there by then is given up, ms: longer than a lease of a lost worker, and
 * less than the web program's own 60 s.
 */
const answerLimitMs = 55_000;
/** Pause before the same upload is sent again, ms. */
const againAfterMs = 250;
/** Largest difference of a colour's part that WebP makes. */
const colourTolerance = 12;

/** What is sent. */
export interface Upload {
  readonly key: string;
  readonly colour: { readonly r: number; readonly g: number; readonly b: number };
  /** Width of the thumbnail, pixels. */
  readonly width: number;
}

/** How one upload ended. */
export interface UploadEnd {
  /** Why it was sent again, each time. */
  readonly breaks: readonly string[];
  readonly tookMs: number;
  /** Why it is lost: another answer than its own thumbnail, or none in time. */
  readonly lost?: string;
}

/** What one sending of it came to. `broken` may be sent again, `refused` is the answer. */
type Attempt =
  | { readonly kind: "right" }
  | { readonly kind: "broken"; readonly why: string }
  | { readonly kind: "refused"; readonly why: string };

/** Invents an upload that no other one of this seed looks like. */
export function inventUpload(random: SeededRandom, index: number): Upload {
  const part = (): number => random.integer(0, 255);
  const colour = { r: part(), g: part(), b: part() };
  const key = `upload-${String(random.seed)}-${String(index)}`;
  return { key, colour, width: random.integer(64, 191) };
}

/**
 * Sends an upload until it is answered.
 * @param url of the web program.
 * @param withinMs from the first sending to the answer, at most.
 */
export async function sendUpload(
  url: string,
  upload: Upload,
  withinMs: number,
): Promise<UploadEnd> {
  // Large enough that a worker has it in hand for a while.
  const size = { name: upload.key, width: 1_200, height: 900, format: "png" } as const;
  const image = await drawPlain({ ...size, colour: upload.colour });
  const begunAtMs = performance.now();
  const breaks: string[] = [];
  for (;;) {
    const attempt = await sendOnce(url, upload, image);
    const tookMs = performance.now() - begunAtMs;
    if (attempt.kind === "right") return { breaks, tookMs };
    if (attempt.kind === "refused") return { breaks, tookMs, lost: attempt.why };
    if (tookMs > withinMs) return { breaks, tookMs, lost: `no answer: ${attempt.why}` };
    breaks.push(attempt.why);
    await delay(againAfterMs);
  }
}

async function sendOnce(url: string, upload: Upload, image: Buffer): Promise<Attempt> {
  try {
    const { status, body } = await post(`${url}/thumbnails?width=${String(upload.width)}`, {
      headers: { "idempotency-key": upload.key, "content-type": "image/png" },
      body: image,
    });
    if (status !== 200) {
      const why = `${String(status)} ${body.toString("utf8").slice(0, 300)}`;
      // A pod that is cut off, or was deleted by force, may still respond, and asks for a repeat.
      return { kind: /"code":"(DRAINING|QUEUE_AWAY)"/.test(why) ? "broken" : "refused", why };
    }
    const wrong = await differenceOf(upload, body);
    return wrong === undefined ? { kind: "right" } : { kind: "refused", why: wrong };
  } catch (error) {
    return { kind: "broken", why: error instanceof Error ? error.message : String(error) };
  }
}

/** @returns what is wrong with a thumbnail; undefined when it is this upload's own. */
async function differenceOf(
  { colour, width }: Upload,
  thumbnail: Buffer,
): Promise<string | undefined> {
  const { data, info } = await sharp(thumbnail).raw().toBuffer({ resolveWithObject: true });
  if (info.width !== width) return `${String(info.width)} pixels wide, not ${String(width)}`;
  const wanted = [colour.r, colour.g, colour.b];
  const seen = [...data.subarray(0, 3)];
  const same = wanted.every((it, at) => Math.abs(it - (seen[at] ?? -999)) <= colourTolerance);
  return same ? undefined : `colour ${seen.join()} instead of ${wanted.join()}`;
}

interface Posted {
  readonly status: number;
  readonly body: Buffer;
}

/**
 * A POST on a connection of its own, as from another client each time.
 * @throws {Error} when the connection breaks, or is silent for too long.
 */
function post(
  url: string,
  { headers, body }: { readonly headers: Record<string, string>; readonly body: Buffer },
): Promise<Posted> {
  const { promise, resolve, reject } = Promise.withResolvers<Posted>();
  const request = httpRequest(url, { method: "POST", headers, agent: false });
  const end = (why: string) => (): void => {
    request.destroy(new Error(why));
  };
  const connecting = setTimeout(end("no connection in time"), connectLimitMs);
  const answering = setTimeout(end("no answer in time"), answerLimitMs);
  request.on("socket", (socket) => {
    socket.once("connect", () => {
      clearTimeout(connecting);
    });
  });
  request.on("response", (response) => {
    const chunks: Buffer[] = [];
    response.on("data", (chunk: Buffer) => chunks.push(chunk));
    response.on("error", reject);
    response.on("end", () => {
      const { statusCode: status = 0, complete } = response;
      if (complete) resolve({ status, body: Buffer.concat(chunks) });
      else reject(new Error("the answer was cut off"));
    });
  });
  request.on("error", reject);
  request.on("close", () => {
    reject(new Error("the connection was closed"));
  });
  request.end(body);
  return promise.finally(() => {
    clearTimeout(connecting);
    clearTimeout(answering);
  });
}
