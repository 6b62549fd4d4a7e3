/**
 * Field builders for the chart's values. Helm validates them with JSON Schema, so they have no CEL
 * rules, unlike the fields of a resource.
 */
import { z } from "zod";
import { quantityFormat } from "../../resources/index.ts";

interface FieldOptions<T> {
  /** Becomes the comment in values.yaml and the row in the chart's README. */
  readonly description: string;
  readonly default: T;
}

/** @param pattern Anchored at both ends. It decides whether the empty string is allowed. */
export function text(pattern: RegExp, { description, default: value }: FieldOptions<string>) {
  return z.string().max(253).regex(pattern).default(value).meta({ description });
}

export function choice<const T extends string>(
  choices: readonly [T, ...T[]],
  { description, default: value }: FieldOptions<NoInfer<T>>,
) {
  return z.enum<readonly [T, ...T[]]>(choices).meta({ description, default: value }).optional();
}

export function flag(description: string, { default: value }: { readonly default: boolean }) {
  return z.boolean().default(value).meta({ description });
}

/** An unprivileged port. */
export function port(value: number, description: string) {
  return z.int().min(1_024).max(65_535).default(value).meta({ description });
}

/** A byte quantity, in the same format as in a Demand. */
export function bytes(value: string, description: string) {
  return text(quantityFormat.pattern, { description, default: value });
}

/** A Prometheus duration in seconds or minutes. */
export function interval(value: string, description: string) {
  return text(/^[1-9][0-9]{0,3}(s|m)$/, { description, default: value });
}

/** A group of fields. All are optional, because a values file lists only what it overrides. */
export function group<Shape extends z.ZodRawShape>(description: string, shape: Shape) {
  return z.strictObject(shape).meta({ description }).optional();
}

/** @param name The image's name, without a registry. */
export function image(name: string, description: string) {
  return group(description, {
    repository: text(/^[a-z0-9][a-z0-9._:/-]*$/, {
      description: "Name of the image, with the host and path of your registry.",
      default: name,
    }),
    tag: text(/^([A-Za-z0-9_][A-Za-z0-9_.-]{0,127})?$/, {
      description: "Tag of the image, in quotes. Empty means the version of the chart.",
      default: "",
    }),
    digest: text(/^(sha256:[a-f0-9]{64})?$/, {
      description: "Digest of the image, `sha256:…`. It overrides the tag.",
      default: "",
    }),
    pullPolicy: choice(["IfNotPresent", "Always", "Never"], {
      description: "When the image is pulled.",
      default: "IfNotPresent",
    }),
  });
}
