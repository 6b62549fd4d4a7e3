import { describe, expect, it } from "vitest";
import {
  EventSeries,
  maxSeries,
  seriesIdleMs,
  seriesWriteMs,
} from "../../../../../operator/kubernetes/core/event-series.ts";

const said = {
  regarding: "uid-1",
  type: "Normal",
  reason: "Up",
  action: "Start",
  note: "",
} as const;

describe("an event series", () => {
  it("creates an event first, and writes a count at once on the first repeat", () => {
    const series = new EventSeries();
    expect(series.record(said, 0)).toEqual({ type: "create", series: 1 });
    expect(series.record(said, 1)).toEqual({ type: "count", series: 1, count: 2 });
  });

  it("then writes at most once a minute, and does not lose the last count", () => {
    const series = new EventSeries();
    series.record(said, 0);
    series.record(said, 1);
    for (let at = 2; at < 100; at++) expect(series.record(said, at)).toEqual({ type: "nothing" });
    expect(series.nextDeadlineMs()).toBe(1 + seriesWriteMs);
    expect(series.advance(seriesWriteMs)).toEqual([]);
    const last = { type: "count", series: 1, count: 100 };
    expect(series.advance(1 + seriesWriteMs)).toEqual([last]);
    expect(series.nextDeadlineMs()).toBe(Infinity);
  });

  it("expires when idle, so a later repeat creates a new event", () => {
    const series = new EventSeries();
    series.record(said, 0);
    expect(series.record(said, seriesIdleMs)).toEqual({ type: "create", series: 2 });
  });

  it("does not include events with another note or another object", () => {
    const series = new EventSeries();
    series.record(said, 0);
    expect(series.record({ ...said, note: "other" }, 0).type).toBe("create");
    expect(series.record({ ...said, regarding: "uid-2" }, 0).type).toBe("create");
  });

  it("drops an object's events over the rate limit without affecting other objects", () => {
    const series = new EventSeries();
    for (let at = 0; at < 25; at++) series.record({ ...said, note: `${at}` }, 0);
    expect(series.record({ ...said, note: "25" }, 0)).toEqual({ type: "dropped", why: "rate" });
    expect(series.record({ ...said, regarding: "uid-2" }, 0).type).toBe("create");
    expect(series.record({ ...said, note: "25" }, 300_000).type).toBe("create");
  });

  it("is evicted, oldest first, when there are too many series", () => {
    const series = new EventSeries();
    series.record(said, 0);
    for (let at = 0; at < maxSeries; at++) series.record({ ...said, regarding: `other-${at}` }, 0);
    expect(series.record(said, 1).type).toBe("create");
  });
});
