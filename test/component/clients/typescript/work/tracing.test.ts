/** The SDK's spans, as OpenTelemetry's own SDK and in-memory exporter see them. */
import { join } from "node:path";
import { setImmediate as nextTick } from "node:timers/promises";
import { type StringValue, StringValueSchema as Text } from "@bufbuild/protobuf/wkt";
import { context, SpanKind, SpanStatusCode, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import {
  InMemorySpanExporter,
  SimpleSpanProcessor,
  TracerProvider,
} from "@opentelemetry/sdk-trace";
import { expect, onTestFinished, test } from "vitest";
import {
  Capability,
  type CapabilityFunction,
  Demand,
  RejectError,
} from "../../../../../clients/typescript/index.ts";
import { sidecarHost, TestSidecar, textNode } from "../../../../support/sdk-host.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";
import { testApp } from "../../../../unit/clients/typescript/work/test-app.ts";

const traceId = "0af7651916cd43dd8448eb211c80319c";
const spanId = "b7ad6b7169203331";
const traceparent = `00-${traceId}-${spanId}-01`;

/** Registers a provider for one test. @returns the finished spans with a name. */
function register({ hasContextManager = true } = {}) {
  const exporter = new InMemorySpanExporter();
  const spanProcessors = [new SimpleSpanProcessor({ exporter })];
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors }));
  if (hasContextManager) context.setGlobalContextManager(new AsyncLocalStorageContextManager());
  onTestFinished(() => {
    trace.disable();
    context.disable();
  });
  return (name: string) => exporter.getFinishedSpans().filter((span) => span.name === name);
}

function inSpan<Result>(name: string, task: () => Promise<Result>): Promise<Result> {
  return trace.getTracer("test").startActiveSpan(name, (span) => task().finally(() => span.end()));
}

/** A producer and a worker on a socket. By default the result is the worker's `traceparent`. */
async function start(
  work: CapabilityFunction<StringValue, StringValue> = (_, it) => ({ value: it.traceparent ?? "" }),
) {
  const sidecar = new TestSidecar(join(temporaryFolder(), "app.sock"));
  await sidecar.start(textNode());
  const host = sidecarHost(sidecar.socketPath);
  const options = { name: "texts", request: Text, response: Text };
  const demand = host.run(() => new Demand(options));
  const capability = host.run(() => new Capability(options, work));
  onTestFinished(async () => {
    await Promise.all([demand.close(), capability.close()]);
    await host.close();
    await sidecar.stop();
  });
  demand.announce();
  return demand;
}

test("one trace leads from the caller through the add and the attempt into the function", async () => {
  const spans = register();
  const demand = await start(async (job) => {
    await nextTick();
    return inSpan("query", async () => job);
  });
  const ticket = await inSpan("request", async () =>
    demand.addWorkItem({ value: "a" }, { kind: "page" }),
  );
  await ticket.outcome;

  const chain = ["request", "send texts", "process texts", "query"].flatMap(spans);
  expect(chain).toHaveLength(4);
  expect(new Set(chain.map((span) => span.spanContext().traceId)).size).toBe(1);
  expect(chain.slice(1).map((span) => span.parentSpanContext?.spanId)).toEqual(
    chain.slice(0, -1).map((span) => span.spanContext().spanId),
  );
  const kinds = { send: SpanKind.PRODUCER, process: SpanKind.CONSUMER };
  for (const [operation, kind] of Object.entries(kinds)) {
    const [span] = spans(`${operation} texts`);
    expect([span?.kind, span?.status.code]).toEqual([kind, SpanStatusCode.UNSET]);
    expect(span?.attributes).toEqual({
      "messaging.system": "spillway",
      "messaging.destination.name": "texts",
      "messaging.operation.name": operation,
      "messaging.operation.type": operation,
      "messaging.message.id": await ticket.id,
      "spillway.job.kind": "page",
    });
  }
});

test("the option traceparent is the parent of the add, unless it is malformed", async () => {
  const spans = register();
  const demand = await start();
  await inSpan("request", async () => {
    await demand.addWorkItem({}, { traceparent }).outcome;
    await demand.addWorkItem({}, { traceparent: "nonsense" }).outcome;
  });
  expect(spans("send texts").map((span) => span.parentSpanContext)).toMatchObject([
    { traceId, spanId, isRemote: true },
    { spanId: spans("request")[0]?.spanContext().spanId },
  ]);
});

test("a trace that is not sampled has no spans, and the worker learns that", async () => {
  const spans = register();
  const demand = await start();
  const { outcome } = demand.addWorkItem({}, { traceparent: `00-${traceId}-${spanId}-00` });
  const value = expect.stringMatching(new RegExp(`^00-${traceId}-\\w{16}-00$`));
  expect(await outcome).toMatchObject({ result: { value } });
  expect(["send texts", "process texts"].flatMap(spans)).toEqual([]);
});

test("each attempt has a span with the code of its error", async () => {
  const spans = register();
  const demand = await start((_, { attempt }) => {
    throw attempt === 1 ? new TypeError("a bug") : new RejectError("NEVER", "It cannot be done.");
  });
  await demand.addWorkItem({}).outcome;
  const attempts = spans("process texts");
  expect(attempts.map((span) => [span.attributes["error.type"], span.status])).toEqual([
    ["TypeError", { code: SpanStatusCode.ERROR }],
    ["NEVER", { code: SpanStatusCode.ERROR }],
  ]);
  expect(spans("send texts")).toMatchObject([{ status: { code: SpanStatusCode.UNSET } }]);
});

test("the children of a batch continue their parent's trace, and a wait is no error", async () => {
  const spans = register();
  const { environment, demand, worker } = await testApp({
    demands: { mails: { queue: { maxJobs: 2 } } },
  });
  const mails = demand("mails");
  worker("mails", () => null);
  worker("parents", (_request, job) => job.batch("send", mails, [1, 2]));
  await demand("parents").add(null, { traceparent });
  await environment.advance(1_000);

  expect(spans("process mails").map((span) => span.spanContext().traceId)).toEqual([
    traceId,
    traceId,
  ]);
  expect(spans("process parents").length).toBeGreaterThan(1);
  const codes = ["process parents", "send mails"].flatMap(spans).map(({ status }) => status.code);
  expect(codes).not.toContain(SpanStatusCode.ERROR);
});

test("a refused add has a span with the code of the refusal, and no message id", async () => {
  const spans = register();
  const demand = await start();
  await demand.addWorkItem({}, { priority: -1 }).outcome;
  const [span] = spans("send texts");
  expect(span?.status.code).toBe(SpanStatusCode.ERROR);
  expect(span?.attributes["error.type"]).toBe("INVALID_ARGUMENT");
  expect(span?.attributes).not.toHaveProperty(["messaging.message.id"]);
});

test("a job without a trace does not join the one in which the worker was made", async () => {
  const spans = register();
  const demand = await inSpan("start", () => start());
  const provider = trace.getTracerProvider();
  trace.disable();
  const { outcome } = demand.addWorkItem({});
  trace.setGlobalTracerProvider(provider);
  await outcome;
  expect(spans("process texts").map((span) => span.parentSpanContext)).toEqual([undefined]);
});

test("without a context manager, the attempt still continues the trace of its add", async () => {
  const spans = register({ hasContextManager: false });
  await (await start()).addWorkItem({}).outcome;
  expect(spans("process texts")).toMatchObject([
    { parentSpanContext: { spanId: spans("send texts")[0]?.spanContext().spanId ?? "missing" } },
  ]);
});

test("without a provider, the worker gets the option traceparent unchanged", async () => {
  const { outcome } = (await start()).addWorkItem({}, { traceparent });
  expect(await outcome).toMatchObject({ result: { value: traceparent } });
});
