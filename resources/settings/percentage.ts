/** Percentages, which manifests and the options of the SDK write alike. */
export const percentagePattern = /^(100|[1-9][0-9]?)%$/;

export const percentageForm = "a percentage from 1% to 100%";

export function isPercentage(value: unknown): boolean {
  return typeof value === "string" && percentagePattern.test(value);
}
