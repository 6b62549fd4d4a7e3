/** docs/reference/resources.md, made from resources. */
import {
  conditionReasons,
  conditionTypes,
  customResourceDefinition,
  type DefinedKind,
  definedKinds,
  schemas,
} from "../../resources/index.ts";
import type { PrintedColumn } from "../../resources/printed-columns.ts";
import type { Json } from "../../test/support/manifests.ts";
import { table } from "./page-table.ts";

/** Head of a table of `fieldRows`. */
export const fieldHead = ["field", "type and bounds", "default", "meaning"] as const;

/** Rows of a field and of everything below it. */
export function fieldRows(part: Json, path: string, initial: string): string[][] {
  const row = [`\`${path}\``, typeText(part), initial, part.description];
  const fields = Object.entries<Json>(part.properties ?? {}).flatMap(([name, field]) =>
    fieldRows(field, path === "" ? name : `${path}.${name}`, defaultText(part, name)),
  );
  const isRecord = part.items?.type === "object";
  const items = isRecord ? fieldRows(part.items, `${path}[]`, "").slice(1) : [];
  return [row, ...fields, ...items];
}

/** What a field of a record is when it is not written. */
function defaultText(record: Json, name: string): string {
  if ((record.required ?? []).includes(name)) return "*required*";
  const { low, high, otherwise } = record["x-order"] ?? {};
  if (high === name && otherwise !== undefined)
    return `\`${otherwise}\`, or \`${low}\` if that is more`;
  const { default: value = record.properties[name]["x-dependent-default"]?.otherwise } =
    record.properties[name];
  return value === undefined || typeof value === "object" ? "" : `\`${String(value)}\``;
}

function typeText(part: Json): string {
  if (part.enum !== undefined) return part.enum.map((word: string) => `\`${word}\``).join(", ");
  switch (part.type) {
    case "integer":
      return `whole number${range(part)}`;
    case "number":
      return `number${range(part)}`;
    case "boolean":
      return "true or false";
    case "array":
      return `list, at most ${grouped(part.maxItems)}`;
    case "object":
      return part.additionalProperties?.type === "string"
        ? `map of strings, at most ${grouped(part.maxProperties)}`
        : "object";
    default:
      return textType(part);
  }
}

function textType(part: Json): string {
  if (part.format === "date-time") return "time, RFC 3339";
  const form: unknown = part["x-form"];
  return typeof form === "string" ? form : `string, at most ${grouped(part.maxLength)} characters`;
}

function range({ minimum, maximum }: Json): string {
  // A count or a generation: what bounds it is no news to anybody.
  if (maximum > 1e9) return "";
  return `, ${grouped(minimum)} to ${grouped(maximum)}`;
}

function grouped(count: number): string {
  return count.toLocaleString("en-US");
}

/** Rules that a field's own type does not show: between fields, and against what was before. */
function ruleRows(part: Json, path: string): string[][] {
  const rules: Json[] = part["x-kubernetes-validations"] ?? [];
  const rows = rules
    .filter(({ message }) => !/^(is malformed|is out of range|has an invalid name)/.test(message))
    .map(({ fieldPath = "", message }) => [`\`${path}${fieldPath}\``, message]);
  const fields = Object.entries<Json>(part.properties ?? {}).flatMap(([name, field]) =>
    ruleRows(field, `${path}.${name}`),
  );
  return [
    ...rows,
    ...fields,
    ...(part.items === undefined ? [] : ruleRows(part.items, `${path}[]`)),
  ];
}

function columnRow({ name, jsonPath, description, priority }: PrintedColumn): string[] {
  return [
    `\`${name.toUpperCase()}\``,
    `\`${jsonPath}\``,
    priority === undefined ? "" : "`-o wide`",
    description,
  ];
}

function kindSection(kind: DefinedKind): string {
  const { names, versions } = customResourceDefinition(kind).spec;
  const [version] = versions;
  const schema: Json = version?.schema.openAPIV3Schema;
  const spec: Json = (schemas[kind].document as Json).properties.spec;
  const { status } = schema.properties;
  const fields = (version?.selectableFields ?? []).map(
    ({ jsonPath }) => `\`${jsonPath.slice(1)}\``,
  );
  return `## ${kind}

${schema.description} \`kubectl get ${names.plural}\`, \`${names.shortNames.join("`, `")}\`.

### Spec of a ${kind}

${table(fieldHead, fieldRows(spec, "spec", "").slice(1))}

More rules, and what you see if you break one:

${table(["field", "message"], ruleRows(spec, "spec"))}

### Status of a ${kind}

The operator writes it. \`kubectl apply\` cannot change it.

${table(
  ["field", "type", "meaning"],
  fieldRows(status, "status", "")
    .slice(1)
    .map(([path = "", type = "", , meaning = ""]) => [path, type, meaning]),
)}

### Columns of \`kubectl get ${names.shortNames.join("")}\`

${table(["column", "field", "only with", "meaning"], (version?.additionalPrinterColumns ?? []).map(columnRow))}

Fields for \`--field-selector\`: ${fields.join(", ")}.
`;
}

/** @returns docs/reference/resources.md: every field, condition and reason. */
export function resourcesPage(made: string): string {
  const words = (list: Readonly<Record<string, string>>): string[][] =>
    Object.entries(list).map(([word, sentence]) => [`\`${word}\``, sentence]);
  return `${made}

# Resources

These are the fields of a Demand, a Capability and a SessionTier. You can use the same manifests in a cluster and with
\`spillway up\` on one machine. Both check them by the same rules.
[The file of a node](#the-file-of-a-node) is at the end.

The API group is \`spillway.dev/v1alpha1\`. \`kubectl get spillway\` lists all three kinds. The chart installs their definitions. You can
also install them alone: \`kubectl apply --server-side -f crds/\`.

${definedKinds.map(kindSection).join("\n")}
## Conditions

The operator writes conditions into the status. Each has a type, a status (\`True\`, \`False\` or \`Unknown\`), a reason, a message, and
the generation of the spec that it describes (\`observedGeneration\`). These are all types and reasons.

${table(["type", "`True` means"], words(conditionTypes))}

${table(["reason", "meaning and what to do"], words(conditionReasons))}

## The file of a node

\`spillway run\` reads this file. [Without Kubernetes](../operations/without-kubernetes.md) has examples. Paths are relative to the file.

${table(fieldHead, fieldRows(schemas.node.document, "", "").slice(1))}
`;
}
