/** Fields of the chart's values that Kubernetes defines. The API server validates them. */
import { z } from "zod";

/** Labels or annotations that users add to ours. */
export function stringMap(description: string) {
  return z.record(z.string(), z.string()).default({}).meta({ description });
}

/** An object that is passed to Kubernetes as it is. */
export function kubernetesRecord(
  description: string,
  value: Readonly<Record<string, unknown>> = {},
) {
  return z
    .looseObject({})
    .default({ ...value })
    .meta({ description });
}

/** A list of objects that are passed to Kubernetes as they are. */
export function kubernetesList(
  description: string,
  value: readonly Readonly<Record<string, unknown>>[] = [],
) {
  return z
    .array(z.looseObject({}))
    .max(64)
    .default([...value])
    .meta({ description });
}
