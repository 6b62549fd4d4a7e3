import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import type { HistoryPoint } from "../api.ts";
import { formatNumber } from "./format.ts";
import { formatClock } from "./text/dates.ts";
import { Table } from "./table.tsx";
import type { Quantity } from "./ticks.ts";
import { Value } from "./values.tsx";

export interface ChartSpec {
  readonly title: string;
  readonly quantity: Quantity;
  readonly series: readonly {
    readonly label: string;
    readonly field: keyof HistoryPoint;
    /** The name of a colour in page.css. */
    readonly colour: "blue" | "amber" | "green" | "red" | "violet";
  }[];
}

const heightPx = 150;

/** A young history is not stretched over the whole width. */
const minSpanSeconds = 300;

const darkScheme = matchMedia("(prefers-color-scheme: dark)");

/** A chart, with the values under the pointer as its legend, and the same data as a table. */
export function Chart(props: { readonly spec: ChartSpec; readonly of: readonly HistoryPoint[] }) {
  const { spec, of: points } = props;
  const { title, series } = spec;
  const { format } = spec.quantity;
  const [pointedIndex, setPointedIndex] = useState<number>();
  const [isTableOpen, setTableOpen] = useState(false);
  const frame = usePlot(spec, points, setPointedIndex);
  const pointed = points[pointedIndex ?? -1];
  const shown = pointed ?? points.findLast((it) => series.some(({ field }) => it[field] !== null));
  const columns = [
    { title: "Time", cell: ({ startAtMs }: HistoryPoint) => formatClock(startAtMs) },
    ...series.map(({ label, field }) => ({
      title: label,
      kind: "number" as const,
      cell: (point: HistoryPoint) => <Value of={point[field]} format={format} />,
    })),
  ];
  return (
    <div class="card chart">
      <div class="chart-head">
        <h3>{title}</h3>
        <ul class="legend">
          {series.map(({ label, field, colour }) => (
            <li key={label} class={colour}>
              {label} <Value of={shown?.[field] ?? null} format={format} />
            </li>
          ))}
        </ul>
      </div>
      <div ref={frame} class="plot" role="img" aria-label={`${title}, as a chart`} />
      <details onToggle={(event) => setTableOpen(event.currentTarget.open)}>
        <summary aria-label={`${title}, as a table`}>As a table</summary>
        {isTableOpen && (
          <Table
            label={title}
            columns={columns}
            rows={points.toReversed()}
            keyOf={(point) => String(point.startAtMs)}
          />
        )}
      </details>
    </div>
  );
}

/** Draws into the returned element, and again when its width or the colour scheme changes. */
function usePlot(
  spec: ChartSpec,
  points: readonly HistoryPoint[],
  onPoint: (index: number | undefined) => void,
) {
  const frame = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  useEffect(() => {
    const element = frame.current;
    if (element === null) return undefined;
    const made = new uPlot(plotOptions(spec, element, onPoint), undefined, element);
    plot.current = made;
    const resizes = new ResizeObserver(() => {
      made.setSize({ width: element.clientWidth, height: heightPx });
    });
    resizes.observe(element);
    const repaint = (): void => made.redraw(true, true);
    darkScheme.addEventListener("change", repaint);
    return () => {
      darkScheme.removeEventListener("change", repaint);
      resizes.disconnect();
      made.destroy();
    };
  }, [spec]);
  useEffect(() => {
    const values = spec.series.map(({ field }) => points.map((point) => point[field]));
    const times = points.map(({ startAtMs }) => startAtMs / 1_000);
    plot.current?.setData([times, ...values]);
  }, [spec, points]);
  return frame;
}

function plotOptions(
  { series, quantity }: ChartSpec,
  element: HTMLElement,
  onPoint: (index: number | undefined) => void,
): uPlot.Options {
  const style = getComputedStyle(element);
  const paint = (name: string) => () => style.getPropertyValue(`--${name}`);
  const axis = { stroke: paint("muted"), font: `11px ${style.fontFamily}`, ticks: { show: false } };
  let yTicks = quantity.ticks(0);
  const yRange = (highest: number | null): [number, number] => {
    yTicks = quantity.ticks(highest ?? 0);
    return [0, yTicks.at(-1)?.value ?? 1];
  };
  return {
    width: element.clientWidth,
    height: heightPx,
    padding: [8, 16, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, points: { show: false } },
    hooks: { setCursor: [({ cursor }) => onPoint(cursor.idx ?? undefined)] },
    scales: {
      x: { range: ({ data: [times] }) => timeRange(times) },
      y: { range: (_, __, highest) => yRange(highest) },
    },
    axes: [
      {
        ...axis,
        size: 26,
        space: 70,
        incrs: [60, 120, 300, 600, 900, 1_800],
        grid: { show: false },
        values: (_, ticks) => ticks.map((seconds) => formatClock(seconds * 1_000).slice(0, 5)),
      },
      {
        ...axis,
        size: 58,
        grid: { stroke: paint("line"), width: 1 },
        splits: () => yTicks.map(({ value }) => value),
        values: () => yTicks.map(({ label }) => label),
      },
    ],
    series: [
      {},
      ...series.map(({ colour }) => ({
        stroke: paint(colour),
        width: 2,
        // A value between two gaps has no line, so it needs a point.
        points: { show: true, size: 4, width: 0, fill: paint(colour) },
      })),
    ],
  };
}

/** The limits that uPlot suggests for a single point are days apart. */
function timeRange(seconds: ArrayLike<number> = []): [number, number] {
  const last = seconds[seconds.length - 1] ?? 0;
  return [Math.min(seconds[0] ?? 0, last - minSpanSeconds), last];
}

const trendSteps = 30;

/** Small bars for a row of a table. A step of 0 has a flat one. */
export function Trend({ of }: { readonly of: readonly number[] }) {
  if (of.length === 0) return <Value of={null} />;
  const highest = Math.max(...of);
  const bars = of.map((value, index) => {
    const x = (trendSteps - of.length + index) * 4 + 2;
    return `M${x} 22v-${1 + (value / (highest || 1)) * 20}`;
  });
  const label = `At most ${formatNumber(highest)} attempts in 30 s`;
  return (
    <svg class="trend" viewBox="0 0 120 22" role="img" aria-label={label}>
      <title>{label}</title>
      <path class="floor" d="M0 21.5h120" />
      <path d={bars.join("")} />
    </svg>
  );
}
