import { describe, expect, test } from "vitest";
import { customResourceDefinition, definedKinds } from "../../../resources/index.ts";
import type { Json } from "../../support/manifests.ts";

/** Every part of a schema, with its path. */
function parts(part: Json, path = ""): [string, Json][] {
  return [
    [path, part],
    ...Object.entries(part.properties ?? {}).flatMap(([name, field]) =>
      parts(field, `${path}.${name}`),
    ),
    ...(part.items === undefined ? [] : parts(part.items, `${path}[]`)),
    ...(part.additionalProperties === undefined
      ? []
      : parts(part.additionalProperties, `${path}{}`)),
  ];
}

function schemaOf(kind: (typeof definedKinds)[number]): Json {
  return customResourceDefinition(kind).spec.versions[0]?.schema.openAPIV3Schema;
}

describe.each(definedKinds)("the CRD of a %s", (kind) => {
  const schema = schemaOf(kind);
  const all = parts(schema);

  test("uses only the keywords that a structural schema allows", () => {
    const allowed = /^(type|description|default|format|pattern|enum|items|properties|required)$/;
    const bounds = /^(minimum|maximum|minLength|maxLength|maxItems|maxProperties|minItems)$/;
    const extension = /^(additionalProperties|x-kubernetes-[a-z-]+)$/;
    for (const [path, part] of all) {
      for (const word of Object.keys(part)) {
        const isKnown = [allowed, bounds, extension].some((words) => words.test(word));
        expect(isKnown, `${path} has ${word}`).toBe(true);
      }
      expect(part.additionalProperties, path).not.toBe(false);
    }
  });

  test("gives every Spillway field a description and limits", () => {
    for (const [path, part] of all) {
      if (path.startsWith(".metadata")) continue;
      expect(part.description, `${path} has no description`).toMatch(/\.$/);
      if (part.type === "string" && !/^\.(apiVersion|kind)$/.test(path)) {
        expect(part.maxLength ?? part.enum, `${path} is unbounded`).toBeDefined();
      }
      if (part.type === "array") expect(part.maxItems, path).toBeDefined();
      if (part.additionalProperties !== undefined) expect(part.maxProperties, path).toBeDefined();
      if (part.type === "integer") expect([path, part.format]).toEqual([path, widthOf(part)]);
      if (part.type === "integer" || part.type === "number") {
        expect([part.minimum, part.maximum], path).toEqual([
          expect.any(Number),
          expect.any(Number),
        ]);
      }
    }
  });

  test("restricts no metadata field except the name", () => {
    expect(Object.keys(schema.properties.metadata)).toEqual(["type", "properties"]);
    expect(Object.keys(schema.properties.metadata.properties)).toEqual(["name"]);
  });

  test("uses `pattern` only for the name and for condition types and reasons", () => {
    const patterns = all.filter(([, part]) => part.pattern !== undefined).map(([path]) => path);
    expect(patterns).toEqual([
      ".metadata.name",
      ".status.conditions[].type",
      ".status.conditions[].reason",
    ]);
  });

  test("has printer columns and selectable fields only for fields that exist", () => {
    const [version] = customResourceDefinition(kind).spec.versions;
    const known = all.map(([path]) => path);
    const shown = [
      ...(version?.additionalPrinterColumns ?? []),
      ...(version?.selectableFields ?? []),
    ];
    for (const { jsonPath } of shown) {
      const path = jsonPath.replace(/\[\?\([^)]*\)\]/, "[]");
      if (path !== ".metadata.creationTimestamp") expect(known).toContain(path);
    }
    expect(version?.selectableFields.length).toBeLessThanOrEqual(8);
  });
});

function widthOf(part: Json): string {
  return part.maximum <= 2 ** 31 - 1 ? "int32" : "int64";
}

test("an object's default includes its nested defaults, because rules validate it as it is", () => {
  const { retry } = schemaOf("Demand").properties.spec.properties;
  const { maxAttempts, backoff } = retry.properties;
  expect(retry.default).toEqual({ maxAttempts: maxAttempts.default, backoff: backoff.default });
  expect(backoff.default.factor).toBe(backoff.properties.factor.default);
});

test("the API server stores no default under retention or deadLetter, and explain names each", () => {
  const { retention, deadLetter } = schemaOf("Demand").properties.spec.properties;
  const all = [...parts(retention, "retention"), ...parts(deadLetter, "deadLetter")];
  expect(all.filter(([, part]) => "default" in part).map(([path]) => path)).toEqual([]);
  expect(retention.properties.keys.properties.maxAge.description).toContain('default is "24h"');
});
