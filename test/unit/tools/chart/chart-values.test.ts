import { describe, expect, test } from "vitest";
import { z } from "zod";
import { settingFormats } from "../../../../operator/injection/index.ts";
import { chartValues } from "../../../../tools/chart/chart-values.ts";
import type { Json } from "../../../support/manifests.ts";

const document: Json = z.toJSONSchema(chartValues, { target: "draft-7", io: "input" });

/** Every place that holds a value, with its schema. */
function leaves(part: Json, path = ""): [string, Json][] {
  return Object.entries<Json>(part.properties).flatMap(([name, field]): [string, Json][] => {
    const place = path === "" ? name : `${path}.${name}`;
    const isGroup = Object.keys(field.properties ?? {}).length > 0;
    return isGroup ? [[place, field], ...leaves(field, place)] : [[place, field]];
  });
}

describe("values of the chart", () => {
  test.each(leaves(document))("%s has a description and a valid default", (place, field) => {
    expect(field.description).toMatch(/[.)]$/);
    if (Object.keys(field.properties ?? {}).length > 0) {
      // A misspelt value is refused, in each group. Defaults stand in its fields.
      expect(field.additionalProperties).toBe(false);
    } else if (place !== "global") {
      expect(field).toHaveProperty("default");
      const values = place
        .split(".")
        .reduceRight<unknown>((inner, name) => ({ [name]: inner }), field.default);
      expect(chartValues.safeParse(values)).toMatchObject({ success: true });
    }
  });

  test("may all be omitted", () => {
    expect(chartValues.safeParse({})).toMatchObject({ success: true });
  });

  test("have sidecar defaults that injection accepts", () => {
    const { sidecar } = document.properties;
    const settings = new Map<string, Json>(Object.entries(sidecar.properties));
    for (const name of ["shmSize", "memoryRequest", "memoryLimit", "cpuRequest", "logLevel"]) {
      const form = new Map(Object.entries(settingFormats)).get(name);
      expect(form?.matches(settings.get(name).default), name).toBe(true);
    }
  });
});
