import { EventEmitter } from "node:events";
import type { FastifyReply } from "fastify";
import { expect, test } from "vitest";
import { untilClientGone } from "../../../../../sidecar/http/server/client-gone.ts";

test("a call that is aborted aborts no other call of its connection", () => {
  const request = { raw: { socket: {} } };
  const call = () => {
    const raw = new EventEmitter();
    const controller = untilClientGone({ request, raw } as unknown as FastifyReply);
    return { controller, respond: () => raw.emit("finish") && raw.emit("close") };
  };
  call().respond();
  const stopped = call();
  const pipelined = call();
  expect(stopped.controller.signal.aborted).toBe(false);
  stopped.controller.abort();
  stopped.respond();
  expect(pipelined.controller.signal.aborted).toBe(false);
  expect(call().controller.signal.aborted).toBe(false);
});
