/** values.yaml and values.schema.json of the chart, made from resources. */
import { stringify } from "yaml";
import { z } from "zod";
import { chartValues } from "./chart-values.ts";
import type { Json } from "../../test/support/manifests.ts";

/** The schema of the values as JSON Schema; draft 7 is what Helm 3 and 4 both read. */
export function valuesSchema(): Json {
  return z.toJSONSchema(chartValues, { target: "draft-7", io: "input" });
}

/** @returns values.schema.json. */
export function valuesSchemaFile(): string {
  return `${JSON.stringify(valuesSchema(), undefined, 2)}\n`;
}

/** @returns values.yaml: each value with its default, and above it what it means. */
export function valuesFile(made: string): string {
  return `# ${made}\n${fieldLines(valuesSchema(), "").join("\n")}\n`;
}

/** Longest line of a comment. */
const columns = 100;

function fieldLines(part: Json, indent: string): string[] {
  const fields = Object.entries<Json>(part.properties ?? {});
  return fields.flatMap(([name, field]) => {
    const comment = commentLines(field.description, indent);
    const above = indent === "" ? ["", ...comment] : comment;
    const isGroup = Object.keys(field.properties ?? {}).length > 0;
    if (isGroup) return [...above, `${indent}${name}:`, ...fieldLines(field, `${indent}  `)];
    const value = stringify({ [name]: field.default ?? {} }).trimEnd();
    return [...above, ...value.split("\n").map((line) => indent + line)];
  });
}

function commentLines(sentences: string, indent: string): string[] {
  const lines: string[] = [];
  let line = `${indent}#`;
  for (const word of sentences.split(" ")) {
    if (line.length + 1 + word.length > columns) {
      lines.push(line);
      line = `${indent}#`;
    }
    line += ` ${word}`;
  }
  return [...lines, line];
}
