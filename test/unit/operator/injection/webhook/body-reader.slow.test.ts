import { EventEmitter } from "node:events";
import type { IncomingMessage } from "node:http";
import { PassThrough } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { BodyReader } from "../../../../../operator/injection/webhook/body-reader.ts";
import { collectGarbage } from "../../../../support/collect-garbage.ts";
import { FakeTime } from "../../../../support/fake-time.ts";

const bounds = { maxBodyBytes: 10, maxBytesAtOnce: 15, bodyTimeoutMs: 1_000 };

const newRequest = () => Object.assign(new PassThrough(), { socket: new EventEmitter() });

function rig() {
  const time = new FakeTime(0);
  const reader = new BodyReader(bounds, time);
  const begin = (first = "", address = "") => {
    const stream = newRequest();
    // A request is a readable stream of bytes with a socket; nothing else of it is used.
    const body = reader.read(stream as unknown as IncomingMessage, address);
    if (first !== "") stream.write(first);
    return { stream, body };
  };
  const whole = async (text: string) => {
    const { stream, body } = begin();
    stream.end(text);
    return await body;
  };
  return { time, begin, whole };
}

test("a body within the limits is read completely", async () => {
  const { time, whole } = rig();
  const read = await whole("0123456789");
  expect(read.type === "whole" && Buffer.from(read.bytes).toString()).toBe("0123456789");
  expect(time.timerCount).toBe(0);
});

test("a body one byte above the limit is too long", async () => {
  const { whole } = rig();
  expect(await whole("01234567890")).toMatchObject({ type: "tooLong" });
});

test("a complete body is read, however many other requests have begun", async () => {
  const { begin, whole } = rig();
  const begun = Array.from({ length: 1_000 }, () => begin());
  expect(await whole("0123456789")).toMatchObject({ type: "whole" });
  for (const { stream, body } of begun) {
    stream.end();
    expect(await body).toMatchObject({ type: "whole" });
  }
});

test("the oldest incomplete body is dropped when the byte budget is exceeded", async () => {
  const { begin, whole } = rig();
  const oldest = begin("01234");
  const newer = begin("0123");
  await setImmediate();
  expect(await whole("0123456789")).toMatchObject({ type: "whole" });
  expect(await oldest.body).toMatchObject({ type: "busy" });
  newer.stream.end("4");
  expect(await newer.body).toMatchObject({ type: "whole" });
  for (let round = 0; round < 5; round++) {
    expect(await whole("01234567")).toMatchObject({ type: "whole" });
  }
});

test("an incomplete body times out after one second, and no sooner", async () => {
  const { time, begin } = rig();
  const { stream, body } = begin("0");
  await setImmediate();
  await time.elapse(999);
  expect(time.timerCount).toBe(1);
  await time.elapse(1);
  expect(await body).toMatchObject({ type: "late" });
  // What comes after all is held by nobody.
  stream.write("1");
  expect(stream.listenerCount("data")).toBe(0);
});

test("after a stall of the process, received bytes are read before the timeout applies", async () => {
  const { time, begin } = rig();
  const { stream, body } = begin();
  // The first timer fires far too late; the bytes are read in the turn after it.
  time.advanceTo(5_000);
  await time.elapse(0);
  stream.end("0123");
  await setImmediate();
  await time.elapse(5_000);
  expect(await body).toMatchObject({ type: "whole" });
});

test("a broken connection releases its share of the byte budget", async () => {
  const { begin, whole } = rig();
  for (let round = 0; round < 5; round++) {
    const { stream, body } = begin("0123456");
    stream.destroy(new Error("reset"));
    expect(await body).toEqual({ type: "broken" });
  }
  expect(await whole("0123456789")).toMatchObject({ type: "whole" });
});

test("a client that sends many bodies delays only itself, because addresses are queued fairly", async () => {
  const { begin } = rig();
  const order: string[] = [];
  const send = (address: string): Promise<unknown> => {
    const { stream, body } = begin("", address);
    stream.end();
    return body.then(() => order.push(address));
  };
  const crowd = Array.from({ length: 50 }, () => send("10.0.0.1"));
  await Promise.all([...crowd, send("10.0.0.2")]);
  expect(order.indexOf("10.0.0.2")).toBeLessThanOrEqual(2);
});

test("a refused body is freed although its connection stays open", async () => {
  const mebibyte = 1_048_576;
  const large = { maxBodyBytes: 4 * mebibyte, maxBytesAtOnce: 8 * mebibyte, bodyTimeoutMs: 1_000 };
  const reader = new BodyReader(large, new FakeTime(0));
  const piece = Buffer.alloc(mebibyte);
  const before = process.memoryUsage().arrayBuffers;
  const streams = Array.from({ length: 40 }, () => newRequest());
  for (const stream of streams) {
    void reader.read(stream as unknown as IncomingMessage);
    for (let part = 0; part < 3; part += 1) {
      stream.write(piece);
      await setImmediate();
    }
  }
  collectGarbage();
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(40 * mebibyte);
  expect(streams.every(({ destroyed }) => !destroyed)).toBe(true);
});

test("a returned body is freed although its request is still referenced", async () => {
  const reader = new BodyReader(bounds, new FakeTime(0));
  const stream = newRequest().end("0123");
  const body = await reader
    .read(stream as unknown as IncomingMessage)
    .then((it) => new WeakRef(it));
  await setImmediate();
  collectGarbage();
  expect(body.deref()).toBeUndefined();
  expect(stream.listenerCount("error")).toBe(1);
});

test("the address that sends most loses a body first, even if another's body is older", async () => {
  const { begin } = rig();
  const honest = begin("0", "10.0.0.2");
  const first = begin("01234567", "10.0.0.1");
  begin("01234567", "10.0.0.1");
  expect(await first.body).toMatchObject({ type: "busy" });
  honest.stream.end();
  expect(await honest.body).toMatchObject({ type: "whole" });
});

test("after a slow review the reader pauses, so that connections can be accepted", async () => {
  const { whole } = rig();
  const longMs = 100;
  const [endedMs, nextMs] = await Promise.all([
    whole("0").then(() => {
      const beganMs = performance.now();
      while (performance.now() < beganMs + longMs);
      return performance.now();
    }),
    whole("1").then(() => performance.now()),
  ]);
  expect(nextMs - endedMs).toBeGreaterThan(longMs / 2);
});

test("a complete request that waits in the queue is freed when its connection closes", async () => {
  const { begin } = rig();
  for (let other = 0; other < 50; other += 1) begin().stream.end();
  const ended = Array.from({ length: 20 }, () => {
    const { stream } = begin();
    stream.end().once("close", () => stream.socket.emit("close"));
    return new WeakRef(stream);
  });
  await setImmediate();
  collectGarbage();
  expect(ended.filter((it) => it.deref() !== undefined).length).toBe(0);
});
