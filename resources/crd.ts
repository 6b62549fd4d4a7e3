/**
 * Generates the CustomResourceDefinitions from the schemas. Only this file knows the rules for
 * structural schemas. `npm run generate:crds` writes the result to crds/, where it is committed.
 *
 * Source: Kubernetes, "Extend the Kubernetes API with CustomResourceDefinitions".
 */
import { schemas } from "./check.ts";
import { type PrintedColumn, printedColumns } from "./printed-columns.ts";
import { dependentDefaultKeyword } from "./schema/rule.ts";
import { apiGroup } from "./schema/resource.ts";
import { type SchemaDocument, unstoredDefaultsKeyword } from "./schema/schema-document.ts";
import { orderKeyword } from "./schema/order.ts";
import { exampleKeyword, formatKeyword, rangeKeyword } from "./schema/string-format.ts";
import { sharingRules } from "./tier/per-pod.ts";

interface KindNames {
  readonly plural: string;
  readonly singular: string;
  readonly shortName: string;
  /** For `kubectl explain`. */
  readonly description: string;
  /** The fields for `kubectl get --field-selector`. At most 8, and none inside a list. */
  readonly selectableFields: readonly string[];
}

/** The fields behind the subresource `scale`, which `kubectl scale` and autoscalers use. */
const relayScale = {
  specReplicasPath: ".spec.relay.replicas",
  statusReplicasPath: ".status.relays",
  labelSelectorPath: ".status.relaySelector",
} as const;

const contractFields = ["json", "sqs", "request", "response"].map((it) => `.spec.contract.${it}`);

const kinds = {
  Demand: {
    plural: "demands",
    singular: "demand",
    shortName: "dmd",
    description:
      "A Demand is a job queue. The selected pods add jobs to it, and workers take them.",
    selectableFields: [...contractFields, ".spec.paused"],
  },
  Capability: {
    plural: "capabilities",
    singular: "capability",
    shortName: "cap",
    description: "A Capability says which work the selected pods can do, and how they get it.",
    selectableFields: [
      ...contractFields,
      ".spec.scale.targetRef.kind",
      ".spec.scale.targetRef.name",
    ],
  },
  SessionTier: {
    plural: "sessiontiers",
    singular: "sessiontier",
    shortName: "tier",
    description:
      "A SessionTier keeps sessions, such as logins, in the memory of the selected pods.",
    selectableFields: [".spec.table.entryCount", ".spec.table.entrySizeBytes"],
  },
} as const satisfies Readonly<Record<string, KindNames>>;

/** The kinds that have a CRD. */
export type DefinedKind = keyof typeof kinds;

export const definedKinds = [
  "Demand",
  "Capability",
  "SessionTier",
] as const satisfies readonly DefinedKind[];

/** The names of the kinds in API paths and RBAC rules. */
export const resourcePlurals = definedKinds.map((kind) => kinds[kind].plural);

/** A CRD as plain JSON for `kubectl apply`. */
export interface CustomResourceDefinition {
  readonly apiVersion: "apiextensions.k8s.io/v1";
  readonly kind: "CustomResourceDefinition";
  readonly metadata: { readonly name: string };
  readonly spec: {
    readonly group: string;
    readonly scope: "Namespaced";
    readonly names: {
      readonly kind: string;
      readonly listKind: string;
      readonly plural: string;
      readonly singular: string;
      readonly shortNames: readonly string[];
      readonly categories: readonly string[];
    };
    readonly versions: readonly {
      readonly name: string;
      readonly served: boolean;
      readonly storage: boolean;
      readonly schema: { readonly openAPIV3Schema: SchemaDocument };
      readonly subresources: {
        readonly status: Readonly<Record<string, never>>;
        readonly scale?: typeof relayScale;
      };
      readonly additionalPrinterColumns: readonly PrintedColumn[];
      readonly selectableFields: readonly { readonly jsonPath: string }[];
    }[];
  };
}

/** Builds the CRD of a kind. The result is not cached: each call walks the whole schema. */
export function customResourceDefinition(kind: DefinedKind): CustomResourceDefinition {
  const { plural, singular, shortName, selectableFields } = kinds[kind];
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `${plural}.${apiGroup}` },
    spec: {
      group: apiGroup,
      scope: "Namespaced",
      names: {
        kind,
        listKind: `${kind}List`,
        plural,
        singular,
        shortNames: [shortName],
        categories: ["all", "spillway"],
      },
      versions: [
        {
          name: "v1alpha1",
          served: true,
          storage: true,
          schema: { openAPIV3Schema: resourceSchema(kind) },
          subresources: { status: {}, ...(kind === "SessionTier" && { scale: relayScale }) },
          additionalPrinterColumns: printedColumns[kind],
          selectableFields: selectableFields.map((jsonPath) => ({ jsonPath })),
        },
      ],
    },
  };
}

/** Descriptions of the standard fields, for `kubectl explain`. */
const apiVersionDescription = "API version of the object.";
const kindDescription = "Kind of the object.";

/** The schema of a whole resource. A CRD may restrict only `name` in the metadata. */
export function resourceSchema(kind: DefinedKind): SchemaDocument {
  const { spec, metadata, status } = properties(schemas[kind].document);
  const { name } = properties(metadata);
  return {
    type: "object",
    description: kinds[kind].description,
    required: ["spec"],
    ...(kind === "SessionTier" && { "x-kubernetes-validations": sharingRules }),
    properties: {
      apiVersion: { type: "string", description: apiVersionDescription },
      kind: { type: "string", description: kindDescription },
      metadata: { type: "object", properties: { name: structural(name ?? {}) } },
      spec: structural(spec ?? {}),
      status: structural(status ?? {}),
    },
  };
}

function properties(part: SchemaDocument | undefined): Readonly<Record<string, SchemaDocument>> {
  const entries = Object.entries(part?.properties ?? {});
  return Object.fromEntries(
    entries.flatMap(([name, field]) => (typeof field === "object" ? [[name, field] as const] : [])),
  );
}

const maxInt32 = 2 ** 31 - 1;

/** Keywords that `structural` converts separately or drops. */
const omittedKeywords: ReadonlySet<string> = new Set([
  "properties",
  "items",
  "additionalProperties",
  "default",
  formatKeyword,
  rangeKeyword,
  exampleKeyword,
  orderKeyword,
  dependentDefaultKeyword,
  unstoredDefaultsKeyword,
]);

/**
 * Converts a schema to the form that a CRD requires. It drops `additionalProperties: false`
 * (unknown fields are pruned, or refused by strict validation) and patterns that a CEL rule checks
 * with a better message. It gives each integer a `format`.
 */
function structural(part: SchemaDocument): SchemaDocument {
  const { items, additionalProperties } = part;
  const keywords = Object.entries(part).filter(([keyword]) => {
    if (keyword === "pattern") return !Object.hasOwn(part, formatKeyword);
    return !omittedKeywords.has(keyword);
  });
  const fields = Object.entries(properties(part)).map(([name, field]): [string, SchemaDocument] => [
    name,
    structural(field[unstoredDefaultsKeyword] === true ? withoutDefaults(field) : field),
  ]);
  return {
    ...Object.fromEntries<unknown>(keywords),
    ...(part.default === undefined ? {} : { default: deepDefault(part) }),
    ...(part.type === "integer" ? { format: integerFormat(part) } : {}),
    // The API server drops empty `properties`, and its copy is compared with this one.
    ...(fields.length === 0 ? {} : { properties: Object.fromEntries(fields) }),
    ...(isSchema(items) ? { items: structural(items) } : {}),
    ...(isSchema(additionalProperties)
      ? { additionalProperties: structural(additionalProperties) }
      : {}),
  };
}

/** Moves each default into its description, where `kubectl explain` still shows it. */
function withoutDefaults({ default: value, ...part }: SchemaDocument): SchemaDocument {
  const fields = Object.entries(properties(part)).map(
    ([name, field]) => [name, withoutDefaults(field)] as const,
  );
  if (fields.length > 0) return { ...part, properties: Object.fromEntries(fields) };
  if (value === undefined) return part;
  return { ...part, description: `${part.description} The default is ${JSON.stringify(value)}.` };
}

/** A default with its nested defaults. The API server validates it before it fills those in. */
function deepDefault(part: SchemaDocument): unknown {
  if (part.type !== "object") return part.default;
  const inside = Object.entries(properties(part)).flatMap(([name, field]) =>
    field.default === undefined ? [] : [[name, deepDefault(field)] as const],
  );
  return {
    ...Object.fromEntries(inside),
    ...(typeof part.default === "object" ? part.default : {}),
  };
}

function isSchema(
  part: SchemaDocument["items"] | SchemaDocument["additionalProperties"],
): part is SchemaDocument {
  return typeof part === "object" && !Array.isArray(part);
}

function integerFormat({ maximum = Infinity }: SchemaDocument): "int32" | "int64" {
  return maximum <= maxInt32 ? "int32" : "int64";
}
