/** The fields that all resources of the API group share: version, kind and metadata. */
import { z } from "zod";
import { refusedWith, tooMany } from "./rule.ts";
import { labelKeyFormat, labelMap } from "./selector.ts";
import type { StringFormat } from "./string-format.ts";

/** A DNS label, so that the name is safe in a URL path. */
export const resourceNamePattern = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/;

export const apiGroup = "spillway.dev";

export const apiVersion = "spillway.dev/v1alpha1";

/** The maximum number of labels, and of annotations, on one resource. */
const maxMetadataEntries = 1_000;

/** The same as a label's key, but case-insensitive. */
export const annotationKeyFormat: StringFormat = {
  pattern: new RegExp(labelKeyFormat.pattern.source, "i"),
  form: "an annotation's key such as example.com/note",
  maxLength: labelKeyFormat.maxLength,
};

const annotationMap = z
  .record(
    z.string().min(1).max(annotationKeyFormat.maxLength).regex(annotationKeyFormat.pattern),
    z
      .string()
      .max(256 * 1024)
      .meta({ description: "An annotation's value." }),
  )
  .refine(
    (it) => Object.keys(it).length <= maxMetadataEntries,
    refusedWith(tooMany(maxMetadataEntries, "annotations")),
  )
  .meta({ description: "Annotations of the resource.", maxProperties: maxMetadataEntries });

/** A metadata field that the API server owns. Accepted so that an exported resource is valid. */
const serverOwned = z.unknown().optional();

const metadata = z
  .strictObject({
    name: z.string().min(1).max(63).regex(resourceNamePattern).meta({
      description: "Name of the resource: a to z, 0 to 9 and hyphens. It is part of URLs.",
    }),
    namespace: z.string().max(63).optional().meta({
      description: "Namespace. With `spillway up`, the folder counts as the namespace.",
    }),
    labels: labelMap("Labels of the resource itself.", maxMetadataEntries).optional(),
    annotations: annotationMap.optional(),
    creationTimestamp: serverOwned,
    deletionGracePeriodSeconds: serverOwned,
    deletionTimestamp: serverOwned,
    finalizers: serverOwned,
    generateName: serverOwned,
    generation: serverOwned,
    managedFields: serverOwned,
    ownerReferences: serverOwned,
    resourceVersion: serverOwned,
    selfLink: serverOwned,
    uid: serverOwned,
  })
  .meta({ description: "Metadata, as of every Kubernetes object." });

interface ResourceParts<Kind extends string, Spec extends z.ZodType, Status extends z.ZodType> {
  readonly kind: Kind;
  readonly spec: Spec;
  /** Written by the operator. A status in a manifest is validated and otherwise ignored. */
  readonly status: Status;
}

/** Builds the schema of a whole resource. */
export function resource<Kind extends string, Spec extends z.ZodType, Status extends z.ZodType>({
  kind,
  spec,
  status,
}: ResourceParts<Kind, Spec, Status>) {
  return z.strictObject({
    apiVersion: z.literal(apiVersion).meta({ description: "Group and version." }),
    kind: z.literal(kind).meta({ description: "Kind." }),
    metadata,
    spec,
    status: status.optional(),
  });
}
