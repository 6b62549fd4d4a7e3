/** The handler of `Sessions`, on a stream whose program reads only when the test says so. */
import { setImmediate } from "node:timers/promises";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { expect, test, vi } from "vitest";
import {
  SessionCommandSchema,
  type SessionEvent,
} from "../../../../../../proto/gen/spillway/app/v1/sessions_pb.ts";
import { silentLogger } from "../../../../../../runtime/index.ts";
import { apiLimits } from "../../../../../../sidecar/http/limits.ts";
import type { Refusal } from "../../../../../../sidecar/refusals/refusal.ts";
import { sessionsHandler } from "../../../../../../sidecar/sessions/api/grpc/sessions-stream.ts";
import { MemorySessions } from "../../../../../support/memory-sessions.ts";

type Kind = MessageInitShape<typeof SessionCommandSchema>["kind"];

const mebibyte = 1_048_576;
const never = () => new Promise<never>(() => undefined);
const read = (id: string): Kind => ({ case: "read", value: id });
const write = (fields: object = {}): Kind => ({ case: "write", value: { id: "ann", ...fields } });

function openStream(tier = "web") {
  const sessions = new MemorySessions();
  const unread: SessionEvent[] = [];
  const state = { unreadBytes: 0, ends: [] as string[] };
  const stream = {
    get isFull() {
      return state.unreadBytes > 4 * mebibyte;
    },
    send(event: SessionEvent, payloadBytes = 0) {
      unread.push(event);
      state.unreadBytes += payloadBytes;
    },
    end(refusal?: Refusal) {
      state.ends.push(refusal?.code ?? "OK");
      handler.onClose(unread);
    },
  };
  const handler = sessionsHandler(stream, { sessions, logger: silentLogger });
  let number = 0;
  const send = (...kinds: Kind[]): void => {
    const commandOf = (kind: Kind) =>
      create(SessionCommandSchema, { number: BigInt(number++), kind });
    handler.onCommands(kinds.map(commandOf));
  };
  /** Reads what has been queued, as `NUMBER KIND` or `NUMBER CODE`. */
  const receive = async (): Promise<string[]> => {
    await setImmediate();
    const events = unread.splice(0);
    state.unreadBytes = 0;
    if (state.ends.length === 0) handler.onSent(events);
    return events.map(
      ({ number: of, kind }) => `${of} ${kind.case === "refused" ? kind.value.code : kind.case}`,
    );
  };
  send({ case: "open", value: { tier } });
  return { sessions, handler, state, send, receive };
}

test("a stream to a tier that the pod does not have is refused", () => {
  expect(openStream("other").state.ends).toEqual(["UNKNOWN_TIER"]);
});

test("an invalid command is refused, and the stream continues", async () => {
  const { sessions, send, receive } = openStream();
  await receive();
  const invalid: Kind[] = [
    read(""),
    { case: "delete", value: "x".repeat(256) },
    write({ id: "" }),
    write({ ttlMs: 0n }),
    write({ maxAgeMs: 2n ** 63n }),
    write({ tags: { tags: ["1", "2", "3", "4", "5"] } }),
    write({ condition: { case: "ifVersion", value: "any" } }),
    { case: "touch", value: { id: "ann", ttlMs: 0n } },
    { case: "revoke", value: {} },
    { case: "revoke", value: { which: { case: "handle", value: "short" } } },
  ];
  send(...invalid, write());
  const refusals = invalid.map((_, index) => `${index + 1} INVALID_ARGUMENT`);
  expect(await receive()).toEqual([...refusals, "11 written"]);
  expect(sessions.written).toHaveLength(1);
});

test("a slow read or a call that throws does not block other commands", async () => {
  const { sessions, send, receive } = openStream();
  vi.spyOn(sessions, "read").mockImplementationOnce(never).mockRejectedValueOnce(new Error("bug"));
  send(read("slow"), read("bug"), read("unknown"), write());
  const events = (await receive()).toSorted();
  expect(events).toEqual(["0 opened", "2 INTERNAL", "3 UNKNOWN_SESSION", "4 written"]);
});

test("few large values are buffered for a stalled reader, which gets all when it resumes", async () => {
  const { sessions, state, send, receive } = openStream();
  await receive();
  const value = { value: Buffer.alloc(mebibyte), version: "", ttlMs: 1, source: "front" } as const;
  const reads = vi.spyOn(sessions, "read").mockResolvedValue({ ok: true, value });
  send(...Array.from({ length: apiLimits.windowCommands }, () => read("ann")));
  for (let tick = 0; tick < 100; tick += 1) await setImmediate();
  expect(state.unreadBytes).toBe(5 * mebibyte);
  expect(reads.mock.calls.length).toBeLessThan(20);
  const events: string[] = [];
  while (events.length < apiLimits.windowCommands) events.push(...(await receive()));
  expect(new Set(events).size).toBe(apiLimits.windowCommands);
  expect(await receive()).toEqual([]);
});

test("a program that exceeds its window loses the stream", async () => {
  const unread = openStream();
  unread.send(...Array.from({ length: apiLimits.windowCommands }, () => write()));
  await setImmediate();
  expect(unread.state.ends).toEqual([]);
  unread.send(write());
  expect(unread.state.ends).toEqual(["TOO_MANY_WAITERS"]);

  const large = openStream();
  const full = { value: Buffer.alloc(apiLimits.windowBytes) };
  // Writes that have been answered no longer count.
  large.send(write({ ...full, id: "" }), write(full));
  await large.receive();
  vi.spyOn(large.sessions, "write").mockImplementation(never);
  large.send(write(full));
  expect(large.state.ends).toEqual([]);
  large.send(write({ value: Buffer.alloc(1) }));
  expect(large.state.ends).toEqual(["TOO_MANY_WAITERS"]);
});

test("a half-closed stream ends after the last event", async () => {
  const { handler, state, send, receive } = openStream();
  send(write());
  handler.onHalfClose();
  expect(state.ends).toEqual([]);
  expect(await receive()).toEqual(["0 opened", "1 written"]);
  expect(state.ends).toEqual(["OK"]);
});
