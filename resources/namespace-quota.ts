/**
 * The share of the operator's memory that one namespace may use. The rest is for the other
 * namespaces and the process itself. The chart's value and the operator's option share this range.
 */
export const namespaceQuotaPercent = { min: 1, default: 12.5, max: 60 } as const;
