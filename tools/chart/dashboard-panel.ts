/** Describes a panel of the Grafana dashboard. `dashboard.ts` renders the panels. */

/** One line, or one number, of a panel. */
export interface Query {
  /** PromQL; `$namespace` and `$demand` are the reader's choice, regular expressions. */
  readonly expr: string;
  /** Name of the line; `{{label}}` is a label's value. */
  readonly legend: string;
}

/** One panel. */
export interface PanelSpec {
  readonly title: string;
  /** What it tells and when to look closer, one sentence. */
  readonly about: string;
  /** `number`: the present value, four to a line; `lines`: over time, two to a line. */
  readonly kind: "number" | "lines";
  /** Grafana's name of the unit. */
  readonly unit: "short" | "s" | "percentunit" | "ops" | "bytes" | "reqps";
  readonly queries: readonly Query[];
}

/** Panels under one heading. */
export interface RowSpec {
  readonly title: string;
  readonly panels: readonly PanelSpec[];
}

/** Label matcher: the namespaces that the reader chose. */
export const ofNamespace = 'namespace=~"$namespace"';
