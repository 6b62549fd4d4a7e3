/** Requests to local sidecars, over their operations socket or their admin port. */
import { setTimeout as delay } from "node:timers/promises";
import { Agent, request } from "undici";
import { z } from "zod";
import { type Answer, bodyOf, type Call, maxAnswerBytes, type Place } from "../inspect/index.ts";
import type { RecordedProgram } from "./run-record.ts";
import { errorMessage } from "../../runtime/error-message.ts";

const readyPollMs = 50;
const reasonsTimeoutMs = 5_000;
const readiness = z.object({ reasons: z.array(z.string()) });

/** A sidecar of the run record as an endpoint for `cli/inspect`. */
export function placeOf({ name, replica, nodeId, sidecar }: RecordedProgram): Place {
  const { opsSocketPath } = sidecar;
  const notReady: Answer = { ok: false, reason: "it is not ready yet" };
  return {
    name: `${name}-${replica}`,
    nodeId,
    ask: async (call) =>
      opsSocketPath === undefined ? notReady : await callOps(opsSocketPath, call),
  };
}

/**
 * Drains a sidecar. A timeout or a sidecar that has gone is not an error, because the caller stops
 * it next anyway.
 */
export async function drainSidecar(opsSocketPath: string, withinMs: number): Promise<void> {
  await callOps(opsSocketPath, { method: "POST", path: "/v1/drain", timeoutMs: withinMs });
}

/** Waits until a sidecar reports that it is ready, or until the timeout. */
export async function awaitReadiness(
  { host, port }: { readonly host: string; readonly port: number },
  withinMs: number,
): Promise<void> {
  const signal = AbortSignal.timeout(withinMs);
  const isReady = async (): Promise<boolean> => {
    try {
      return (await fetch(`http://${host}:${port}/readyz`, { signal })).ok;
    } catch {
      return false;
    }
  };
  while (!signal.aborted && !(await isReady())) await delay(readyPollMs);
}

/** Why a sidecar is not ready, one clause for each reason. Empty if it does not respond. */
export async function unreadyReasons({ sidecar }: RecordedProgram): Promise<readonly string[]> {
  if (sidecar.admin === undefined) return [];
  const { host, port } = sidecar.admin;
  try {
    const signal = AbortSignal.timeout(reasonsTimeoutMs);
    const answer = await fetch(`http://${host}:${port}/readyz`, { signal });
    return readiness.parse(await answer.json()).reasons;
  } catch {
    return [];
  }
}

async function callOps(socketPath: string, call: Call): Promise<Answer> {
  const dispatcher = new Agent({ connect: { socketPath } });
  try {
    const { statusCode, body } = await request(`http://localhost${call.path}`, {
      dispatcher,
      method: call.method,
      headers: {
        ...(call.body === undefined ? {} : { "content-type": "application/json" }),
        ...call.headers,
      },
      body: call.body ?? null,
      signal: AbortSignal.timeout(call.timeoutMs),
      headersTimeout: call.timeoutMs,
      bodyTimeout: call.timeoutMs,
    });
    let text = "";
    for await (const chunk of body.setEncoding("utf8")) {
      text += String(chunk);
      if (text.length > maxAnswerBytes) throw new Error("its answer is too long");
    }
    return { ok: true, status: statusCode, body: bodyOf(text) };
  } catch (error) {
    return { ok: false, reason: errorMessage(error) };
  } finally {
    await dispatcher.destroy();
  }
}
