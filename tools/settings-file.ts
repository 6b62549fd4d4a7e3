/**
 * Generates resources/settings/gen/settings.ts: plain types for each resource's settings, and the
 * metadata for parsing them. Both derive from the schemas, so a setting is declared once.
 */
import { schemas } from "../resources/index.ts";
import type { SchemaDocument } from "../resources/schema/schema-document.ts";
import { intOrStringKeyword } from "../resources/schema/count-or-percentage.ts";
import { durationFormat } from "../resources/schema/duration.ts";
import { orderKeyword } from "../resources/schema/order.ts";
import { quantityFormat } from "../resources/schema/quantity.ts";
import { dependentDefaultKeyword } from "../resources/schema/rule.ts";
import type { Field } from "../resources/settings/field.ts";
import { quantityBytes } from "../resources/settings/quantity-bytes.ts";
import { formatKeyword, rangeKeyword } from "../resources/schema/string-format.ts";
import { parseDurationMs } from "../runtime/pure/duration-format.ts";

/** Parts of a spec that a sidecar is told otherwise, or does not carry out. */
const leftOut = {
  Demand: ["contract", "selector", "queue.standbys"],
  Capability: ["contract", "selector", "scale"],
  SessionTier: [
    "front",
    "perPod",
    "relief.expansion",
    "relief.aging",
    "relief.pods",
    "relay",
    "certificates",
  ],
} as const;

/**
 * The defaults of a program without a sidecar, where they differ from a manifest's. No sidecar uses
 * them, because it gets specs whose defaults are filled in.
 */
const programDefaults: Readonly<Record<string, string | number>> = {
  store: "Memory",
  // Each program has its own queue, and so its own connections.
  maxProviders: 10,
};

type Properties = Readonly<Record<string, SchemaDocument>>;

interface Place {
  readonly path: string;
  readonly isLeftOut: (path: string) => boolean;
}

function propertiesOf(record: SchemaDocument): Properties {
  return (record.properties ?? {}) as Properties;
}

function fieldsOf(record: SchemaDocument, { path, isLeftOut }: Place): Field[] {
  const order = record[orderKeyword] as
    | { readonly low: string; readonly high: string; readonly otherwise?: string | number }
    | undefined;
  return Object.entries(propertiesOf(record)).flatMap(([name, part]): Field[] => {
    const at = `${path}${name}`;
    if (isLeftOut(at)) return [];
    const isRequired = record.required?.includes(name) === true;
    const dependent = part[dependentDefaultKeyword] as { readonly otherwise: number } | undefined;
    const otherwise =
      programDefaults[at] ??
      (order?.high === name ? order.otherwise : (dependent?.otherwise ?? part.default));
    const field = fieldOf(
      { name, part: { ...part, default: otherwise }, isRequired },
      at,
      isLeftOut,
    );
    const words = {
      ...(isRequired && field.is !== "group" ? { isRequired } : {}),
      ...(order?.high === name ? { notBelow: order.low } : {}),
    };
    return [{ ...field, ...words }];
  });
}

function fieldOf(
  {
    name,
    part,
    isRequired,
  }: { readonly name: string; readonly part: SchemaDocument; readonly isRequired: boolean },
  path: string,
  isLeftOut: Place["isLeftOut"],
): Field {
  const otherwise = part.default;
  const [min, max] = (part[rangeKeyword] ?? [part.minimum ?? 0, part.maximum ?? 0]) as [
    number,
    number,
  ];
  const text = typeof otherwise === "string" ? { otherwise } : {};
  const amount = (read: (text: string) => number) =>
    typeof otherwise === "string" ? { otherwise: read(otherwise) } : {};
  if (part.type === "object") {
    const fields = fieldsOf(part, { path: `${path}.`, isLeftOut });
    const isOptional = !isRequired && otherwise === undefined;
    return { name, is: "group", fields, ...(isOptional ? { isOptional } : {}) };
  }
  if (part.type === "array") {
    const of = fieldOf(
      { name, part: part.items as SchemaDocument, isRequired: true },
      path,
      isLeftOut,
    );
    return { name, is: "list", of, maxLength: part.maxItems ?? 0 };
  }
  if (part.type === "boolean") return { name, is: "flag", otherwise: otherwise === true };
  if (part.enum !== undefined) {
    const words = part.enum.map((word) => lowered(String(word)));
    return { name, is: "choice", of: words, otherwise: lowered(String(otherwise)) };
  }
  if (part.type === "string") {
    if (part[formatKeyword] === durationFormat.form) {
      return { name, is: "duration", min, max, ...amount(parseDurationMs) };
    }
    if (part[formatKeyword] === quantityFormat.form) {
      return { name, is: "bytes", min, max, ...amount(quantityBytes) };
    }
    return {
      name,
      is: "text",
      pattern: part.pattern ?? "",
      maxLength: part.maxLength ?? 0,
      ...text,
    };
  }
  if (part[intOrStringKeyword] === true) {
    return { name, is: "number", isWhole: true, min, max, orPercentage: true };
  }
  const isWhole = part.type === "integer";
  const number = typeof otherwise === "number" ? { otherwise } : {};
  return { name, is: "number", isWhole, min, max, ...number };
}

function lowered(word: string): string {
  return `${word.slice(0, 1).toLowerCase()}${word.slice(1)}`;
}

/** The sentence above a member: what it means, its bounds and default in the units of settings. */
function commentOf(field: Field, { description = "" }: SchemaDocument): string {
  const meaning = description.replace(/ From \S+ to \S+\.$/, "");
  const unit = { duration: "ms, ", bytes: "bytes, " }[field.is as string] ?? "";
  const range = "min" in field ? ` ${unit}${grouped(field.min)} to ${grouped(field.max)}.` : "";
  const otherwise = "otherwise" in field ? field.otherwise : undefined;
  const raised = "notBelow" in field ? `, or \`${field.notBelow ?? ""}\` if that is more` : "";
  const usual = otherwise === undefined ? "" : ` @default ${grouped(otherwise)}${raised}`;
  return `${meaning}${range === "" ? "" : ` ${range.trimStart()}`}${usual}`;
}

function grouped(value: string | number | boolean): string {
  return typeof value === "number" ? value.toLocaleString("en-US") : JSON.stringify(value);
}

function typeOf(field: Field, part: SchemaDocument): string {
  switch (field.is) {
    case "group":
      return `{\n${membersOf(field.fields, part)}}`;
    case "list":
      return `readonly ${typeOf(field.of, part.items as SchemaDocument)}[]`;
    case "choice":
      return field.of.map((word) => JSON.stringify(word)).join(" | ");
    case "flag":
      return "boolean";
    case "text":
      return "string";
    default:
      return "orPercentage" in field ? `number | \`\${number}%\`` : "number";
  }
}

function membersOf(fields: readonly Field[], record: SchemaDocument): string {
  const members = fields.map((field) => {
    const part = propertiesOf(record)[field.name] ?? {};
    const isRequired = record.required?.includes(field.name) === true;
    const isThere =
      isRequired || field.is === "list" || ("otherwise" in field && field.otherwise !== undefined);
    const isWhole = field.is === "group" ? field.isOptional !== true : isThere;
    const key = field.is === "duration" ? `${field.name}Ms` : field.name;
    const comment = `/** ${commentOf(field, part)} */`;
    return `${comment}\nreadonly ${key}${isWhole ? "" : "?"}: ${typeOf(field, part)};\n`;
  });
  return members.join("");
}

/** @returns the text of the generated file, not formatted. */
export function settingsFile(): string {
  const kinds = Object.entries(leftOut).map(([kind, paths]) => {
    const spec = propertiesOf(schemas[kind as keyof typeof leftOut].document)["spec"] ?? {};
    const isLeftOut = (path: string): boolean => (paths as readonly string[]).includes(path);
    const fields = fieldsOf(spec, { path: "", isLeftOut });
    const name = `${kind}Settings`;
    return `/** ${spec.description ?? ""} */
export interface ${name} {
${membersOf(fields, spec)}}

/** How they are written. */
export const ${lowered(kind)}Settings: Settings<${name}> = { fields: ${JSON.stringify(fields)} };
`;
  });
  return `/** Made from resources/ by \`npm run generate:crds\`. Do not edit. */
import type { Settings } from "../field.ts";

${kinds.join("\n")}`;
}
