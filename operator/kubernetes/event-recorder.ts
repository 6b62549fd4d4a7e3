/**
 * Records events of `events.k8s.io/v1`, which `kubectl describe` shows under an object. Recording
 * never fails and never blocks: an event that cannot be written is counted and dropped.
 */
import type { ApiClient } from "./api-client.ts";
import { isNamespaceTerminating } from "./api-error.ts";
import { EventSeries, type EventWrite, maxSeries } from "./core/event-series.ts";
import type { RuntimeMetrics } from "./metrics.ts";
import type { RuntimeDependencies } from "./dependencies.ts";
import { Scheduler } from "../../runtime/engine/scheduler.ts";
import { resourceType, type ApiObject } from "./resource-type.ts";

export interface ObjectReference {
  readonly apiVersion: string;
  readonly kind: string;
  readonly namespace?: string | undefined;
  readonly name: string;
  readonly uid?: string | undefined;
}

/** An Event. Source: Kubernetes API, `events.k8s.io/v1`. */
export interface Event extends ApiObject {
  readonly eventTime: string;
  readonly reportingController: string;
  readonly reportingInstance: string;
  readonly regarding: ObjectReference;
  readonly related?: ObjectReference;
  readonly type: "Normal" | "Warning";
  readonly reason: string;
  readonly action: string;
  readonly note: string;
  readonly series?: { readonly count: number; readonly lastObservedTime: string };
}

export const events = resourceType<Event>({
  group: "events.k8s.io",
  version: "v1",
  plural: "events",
  kind: "Event",
  namespaced: true,
});

/** An event to record. */
export interface RecordedEvent {
  /** The object that the event is about. */
  readonly regarding: ObjectReference;
  /** A second object that is involved. */
  readonly related?: ObjectReference;
  readonly type: "Normal" | "Warning";
  /** Why it happened, in CamelCase. Truncated to 128 characters. */
  readonly reason: string;
  /** The action that was taken, in CamelCase. Truncated to 128 characters. */
  readonly action: string;
  /** A sentence. Truncated to 1,024 bytes. */
  readonly note: string;
}

export interface EventRecorderOptions {
  /** Name of the controller, for example `example.com/controller`; at most 128 characters. */
  readonly reportingController: string;
  /** This process, for example the pod's name; at most 128 characters. */
  readonly reportingInstance: string;
}

export interface EventRecorderComponents {
  /** A guarded client, so that only the leader writes events. */
  readonly client: ApiClient;
  readonly dependencies: RuntimeDependencies;
  readonly metrics: RuntimeMetrics;
}

/** The API's limits. */
const limits = { wordCharacters: 128, noteBytes: 1_024 } as const;

/** The limit of queued writes. Further ones are dropped. */
const maxQueuedWrites = 256;

interface Written {
  readonly namespace: string;
  /** Resolves to the event's name once it is created, or to undefined if that failed. */
  readonly name: Promise<string | undefined>;
}

/** Writes events in the background, one after the other. */
export class EventRecorder {
  readonly #options: EventRecorderOptions;
  readonly #components: EventRecorderComponents;
  readonly #series = new EventSeries();
  readonly #written = new Map<number, Written>();
  readonly #scheduler: Scheduler;
  #writes: Promise<void> = Promise.resolve();
  #queuedCount = 0;
  #stopped = false;

  constructor(options: EventRecorderOptions, components: EventRecorderComponents) {
    this.#options = options;
    this.#components = components;
    const { clock, timers } = components.dependencies;
    this.#scheduler = new Scheduler({
      clock,
      timers,
      nextDeadlineMs: () => this.#series.nextDeadlineMs(),
      onDeadline: (nowMs) => {
        for (const write of this.#series.advance(nowMs)) this.#count(write);
      },
    });
  }

  /** Records an event; returns at once and never throws. */
  record(event: RecordedEvent): void {
    if (this.#stopped) return;
    const { regarding, type, reason, action, note } = event;
    const subject =
      regarding.uid ?? [regarding.kind, regarding.namespace, regarding.name].join("/");
    const occurrence = { regarding: subject, type, reason, action, note };
    const write = this.#series.record(occurrence, this.#components.dependencies.clock.nowMs());
    if (write.type === "create") this.#create(event, write.series);
    else this.#count(write);
    this.#scheduler.arm();
  }

  /** Stops recording for good, and waits for the queued writes. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#scheduler.close();
    await this.#writes;
  }

  #create(recorded: RecordedEvent, series: number): void {
    const event = this.#eventOf(recorded);
    const { namespace = "default" } = event.metadata;
    const name = this.#enqueue(async () => {
      const created = await this.#components.client.create(events, event);
      return created.metadata.name;
    });
    this.#written.set(series, { namespace, name });
    const oldest = this.#written.keys().next();
    if (this.#written.size > maxSeries && oldest.done !== true) this.#written.delete(oldest.value);
  }

  #count(write: EventWrite): void {
    if (write.type === "dropped") this.#components.metrics.eventsDropped.inc({ reason: write.why });
    if (write.type !== "count") return;
    const written = this.#written.get(write.series);
    if (written === undefined) return;
    const { namespace } = written;
    const series = { count: write.count, lastObservedTime: this.#now() };
    void this.#enqueue(async () => {
      const name = await written.name;
      if (name === undefined) return undefined;
      const patch = { series };
      await this.#components.client.patch(events, { namespace, name }, { type: "merge", patch });
      return name;
    });
  }

  #enqueue(write: () => Promise<string | undefined>): Promise<string | undefined> {
    const { metrics, dependencies } = this.#components;
    if (this.#queuedCount >= maxQueuedWrites) {
      metrics.eventsDropped.inc({ reason: "line" });
      return Promise.resolve(undefined);
    }
    this.#queuedCount += 1;
    const done = this.#writes.then(write).catch((error: unknown) => {
      metrics.eventsDropped.inc({ reason: "failed" });
      if (!isNamespaceTerminating(error)) {
        dependencies.log.warn({ error }, "cannot write an event");
      }
      return undefined;
    });
    this.#writes = done.then(() => {
      this.#queuedCount -= 1;
    });
    return done;
  }

  #eventOf(recorded: RecordedEvent): Event {
    const { regarding, related, type, reason, action, note } = recorded;
    const { reportingController, reportingInstance } = this.#options;
    // Events of cluster-scoped objects go to the namespace `default`.
    const namespace = regarding.namespace ?? "default";
    return {
      metadata: { namespace, name: `${regarding.name.slice(0, 200)}.${this.#suffix()}` },
      eventTime: this.#now(),
      reportingController: truncateWord(reportingController),
      reportingInstance: truncateWord(reportingInstance),
      regarding,
      ...(related === undefined ? {} : { related }),
      type,
      reason: truncateWord(reason),
      action: truncateWord(action),
      note: truncateBytes(note, limits.noteBytes),
    };
  }

  #now(): string {
    const nowEpochMs = this.#components.dependencies.wallClock.nowEpochMs();
    return new Date(nowEpochMs).toISOString().replace(/Z$/, "000Z");
  }

  /** 16 hex digits of time and randomness, so that simultaneous events get different names. */
  #suffix(): string {
    const { random, wallClock } = this.#components.dependencies;
    const time = Math.floor(wallClock.nowEpochMs()).toString(16).slice(-8).padStart(8, "0");
    const randomPart = Math.floor(random.next() * 2 ** 32);
    return time + randomPart.toString(16).padStart(8, "0");
  }
}

function truncateWord(text: string): string {
  return text.slice(0, limits.wordCharacters);
}

/** Truncates at a character boundary. */
function truncateBytes(text: string, maxBytes: number): string {
  const bytes = Buffer.from(text);
  if (bytes.length <= maxBytes) return text;
  const ellipsis = "…";
  const prefix = bytes.subarray(0, maxBytes - Buffer.byteLength(ellipsis)).toString("utf8");
  // A character that was cut in two decodes to the replacement character.
  return `${prefix.replace(/\uFFFD+$/, "")}${ellipsis}`;
}
