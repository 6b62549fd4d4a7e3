#!/usr/bin/env node
/**
 * The preStop hook of a sidecar. It tells the sidecar to start draining, and exits immediately.
 * The sidecar itself only receives SIGTERM after the pod's applications have exited.
 *
 * Kubernetes counts the grace period from the start of this process, which takes seconds on a busy
 * node. So the request says when that was.
 *
 *     node sidecar/pre-stop.js --ops-port=17080
 *
 * Exit codes: 0 the drain has begun; 1 the sidecar did not answer within 2 s, or refused.
 */
import { request } from "node:http";
import { parseArgs } from "node:util";
import { opsHeader } from "../runtime/web-pages.ts";

const timeoutMs = 2_000;

const { values } = parseArgs({ options: { "ops-port": { type: "string", default: "17080" } } });
const call = request({
  host: "127.0.0.1",
  port: values["ops-port"],
  path: `/v1/drain?sinceEpochMs=${String(Math.round(performance.timeOrigin))}`,
  method: "POST",
  headers: { prefer: "respond-async", [opsHeader]: "1" },
  timeout: timeoutMs,
});
call.once("response", ({ statusCode }) => process.exit(statusCode === 202 ? 0 : 1));
call.once("timeout", () => call.destroy(new Error(`no response within ${String(timeoutMs)} ms`)));
call.once("error", ({ message }) => {
  process.stderr.write(`spillway-pre-stop: ${message}\n`);
  process.exit(1);
});
call.end();
