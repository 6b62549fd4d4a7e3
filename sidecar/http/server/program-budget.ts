/**
 * The one byte budget for all programs of a pod, on all listeners that they call. It counts request
 * bodies while they arrive, and responses and events until the client has read them.
 */
import type { Readable } from "node:stream";
import type { FastifyReply } from "fastify";
import { ByteBudget, type ByteHolder } from "../../../runtime/byte-budget.ts";
import type { Timers } from "../../../runtime/index.ts";
import type { MemoryAlarm } from "../../../runtime/process/memory-alarm.ts";
import { memoryLimitBytes } from "../../../runtime/process/memory-limit.ts";
import { untilClientGone } from "./client-gone.ts";
import { apiLimits } from "../limits.ts";

/** The dependencies of routes with large bodies or responses. */
export interface BudgetContext {
  readonly budget: ByteBudget;
  readonly timers: Timers;
}

/** Creates the budget. A small sidecar gives it an eighth of its memory, also after a resize. */
export function createProgramBudget(memory?: MemoryAlarm): ByteBudget {
  const shareOf = (limitBytes: number) => Math.min(apiLimits.programBudgetBytes, limitBytes / 8);
  const budget = new ByteBudget(shareOf(memoryLimitBytes()));
  memory?.listen(({ limitBytes }) => (budget.limitBytes = shareOf(limitBytes)));
  return budget;
}

/** Opens a holder that is closed when the response has been sent, or its connection has ended. */
export function holderUntilSent(reply: FastifyReply, budget: ByteBudget): ByteHolder {
  const holder = budget.open();
  // A response that is queued behind another one gets no event when its connection closes.
  const { socket } = reply.request.raw;
  const close = (): void => {
    socket.off("close", close);
    holder.close();
  };
  socket.setMaxListeners(0).on("close", close);
  reply.raw.once("finish", close);
  if (socket.destroyed) close();
  return holder;
}

/** A body that is produced while the client reads it. Its `length` is the bytes that it retains. */
type StreamedBody = Readable & { readonly length: number };

/** A body whose `length` counts against the budget, in bytes. */
export type ResponseBody = Uint8Array | StreamedBody;

/**
 * Renders the body of a response. Beyond `maxBytes` it may stop, and return undefined or a partial
 * body. It is then called again without a limit, and must not retain more memory in between.
 */
export type RenderBody = (maxBytes: number) => ResponseBody | Promise<ResponseBody | undefined>;

/**
 * Sends a response that may be large. A request of fifty bytes can ask for twenty megabytes, so the
 * body is rendered only when it fits into the budget.
 *
 * JSON can be hundreds of times larger than its payload, so only rendering shows whether a response
 * is small. A response that may be small is rendered at once. If it turns out large, it is dropped
 * and waits for the budget.
 * @param expectedBytes the size of the binary payloads. The real size counts once it is known.
 * @param render is not called if the client disconnects while the response waits.
 */
export async function sendWithinBudget(
  reply: FastifyReply,
  { budget }: Pick<BudgetContext, "budget">,
  expectedBytes: number,
  render: RenderBody,
): Promise<FastifyReply> {
  const { uncountedBytes } = apiLimits;
  const small = expectedBytes > uncountedBytes ? undefined : await renderIfSmall(render);
  if (small !== undefined) return reply.send(small);
  const holder = holderUntilSent(reply, budget);
  const make = async (): Promise<ResponseBody | undefined> => {
    const body = await render(Infinity);
    holder.resize(body?.length ?? 0);
    return body;
  };
  const estimatedBytes = Math.max(expectedBytes, uncountedBytes);
  const { signal } = untilClientGone(reply);
  return reply.send(await holder.withEstimate(estimatedBytes, make, signal));
}

/** Drops a large body before any `await`, because thousands may be rendered in one tick. */
function renderIfSmall(render: RenderBody): ReturnType<RenderBody> | undefined {
  const body = render(apiLimits.uncountedBytes);
  return body instanceof Promise || body.length <= apiLimits.uncountedBytes ? body : undefined;
}
