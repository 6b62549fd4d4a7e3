/**
 * The one byte budget for all programs of a pod, on all listeners that they call. It counts request
 * bodies while they arrive, and responses and events until the client has read them.
 */
import type { FastifyReply } from "fastify";
import { ByteBudget, type ByteHolder } from "../../runtime/byte-budget.ts";
import type { Timers } from "../../runtime/index.ts";
import { memoryLimitBytes } from "../../runtime/memory-limit.ts";
import { apiLimits } from "./limits.ts";

/** What routes with large bodies or responses work with. */
export interface BudgetContext {
  readonly budget: ByteBudget;
  readonly timers: Timers;
}

/** Creates the budget. A small sidecar gives it an eighth of its memory. */
export function createProgramBudget(): ByteBudget {
  return new ByteBudget(Math.min(apiLimits.programBudgetBytes, memoryLimitBytes() / 8));
}

/** Opens a holder that is closed when the response has been sent, or its connection has ended. */
export function holderUntilSent(reply: FastifyReply, budget: ByteBudget): ByteHolder {
  const holder = budget.open();
  // A response that is queued behind another one does not hear of the end of its connection.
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

/**
 * Sends a response that may be large. A request of fifty bytes can ask for twenty megabytes, so the
 * body is made only when the budget has room for it.
 * @param expectedBytes an estimate. The real size counts once it is known.
 * @param render is not called if the client goes away while it waits.
 */
export async function sendWithinBudget(
  reply: FastifyReply,
  { budget }: Pick<BudgetContext, "budget">,
  expectedBytes: number,
  render: () => Uint8Array | Promise<Uint8Array>,
): Promise<FastifyReply> {
  const { uncountedBytes } = apiLimits;
  let holder = expectedBytes > uncountedBytes ? holderUntilSent(reply, budget) : undefined;
  if (holder !== undefined && !(await holder.reserve(expectedBytes))) return reply.send();
  const body = await render();
  if (body.length > uncountedBytes) holder ??= holderUntilSent(reply, budget);
  holder?.resize(body.length);
  return reply.send(body);
}
