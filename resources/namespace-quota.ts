/**
 * The share of the operator's memory that one namespace may use, for the chart's value and the
 * operator's option. The rest is for the other namespaces and for the process itself.
 */
export const namespaceQuotaPercent = { min: 1, default: 12.5, max: 60 } as const;
