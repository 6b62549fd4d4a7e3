/**
 * OpenTelemetry spans for adds and attempts, by the messaging conventions.
 *
 * `@opentelemetry/api` is optional, and there is no way to import it only if it is there:
 * `await import` breaks `require("spillway")`, and `createRequire` finds nothing in a bundle. So we
 * import only its types. Every copy of version 1 registers the program's tracer provider and
 * context manager under one global symbol, so that all copies in a process share them, and we read
 * them there. A program without a provider pays for one property lookup in each add and attempt.
 *
 * Source: opentelemetry.io/docs/specs/semconv/messaging/messaging-spans, and `global-utils.ts` and
 * `context-utils.ts` of the package.
 */
import type {
  Context,
  ContextManager,
  Span,
  SpanContext,
  SpanKind,
  SpanStatusCode,
  TracerProvider,
} from "@opentelemetry/api";
import { validTraceparent } from "../../../runtime/pure/trace-context.ts";

const registryKey: unique symbol = Symbol.for("opentelemetry.js.api.1");
const spanKey = Symbol.for("OpenTelemetry Context Key SPAN");

interface Registry {
  readonly trace?: TracerProvider;
  readonly context?: ContextManager;
}

const globals: object & { readonly [registryKey]?: Registry } = globalThis;

const kinds: { send: SpanKind.PRODUCER; process: SpanKind.CONSUMER } = { send: 3, process: 4 };
const errorStatus: SpanStatusCode.ERROR = 2;

/** The span of an add or of an attempt. */
export interface JobSpan {
  /** Its W3C trace context, or that of its parent if tracing is suppressed. */
  readonly traceparent: string | undefined;
  /** Calls a function with the span active. */
  run<Result>(task: () => Result): Result;
  /**
   * @param id undefined if the job was refused.
   * @param errorCode undefined if it succeeded. Messages stay out, because they may quote payloads.
   */
  end(id: string | undefined, errorCode: string | undefined): void;
}

/**
 * Starts the span `send NAME` or `process NAME`.
 * @param job its `traceparent` is the span's parent. Without a valid one, an add continues the
 *   active span, and an attempt begins a new trace.
 * @returns undefined if the program has registered no tracer provider.
 */
export function startSpan(
  operation: "send" | "process",
  name: string,
  job: { readonly traceparent?: string | undefined; readonly kind?: string | undefined },
): JobSpan | undefined {
  const registry = globals[registryKey];
  if (registry?.trace === undefined) return undefined;
  const { traceparent, kind } = job;
  const manager = registry.context;
  // The context that is active when a job arrives is that of the code that opened the connection.
  const base = (operation === "send" ? manager?.active() : undefined) ?? contextOf(new Map());
  const remote = parseTraceparent(traceparent);
  const parent = remote === undefined ? base : base.setValue(spanKey, remoteSpan(remote));
  const attributes = {
    "messaging.system": "spillway",
    "messaging.destination.name": name,
    "messaging.operation.name": operation,
    "messaging.operation.type": operation,
    ...(kind !== undefined && { "spillway.job.kind": kind }),
  };
  const span = registry.trace
    .getTracer("spillway")
    .startSpan(`${operation} ${name}`, { kind: kinds[operation], attributes }, parent);
  return {
    traceparent: formatTraceparent(span.spanContext()) ?? traceparent,
    run: (task) =>
      manager === undefined ? task() : manager.with(parent.setValue(spanKey, span), task),
    end(id, errorCode) {
      if (id !== undefined) span.setAttribute("messaging.message.id", id);
      if (errorCode !== undefined) {
        span.setAttribute("error.type", errorCode).setStatus({ code: errorStatus });
      }
      span.end();
    },
  };
}

function parseTraceparent(text: string | undefined): SpanContext | undefined {
  const [, traceId, spanId, flags] = validTraceparent(text)?.split("-") ?? [];
  if (traceId === undefined || spanId === undefined || flags === undefined) return undefined;
  return { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true };
}

function formatTraceparent({ traceId, spanId, traceFlags }: SpanContext): string | undefined {
  return validTraceparent(`00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, "0")}`);
}

/** An immutable context, like the package's `ROOT_CONTEXT`. */
function contextOf(values: ReadonlyMap<symbol, unknown>): Context {
  const setValue = (key: symbol, value: unknown): Context =>
    contextOf(new Map(values).set(key, value));
  return {
    getValue: (key) => values.get(key),
    setValue,
    deleteValue: (key) => setValue(key, undefined),
  };
}

/** A span of another process, which records nothing here, like those of `trace.wrapSpanContext`. */
function remoteSpan(context: SpanContext): Span {
  const ignore = (): Span => span;
  const span: Span = {
    spanContext: () => context,
    isRecording: () => false,
    setAttribute: ignore,
    setAttributes: ignore,
    addEvent: ignore,
    addLink: ignore,
    addLinks: ignore,
    setStatus: ignore,
    updateName: ignore,
    recordException: ignore,
    end: ignore,
  };
  return span;
}
