/**
 * Each module declares its metrics as data in a file `metrics.ts`, from which
 * docs/reference/metrics.md is generated. They are registered where the process is wired up.
 * Declaring has no side effect, and there is no global registry. Source:
 * https://github.com/siimon/prom-client (15).
 */
import { monitorEventLoopDelay } from "node:perf_hooks";
import {
  Counter as PromCounter,
  Gauge as PromGauge,
  Histogram as PromHistogram,
  Registry,
  collectDefaultMetrics,
} from "prom-client";
import { RuntimeError } from "../runtime-error.ts";

export interface MetricDeclaration {
  readonly kind: "counter" | "gauge" | "histogram";
  /** `spillway_MODULE_NOUN[_UNIT][_total]`. Counters end in `_total`, and units are base units. */
  readonly name: string;
  /** One sentence: what is counted. */
  readonly help: string;
  /** Label names; each value comes from a small closed set or a configured name. */
  readonly labels: readonly string[];
  /** Upper bounds of a histogram's buckets, ascending. @default prom-client's, 5 ms … 10 s */
  readonly buckets?: readonly number[];
}

/** The declarations of a module, keyed by the names that its code uses. */
export interface MetricSet<D extends Readonly<Record<string, MetricDeclaration>>> {
  /** The module's folder, for the docs: `sidecar/http`. */
  readonly module: string;
  readonly declarations: D;
}

/** Values of the declared labels. */
export type Labels<D extends MetricDeclaration> = Readonly<Record<D["labels"][number], string>>;

export interface Counter<D extends MetricDeclaration> {
  /** @param by 0 or more. @default 1 */
  inc(labels: Labels<D>, by?: number): void;
}

export interface Gauge<D extends MetricDeclaration> {
  set(labels: Labels<D>, value: number): void;
  /** Removes all series. Call it before a collection sets those that still exist. */
  reset(): void;
}

/** An observation takes about 1 µs. */
export interface Histogram<D extends MetricDeclaration> {
  observe(labels: Labels<D>, value: number): void;
}

/** The handle of a registered metric. */
export type Handle<D extends MetricDeclaration> = D["kind"] extends "counter"
  ? Counter<D>
  : D["kind"] extends "gauge"
    ? Gauge<D>
    : Histogram<D>;

/** The handles of a registered set. */
export type Handles<D extends Readonly<Record<string, MetricDeclaration>>> = {
  readonly [K in keyof D]: Handle<D[K]>;
};

/** The cardinality limit of a metric. Further label values share one series, `other`. */
export const maxSeriesPerMetric = 1_000;

const namePattern = /^spillway_[a-z0-9]+(_[a-z0-9]+)*$/;

/**
 * Validates a module's declarations, without registering them.
 * @throws {RuntimeError} `METRIC_INVALID` for a malformed name or a counter without `_total`.
 */
export function declareMetrics<const D extends Readonly<Record<string, MetricDeclaration>>>(
  module: string,
  declarations: D,
): MetricSet<D> {
  for (const { kind, name, help } of Object.values(declarations)) {
    if (!namePattern.test(name) || (kind === "counter") !== name.endsWith("_total")) {
      throw new RuntimeError("METRIC_INVALID", `metric name ${name} does not fit its kind ${kind}`);
    }
    if (help.length === 0) throw new RuntimeError("METRIC_INVALID", `metric ${name} has no help`);
  }
  return { module, declarations };
}

/** The metrics of one process or one embedded node. */
export interface Metrics {
  /** @throws {RuntimeError} `METRIC_DECLARED_TWICE` when a name is taken. */
  register<D extends Readonly<Record<string, MetricDeclaration>>>(set: MetricSet<D>): Handles<D>;
  /** Registers a callback that runs before each scrape, for gauges that mirror state. */
  onCollect(collect: () => void): void;
  /** @returns the Prometheus text format. */
  expose(): Promise<string>;
  /** Media type of `expose`. */
  readonly contentType: string;
}

export interface MetricsOptions {
  /** Adds prom-client's process metrics (memory, CPU, event-loop lag). @default false */
  readonly processMetrics?: boolean;
}

type AnyLabels = Readonly<Record<string, string>>;

/** Enforces `maxSeriesPerMetric`, whatever labels callers pass. */
function limitSeries(labelNames: readonly string[]) {
  const [first, ...rest] = labelNames;
  const known = new Set<string>();
  const other = Object.fromEntries(labelNames.map((name) => [name, "other"]));
  const limit = (labels: AnyLabels): AnyLabels => {
    if (first === undefined) return labels;
    // With one label, no string is allocated. Histograms run this twice for each job.
    let key = labels[first] ?? "";
    for (const name of rest) key += `\u0000${labels[name] ?? ""}`;
    if (known.has(key)) return labels;
    if (known.size >= maxSeriesPerMetric) return other;
    known.add(key);
    return labels;
  };
  const clear = (): void => {
    known.clear();
  };
  return { within: limit, forget: clear };
}

interface AnyHandle {
  inc(labels: AnyLabels, by?: number): void;
  set(labels: AnyLabels, value: number): void;
  reset(): void;
  observe(labels: AnyLabels, value: number): void;
}

/** Creates a handle with the methods of all kinds. The declared kind decides which ones compile. */
function createHandle(registry: Registry, declaration: MetricDeclaration): AnyHandle {
  const { kind, name, help } = declaration;
  const labelNames = [...declaration.labels];
  const { within: limit, forget: clear } = limitSeries(labelNames);
  const settings = { name, help, labelNames, registers: [registry] };
  const wrongKind = (): never => {
    throw new RuntimeError("METRIC_INVALID", `metric ${name} is a ${kind}`);
  };
  const unsupported: AnyHandle = {
    inc: wrongKind,
    set: wrongKind,
    reset: wrongKind,
    observe: wrongKind,
  };
  switch (kind) {
    case "counter": {
      const counter = new PromCounter(settings);
      return { ...unsupported, inc: (labels, by = 1) => counter.inc(limit(labels), by) };
    }
    case "gauge": {
      const gauge = new PromGauge(settings);
      return {
        ...unsupported,
        set: (labels, value) => gauge.set(limit(labels), value),
        reset: () => {
          gauge.reset();
          clear();
        },
      };
    }
    case "histogram": {
      const buckets = declaration.buckets;
      const histogram = new PromHistogram({
        ...settings,
        ...(buckets === undefined ? {} : { buckets: [...buckets] }),
      });
      return {
        ...unsupported,
        observe: (labels, value) => histogram.observe(limit(labels), value),
      };
    }
    default: {
      const never: never = kind;
      throw new RuntimeError("METRIC_INVALID", `unknown kind ${String(never)}`);
    }
  }
}

/** The sampling interval of the event loop's delay. */
const lagSampleMs = 250;

/**
 * Adds the default metrics of prom-client, except its quantiles of the event loop's delay. For
 * these it wakes the process 100 times a second, which was half of an idle sidecar's CPU time.
 * With a longer interval it would report the interval as delay.
 */
export function addProcessMetrics(registry: Registry): void {
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: 3_600_000 });
  for (const { name } of registry.getMetricsAsArray()) {
    if (/^nodejs_eventloop_lag_\w+_seconds$/.test(name)) registry.removeSingleMetric(name);
  }
  const intervals = monitorEventLoopDelay({ resolution: lagSampleMs });
  const lag = new PromGauge({
    name: "nodejs_eventloop_lag_max_seconds",
    help: "The longest delay of the event loop since the last scrape, of four samples a second.",
    registers: [],
    collect() {
      this.set(Math.max(0, intervals.max / 1e9 - lagSampleMs / 1_000));
      intervals.reset();
      // A process that nobody scrapes need not wake up for samples.
      intervals.enable();
    },
  });
  registry.registerMetric(lag);
}

/** Creates an empty registry: one for each process or embedded node. */
export function createMetrics(options: MetricsOptions = {}): Metrics {
  const registry = new Registry();
  const collectors: (() => void)[] = [];
  if (options.processMetrics === true) addProcessMetrics(registry);

  // The overload gives each handle the type of its declared kind.
  function register<D extends Readonly<Record<string, MetricDeclaration>>>(
    set: MetricSet<D>,
  ): Handles<D>;
  function register(set: MetricSet<Readonly<Record<string, MetricDeclaration>>>): unknown {
    const handles: Record<string, AnyHandle> = {};
    for (const [key, declaration] of Object.entries(set.declarations)) {
      if (registry.getSingleMetric(declaration.name) !== undefined) {
        const message = `metric ${declaration.name} of ${set.module} is registered already`;
        throw new RuntimeError("METRIC_DECLARED_TWICE", message);
      }
      handles[key] = createHandle(registry, declaration);
    }
    return handles;
  }

  return {
    register,
    onCollect: (collect) => {
      collectors.push(collect);
    },
    expose: async () => {
      for (const collect of collectors) collect();
      return registry.metrics();
    },
    contentType: registry.contentType,
  };
}
