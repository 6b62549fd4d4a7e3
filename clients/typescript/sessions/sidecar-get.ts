/**
 * Makes the infrequent sidecar calls, which use HTTP. The sidecar may be newer or older than the
 * SDK, so every field of its JSON is checked before it is used.
 */
import { type IncomingMessage, request } from "node:http";
import { json as readJson } from "node:stream/consumers";
import { errorMessage } from "../../../runtime/error-message.ts";

/** A response, or why there is none. `aborted`: by the call's own signal. */
export type JsonResponse =
  | { readonly kind: "response"; readonly status: number; readonly json: unknown }
  | { readonly kind: "unreachable"; readonly reason: string }
  | { readonly kind: "aborted" };

/**
 * Sends one GET on its own connection, and resolves when the headers have arrived.
 * @param body JSON. With it, the request is a POST.
 */
export function openGet(
  socketPath: string,
  path: string,
  signal: AbortSignal,
  body?: string,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const post = { method: "POST", headers: { "content-type": "application/json" } };
    const options = { socketPath, path, signal, agent: false, ...(body !== undefined && post) };
    request(options, resolve).on("error", reject).end(body);
  });
}

/** As `openGet`, and reads the JSON. Never rejects. */
export async function getJson(
  socketPath: string,
  path: string,
  signal: AbortSignal,
  body?: string,
): Promise<JsonResponse> {
  try {
    const response = await openGet(socketPath, path, signal, body);
    return { kind: "response", status: response.statusCode ?? 0, json: await readJson(response) };
  } catch (error) {
    return signal.aborted
      ? { kind: "aborted" }
      : { kind: "unreachable", reason: errorMessage(error) };
  }
}

/** Why a response is not the expected one. */
export function reasonOf(response: Exclude<JsonResponse, { kind: "aborted" }>): string {
  if (response.kind === "unreachable") return response.reason;
  const { json } = response;
  return (
    stringField(json, "detail") ??
    stringField(json, "notServing") ??
    `HTTP status ${response.status}`
  );
}

/** A field that is a string. */
export function stringField(value: unknown, name: string): string | undefined {
  const found = field(value, name);
  return typeof found === "string" ? found : undefined;
}

/** A field that is a list. Anything else counts as an empty one. */
export function arrayField(value: unknown, name: string): readonly unknown[] {
  const found = field(value, name);
  return Array.isArray(found) ? found : [];
}

/** A field of any type. */
export function field(value: unknown, name: string): unknown {
  return typeof value === "object" && value !== null
    ? Object.getOwnPropertyDescriptor(value, name)?.value
    : undefined;
}
