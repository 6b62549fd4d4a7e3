#!/usr/bin/env node
/**
 * Prints a token for the operations listener, as the JSON of `POST /v1/ops-tokens`. The command
 * `spillway` runs it in the sidecar's container through `pods/exec`. It counts against that
 * container's memory limit, so it imports as little as it can.
 *
 *     node sidecar/ops-token.js [SOCKET]
 *
 * Exit codes: 0 it has printed the response, which may be a refusal; 1 there was none within 3 s.
 */
import { request } from "node:http";

const timeoutMs = 3_000;

const call = request({
  socketPath: process.argv[2] ?? "/run/spillway/app.sock",
  path: "/v1/ops-tokens",
  method: "POST",
  agent: false,
  timeout: timeoutMs,
});
call.once("response", (response) => response.pipe(process.stdout));
call.once("timeout", () => call.destroy(new Error(`no response within ${String(timeoutMs)} ms`)));
call.once("error", ({ message }) => {
  process.stderr.write(`spillway-ops-token: ${message}\n`);
  process.exit(1);
});
call.end();
