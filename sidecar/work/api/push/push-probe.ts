import { connect } from "node:net";
import type { Timers } from "../../../../runtime/index.ts";
import type { NotReadyReason } from "../../service/work-service.ts";
import { exchange, type PushRequest } from "./push-exchange.ts";

/** A readiness probe of the application's port. */
export interface PushProbe {
  /** On 127.0.0.1. */
  readonly port: number;
  /**
   * A path that responds with 2xx when the application is ready. If empty, a TCP connect is enough.
   */
  readonly readyPath: string;
  readonly signal: AbortSignal;
  readonly isTrusted?: PushRequest["isTrusted"];
}

const probeTimeoutMs = 2_000;

/** @returns why the application cannot accept jobs, or undefined if it can. */
export async function probePort(
  probe: PushProbe,
  timers: Timers,
): Promise<NotReadyReason | undefined> {
  const timeout = new AbortController();
  const cancel = timers.after(probeTimeoutMs, () => {
    timeout.abort();
  });
  const signal = AbortSignal.any([probe.signal, timeout.signal]);
  try {
    return await (probe.readyPath === ""
      ? probeTcp({ ...probe, signal })
      : probeHttp(probe, signal, timers));
  } finally {
    cancel();
  }
}

function probeTcp({ port, signal, isTrusted }: PushProbe): Promise<NotReadyReason | undefined> {
  const { promise, resolve } = Promise.withResolvers<NotReadyReason | undefined>();
  const socket = connect({ host: "127.0.0.1", port });
  const finish = (reason: NotReadyReason | undefined): void => {
    signal.removeEventListener("abort", refuse);
    socket.destroy();
    resolve(reason);
  };
  const refuse = (): void => {
    finish(notListening(port));
  };
  socket.once("connect", () => {
    if (isTrusted === undefined) finish(undefined);
    else void isTrusted(socket).then((isOwn) => finish(isOwn ? undefined : foreignListener(port)));
  });
  socket.on("error", refuse);
  signal.addEventListener("abort", refuse, { once: true });
  return promise;
}

async function probeHttp(
  { port, readyPath, isTrusted }: PushProbe,
  signal: AbortSignal,
  timers: Timers,
): Promise<NotReadyReason | undefined> {
  const request: PushRequest = {
    method: "GET",
    port,
    path: readyPath,
    headers: { connection: "close" },
    body: undefined,
    maxBodyBytes: 64 * 1024,
    memory: undefined,
    signal,
    isTrusted,
  };
  const response = await exchange(request, timers);
  if (response.kind !== "answered") return notListening(port);
  const { status } = response;
  return status >= 200 && status < 300
    ? undefined
    : notReady(port, `application not ready: ${readyPath} answers ${String(status)}`);
}

export function notListening(port: number): NotReadyReason {
  const detail =
    `application not listening on port ${String(port)}; let it listen there, at 127.0.0.1, or ` +
    "correct deliver.port of the Capability";
  return { kind: "notListening", port, detail };
}

/** The listener belongs to another user, and must not get the jobs. */
function foreignListener(port: number): NotReadyReason {
  const detail =
    `a program of another user listens on port ${String(port)}; stop it, or give yours ` +
    "another port";
  return { kind: "notListening", port, detail };
}

/** The application says that it is not ready, or has not been probed yet. */
export function notReady(port: number, detail: string): NotReadyReason {
  return { kind: "notReady", port, detail };
}

/** The application has no route for the path. @param status 404 or 405. */
export function noRoute(
  target: { readonly port: number; readonly path: string },
  status: number,
): NotReadyReason {
  const { port, path } = target;
  const route = `POST ${path === "" ? "/" : path} on port ${String(port)}`;
  const remedy = "correct deliver.path of the Capability, or add the route to the application";
  return notReady(port, `${route} answers ${String(status)}; ${remedy}`);
}
