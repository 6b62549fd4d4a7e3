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

describe("a series of events", () => {
  it("begins with one event; the second becomes a count at once", () => {
    const series = new EventSeries();
    expect(series.record(said, 0)).toEqual({ type: "create", series: 1 });
    expect(series.record(said, 1)).toEqual({ type: "count", series: 1, count: 2 });
  });

  it("is written at most once a minute after that, and its last count is not lost", () => {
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

  it("ends by silence: the same said later is a new event", () => {
    const series = new EventSeries();
    series.record(said, 0);
    expect(series.record(said, seriesIdleMs)).toEqual({ type: "create", series: 2 });
  });

  it("is about one object and one thing: another note is another event", () => {
    const series = new EventSeries();
    series.record(said, 0);
    expect(series.record({ ...said, note: "other" }, 0).type).toBe("create");
    expect(series.record({ ...said, regarding: "uid-2" }, 0).type).toBe("create");
  });

  it("drops what one object says beyond its rate, and lets others speak", () => {
    const series = new EventSeries();
    for (let at = 0; at < 25; at++) series.record({ ...said, note: `${at}` }, 0);
    expect(series.record({ ...said, note: "25" }, 0)).toEqual({ type: "dropped", why: "rate" });
    expect(series.record({ ...said, regarding: "uid-2" }, 0).type).toBe("create");
    expect(series.record({ ...said, note: "25" }, 300_000).type).toBe("create");
  });

  it("is forgotten first where there are too many", () => {
    const series = new EventSeries();
    series.record(said, 0);
    for (let at = 0; at < maxSeries; at++) series.record({ ...said, regarding: `other-${at}` }, 0);
    expect(series.record(said, 1).type).toBe("create");
  });
});
