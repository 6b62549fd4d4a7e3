/**
 * Shared setup for tests of operator/kubernetes: dependencies with fake time, a client and
 * resources.
 */
import {
  ApiClient,
  type ApiObject,
  type LogLine,
  resourceType,
  RuntimeMetrics,
  type RuntimeDependencies,
} from "../../../operator/kubernetes/index.ts";
import type { FakeApiServer } from "../../support/fake-api-server.ts";
import { FakeTime } from "../../support/fake-time.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

/** A namespaced resource of tests. */
export interface Widget extends ApiObject {
  readonly spec?: { readonly size: number };
}

/** Where Widgets live. */
export const widgets = resourceType<Widget>({
  group: "example.com",
  version: "v1",
  plural: "widgets",
  kind: "Widget",
  namespaced: true,
});

/** Path of the Widgets of namespace `default`. */
export const widgetsPath = "/apis/example.com/v1/namespaces/default/widgets";

/** A Widget of namespace `default`. */
export function widget(name: string, size = 1): Widget {
  return { metadata: { namespace: "default", name }, spec: { size } };
}

/** The dependencies of a test. */
export interface RuntimeRig {
  readonly time: FakeTime;
  /** The wall clock; a test may set it. */
  readonly wall: { epochMs: number };
  readonly dependencies: RuntimeDependencies;
  readonly metrics: RuntimeMetrics;
  /** The logged messages. */
  readonly lines: string[];
  /** A client of a fake server. */
  client(server: FakeApiServer): ApiClient;
}

/** Builds dependencies with a fake clock and seeded random numbers. */
export function runtimeRig(seed = 1): RuntimeRig {
  const time = new FakeTime();
  const wall = { epochMs: Date.parse("2026-01-01T00:00:00Z") };
  const lines: string[] = [];
  const metrics = new RuntimeMetrics();
  const line: LogLine = (_fields, message) => lines.push(message);
  const dependencies: RuntimeDependencies = {
    clock: time,
    // Runs with the fake time; `epochMs` is where it began.
    wallClock: { nowEpochMs: () => wall.epochMs + time.nowMs() },
    random: new SeededRandom(seed),
    timers: time,
    immediate: (callback: () => void) => time.afterTick(callback),
    log: { info: line, warn: line, error: line },
  };
  const client = (server: FakeApiServer): ApiClient =>
    ApiClient.connect(server.credentials(), { dependencies, metrics });
  return { time, wall, dependencies, metrics, lines, client };
}

/** @returns the value of one series in the Prometheus text; undefined if it is not there. */
export async function seriesOf(
  metrics: RuntimeMetrics,
  name: string,
  ...labels: readonly string[]
): Promise<number | undefined> {
  const lines = (await metrics.expose()).split("\n");
  const line = lines.find(
    (text) =>
      (text.startsWith(`${name}{`) || text.startsWith(`${name} `)) &&
      labels.every((label) => text.includes(label)),
  );
  return line === undefined ? undefined : Number(line.slice(line.lastIndexOf(" ") + 1));
}
