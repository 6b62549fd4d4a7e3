import { Writable } from "node:stream";
import { describe, expect, test } from "vitest";
import type { FastifyReply } from "fastify";
import { EventStream, StreamRegistry } from "../../../../../sidecar/http/server/event-stream.ts";
import { apiLimits } from "../../../../../sidecar/http/limits.ts";
import { apiMetrics } from "../../../../../sidecar/http/metrics.ts";
import { ByteBudget } from "../../../../../runtime/byte-budget.ts";
import { createMetrics } from "../../../../../runtime/index.ts";
import { FakeClock } from "../../../../support/fake-clock.ts";
import { FakeTime } from "../../../../support/fake-time.ts";

/** A response whose client takes bytes only when told. */
class FakeResponse extends Writable {
  readonly written: string[] = [];
  status = 0;
  #taken: (() => void)[] = [];
  taking = true;

  constructor() {
    super({ highWaterMark: 64, decodeStrings: false });
  }

  override _write(chunk: string, _encoding: string, done: () => void): void {
    this.written.push(chunk);
    if (this.taking) done();
    else this.#taken.push(done);
  }

  /** The client takes what waits, and everything from now on. */
  take(): void {
    this.taking = true;
    for (const done of this.#taken.splice(0)) done();
  }

  writeHead(status: number): void {
    this.status = status;
  }

  flushHeaders(): void {
    // Headers have no weight here.
  }
}

function fixture() {
  const time = new FakeTime();
  const exposition = createMetrics();
  const clock = new FakeClock();
  const components = {
    clock,
    timers: time,
    metrics: exposition.register(apiMetrics),
    budget: new ByteBudget(1_000_000),
  };
  const response = new FakeResponse();
  const reply = { hijack: () => undefined, raw: response } as unknown as FastifyReply;
  let closed = 0;
  const stream = new EventStream(reply, components, () => (closed += 1));
  return { time, clock, exposition, components, response, reply, stream, closed: () => closed };
}

const event = (n: number) => () => ({
  event: "e",
  data: { n, pad: "x".repeat(100) },
});

describe("an event stream", () => {
  test("writes event and data in one line of JSON", () => {
    const { stream, response } = fixture();
    stream.push(() => ({ event: "outcome", data: { text: "a\nb" } }));
    stream.push(() => ({ event: "presence", data: 1 }));
    expect(response.status).toBe(200);
    expect(response.written.join("")).toBe(
      'event: outcome\ndata: {"text":"a\\nb"}\n\nevent: presence\ndata: 1\n\n',
    );
  });

  test("sends a keep-alive every 15 s", async () => {
    const { time, response } = fixture();
    await time.elapse(3 * apiLimits.streamKeepAliveMs);
    expect(response.written).toEqual(Array.from({ length: 3 }, () => ": still here\n\n"));
  });

  test("renders no events under backpressure, and resumes in order", async () => {
    const { stream, response, time } = fixture();
    response.taking = false;
    let rendered = 0;
    for (let n = 0; n < 10; n++) {
      stream.push(() => {
        rendered += 1;
        return event(n)();
      });
    }
    expect(rendered).toBe(1);
    response.take();
    await time.elapse(0);
    await new Promise(setImmediate);
    expect(rendered).toBe(10);
    const ids = [...response.written.join("").matchAll(/"n":(\d)/g)].map(([, id]) => Number(id));
    expect(ids).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
  });

  test("yields to the event loop between events that are slow to render", async () => {
    const { time, clock, stream, response } = fixture();
    const seen: string[] = [];
    const slow = (name: string) => () => {
      clock.advance(30);
      seen.push(name);
      time.after(0, () => seen.push("others"));
      return { event: "e", data: 1 };
    };
    for (const name of ["a", "b", "c", "d", "e"]) stream.push(slow(name));
    expect(seen).toEqual(["a", "b"]);
    await time.elapse(0);
    expect(seen.join(" ")).toBe("a b others others c d others others e others");
    expect(response.written.join("").match(/data/g)).toHaveLength(5);
  });

  test("takes at most a quarter of the budget for a client that does not read", async () => {
    const { stream, response, components } = fixture();
    const pending = { render: event(1), sizeBytes: 100_000 };
    response.taking = false;
    expect([1, 2, 3].map(() => stream.tryPush(pending))).toEqual([true, true, false]);
    const pushed = stream.pushWhenRead(pending);
    response.take();
    expect(await pushed).toBe(true);
    stream.end();
    expect(components.budget.usedBytes).toBe(0);
  });

  test("disconnects a client that reads nothing for 30 s, once, and counts it", async () => {
    const { stream, response, time, closed, exposition } = fixture();
    response.taking = false;
    stream.push(event(1));
    await time.elapse(apiLimits.streamStallMs - 1);
    expect(response.destroyed).toBe(false);
    await time.elapse(1);
    expect(response.destroyed).toBe(true);
    expect(closed()).toBe(1);
    expect(await exposition.expose()).toContain(
      'spillway_api_clients_cut_off_total{kind="stream"} 1',
    );
    expect(time.timerCount).toBe(0);
  });

  test("does not disconnect a slow client that is still reading", async () => {
    const { stream, response, time } = fixture();
    for (let n = 0; n < 5; n++) {
      response.taking = false;
      stream.push(event(n));
      await time.elapse(apiLimits.streamStallMs - 1);
      response.take();
      await new Promise(setImmediate);
    }
    await time.elapse(apiLimits.streamStallMs);
    expect(response.destroyed).toBe(false);
  });

  test("writes nothing after it is closed, and closes only once", async () => {
    const { stream, response, time, closed } = fixture();
    stream.end();
    stream.end();
    stream.push(event(1));
    await time.elapse(60_000);
    expect(response.written).toEqual([]);
    expect(closed()).toBe(1);
  });

  test("closes when the client resets the connection", async () => {
    const { response, closed } = fixture();
    response.destroy(new Error("ECONNRESET"));
    await new Promise(setImmediate);
    expect(closed()).toBe(1);
  });
});

describe("the stream registry", () => {
  test("counts open streams, and closes them all", async () => {
    const { components, exposition } = fixture();
    const book = new StreamRegistry(components);
    let closed = 0;
    for (let n = 0; n < 3; n++) {
      const reply = { hijack: () => undefined, raw: new FakeResponse() } as unknown as FastifyReply;
      book.open(reply, () => (closed += 1));
    }
    expect(await exposition.expose()).toContain("spillway_api_streams 3");
    book.endAll();
    expect(closed).toBe(3);
  });
});
