#!/usr/bin/env node
/**
 * The program that `helm test` runs. It sends one job through the sidecar of its own pod,
 * processes the job, and checks the outcome. A Demand and a Capability with the same name select
 * the pod. Their messages have one field, `text`.
 *
 *     node sidecar/self-test.js --socket=/run/spillway/app.sock --name=NAME [--timeout=110s]
 *
 * Exit codes: 0 the expected outcome; 1 a wrong outcome or a timeout; 2 invalid arguments, or the
 * pod has no sidecar.
 */
import { request } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { parseDuration } from "../runtime/index.ts";
import { errorMessage } from "../runtime/error-message.ts";

const exitCode = { failed: 1, refused: 2 } as const;

/** The interval for polling a sidecar that is not configured yet. */
const pollIntervalMs = 250;

const maxResponseBytes = 64 * 1_024;

/** A response of the sidecar. `body` is the parsed JSON, or the text if it is not JSON. */
interface ApiResponse {
  readonly status: number;
  readonly body: unknown;
}

class TestFailure extends Error {
  override readonly name = "TestFailure";
}

/** Calls the application API. @throws Node's socket errors, or the reason of `signal`. */
function call(
  socketPath: string,
  { path, body, headers }: { path: string; body?: object; headers?: Record<string, string> },
  signal: AbortSignal,
): Promise<ApiResponse> {
  return new Promise((resolve, reject) => {
    const sent = request(
      {
        socketPath,
        path,
        method: body === undefined ? "GET" : "POST",
        headers: { "content-type": "application/json", ...headers },
        signal,
      },
      (response) => {
        let text = "";
        response.setEncoding("utf8");
        response.on("data", (chunk: string) => {
          text += chunk;
          if (text.length > maxResponseBytes)
            response.destroy(new TestFailure("a very long answer"));
        });
        response.once("error", reject);
        response.once("end", () => {
          resolve({ status: response.statusCode ?? 0, body: parseJson(text) });
        });
      },
    );
    sent.once("error", reject);
    sent.end(body === undefined ? undefined : JSON.stringify(body));
  });
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** Reads a nested field of an untyped value. */
function field(value: unknown, ...path: readonly (string | number)[]): unknown {
  return path.reduce<unknown>(
    (part, key) =>
      typeof part === "object" && part !== null && Object.hasOwn(part, key)
        ? new Map(Object.entries(part)).get(String(key))
        : undefined,
    value,
  );
}

/** Waits until the sidecar has received both resources. */
async function untilConfigured(socket: string, name: string, signal: AbortSignal): Promise<void> {
  let last = "the sidecar has not answered";
  const isThere = async (path: string): Promise<boolean> => {
    try {
      const { status, body } = await call(socket, { path }, signal);
      last = `GET ${path} answered ${status.toString()} ${JSON.stringify(field(body, "code"))}`;
      return status === 200;
    } catch (error) {
      if (!signal.aborted) last = errorMessage(error);
      return false;
    }
  };
  const paths = [`/v1/demands/${name}`, `/v1/capabilities/${name}`];
  for (const path of paths) {
    while (!(await isThere(path))) {
      if (signal.aborted) throw new TestFailure(`the operator did not configure it: ${last}`);
      await sleep(pollIntervalMs);
    }
  }
}

/** Pulls the job and completes it with its text in upper case. */
async function work(socket: string, name: string, signal: AbortSignal): Promise<void> {
  for (;;) {
    const pull = { path: `/v1/capabilities/${name}/pull`, body: { max: 1, wait: "5s" } };
    const { status, body } = await call(socket, pull, signal);
    if (status !== 200) throw new TestFailure(`pull: ${status.toString()} ${JSON.stringify(body)}`);
    const lease = field(body, "jobs", 0, "lease");
    if (typeof lease !== "string") continue;
    const text = String(field(body, "jobs", 0, "request", "text")).toUpperCase();
    const done = { path: `/v1/leases/${lease}/complete`, body: { text } };
    const response = await call(socket, done, signal);
    if (response.status === 200) return;
    throw new TestFailure(
      `complete: ${response.status.toString()} ${JSON.stringify(response.body)}`,
    );
  }
}

/** Adds the job and waits for its outcome. */
async function outcomeOf(
  socket: string,
  { name, text }: { readonly name: string; readonly text: string },
  signal: AbortSignal,
): Promise<unknown> {
  const path = `/v1/demands/${name}/jobs`;
  const headers = { prefer: "wait=300" };
  const { status, body } = await call(socket, { path, headers, body: { text } }, signal);
  if (status !== 200) throw new TestFailure(`add: ${status.toString()} ${JSON.stringify(body)}`);
  return field(body, "outcome", "result", "text");
}

async function test(socket: string, name: string, signal: AbortSignal): Promise<string> {
  await untilConfigured(socket, name, signal);
  const text = `job of ${name}`;
  const expected = text.toUpperCase();
  const [outcome] = await Promise.all([
    outcomeOf(socket, { name, text }, signal),
    work(socket, name, signal),
  ]);
  if (outcome === expected) return `"${text}" came back as "${expected}"`;
  throw new TestFailure(`the outcome is ${JSON.stringify(outcome)}, not "${expected}"`);
}

function exit(code: number, message: string): never {
  process.stderr.write(`spillway-self-test: ${message}\n`);
  process.exit(code);
}

const { values } = parseArgs({
  options: {
    socket: { type: "string", default: "" },
    name: { type: "string", default: "" },
    timeout: { type: "string", default: "110s" },
  },
});
const timeout = parseDuration(values.timeout);
if (!timeout.ok) exit(exitCode.refused, `--timeout: ${timeout.error.message}`);
if (!/^[-a-z0-9]{1,63}$/.test(values.name)) exit(exitCode.refused, "--name is the Demand's name");
if (!values.socket.startsWith("/")) {
  exit(
    exitCode.refused,
    `--socket is "${values.socket}", which is not a path: the pod has no sidecar. To find out why: spillway check`,
  );
}
try {
  const signal = AbortSignal.timeout(timeout.valueMs);
  process.stdout.write(`${await test(values.socket, values.name, signal)}\n`);
} catch (error) {
  const timedOut = error instanceof Error && error.name === "TimeoutError";
  const message = errorMessage(error);
  exit(exitCode.failed, timedOut ? `nothing came back within ${values.timeout}` : message);
}
