/** Implements `SidecarEndpoint` with a sidecar's keep-alive connections and its token. */
import { z } from "zod";
import { errorMessage } from "../../runtime/error-message.ts";
import { OpsClient, type OpsTransport } from "./ops-client.ts";
import type { OpsRequest, OpsResult, SidecarEndpoint } from "./sidecar-endpoint.ts";
import { describeFailure } from "./sidecar-problem.ts";

export interface OpsEndpointOptions extends OpsTransport, Omit<SidecarEndpoint, "request"> {
  /** Calls `POST /v1/ops-tokens` on the application's socket. `onError` sees its errors. */
  issueToken(): Promise<OpsResult>;
}

export interface OpsEndpoint extends SidecarEndpoint {
  /** Closes its connections now. Otherwise they close when they have been idle for a while. */
  close(): void;
}

type Token = { readonly ok: true; readonly token: string } | Extract<OpsResult, { ok: false }>;

const issued = z.object({ token: z.string().regex(/^[\w.-]{1,200}$/) });

/** In a cluster each attempt starts a process in the pod, and is a line in the audit log. */
const tokenRetryMs = 5_000;

export function opsEndpoint(options: OpsEndpointOptions): OpsEndpoint {
  const client = new OpsClient(options);
  let current: Promise<Token> | undefined;
  let retryAtMs = Infinity;

  const token = (refused?: Promise<Token>): Promise<Token> => {
    if (current !== undefined && current !== refused && performance.now() < retryAtMs) {
      return current;
    }
    retryAtMs = Infinity;
    const onFailure = (): void => {
      retryAtMs = performance.now() + tokenRetryMs;
    };
    current = options
      .issueToken()
      .catch((error: unknown) => options.onError?.(error) ?? failureOf(error))
      .then(readToken);
    current.then(({ ok }) => ok || onFailure(), onFailure);
    return current;
  };

  const sendWith = async (pending: Promise<Token>, call: OpsRequest): Promise<OpsResult> => {
    const found = await pending;
    if (!found.ok) return found;
    const headers = { ...call.headers, authorization: `Bearer ${found.token}` };
    return client.send({ ...call, headers });
  };

  const request = async (call: OpsRequest): Promise<OpsResult> => {
    if (call.needsToken !== true) return client.send(call);
    const used = token();
    const response = await sendWith(used, call);
    // The token has expired, or the sidecar has restarted. Nothing was done, so a retry is safe.
    return response.ok && response.status === 401 ? sendWith(token(used), call) : response;
  };
  return { name: options.name, nodeId: options.nodeId, request, close: () => client.close() };
}

function failureOf(error: unknown): OpsResult {
  return { ok: false, reason: errorMessage(error) };
}

function readToken(response: OpsResult): Token {
  const token = issued.safeParse(response.ok && response.body).data?.token;
  if (token !== undefined) return { ok: true, token };
  const reason = `it gives no token: ${describeFailure(response)}`;
  return response.ok ? { ok: false, reason } : { ...response, reason };
}
