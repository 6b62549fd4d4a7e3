/** `spec.indexes` of a SessionTier. Each entry defines one search index, like FT.CREATE. */
import { z } from "zod";
import { celRule, hasUniqueNames, refusedWith, sameNames, uniqueNames } from "../schema/rule.ts";
import { formattedField, type StringFormat } from "../schema/string-format.ts";

const nameFormat: StringFormat = {
  pattern: /^[-A-Za-z0-9_:.]+$/,
  form: "a name of letters, digits and - _ : . such as sessions",
  maxLength: 63,
};

const fieldNameFormat: StringFormat = {
  pattern: /^[A-Za-z0-9_]+$/,
  form: "a name of letters, digits and _ such as user",
  maxLength: 63,
};

const pathFormat: StringFormat = {
  pattern: /^(\$(\.[^.[\]*]+|\["[^"\\]+"\]|\[[0-9]{1,4}\]|\[\*\]){1,16}|[^$].*)$/,
  form: "a path such as $.user or $.roles[*], or the name of a hash field",
  maxLength: 128,
};

const prefixFormat: StringFormat = {
  pattern: /^([^:]*:){1,4}$/,
  form: "a prefix that ends in a colon and has at most four, such as sess:",
  maxLength: 128,
};

const separatorFormat: StringFormat = {
  pattern: /^[ -~]$/,
  form: "one ASCII character such as ;",
  maxLength: 1,
};

const noDimensions = { problem: "is a Vector without dimensions", remedy: "Add dimensions." };
const mixedPaths = {
  problem: "has both JSON paths and hash fields",
  remedy: "Make one index for strings that hold JSON, and another for hashes.",
};

const field = z
  .strictObject({
    name: formattedField(fieldNameFormat, { description: "Its name in queries." }),
    path: formattedField(pathFormat, { description: "Where a session has its value." }),
    type: z
      .enum(["Tag", "Numeric", "Text", "Vector"])
      .default("Tag")
      .meta({ description: "How it is searched." }),
    separator: formattedField(separatorFormat, {
      description: "Splits the value of a Tag. Default: a comma in a hash, and none in JSON.",
    }).optional(),
    caseSensitive: z.boolean().default(false).meta({ description: "Whether a Tag's case counts." }),
    dimensions: z.int().min(1).max(4_096).optional().meta({ description: "Length of a Vector." }),
    metric: z
      .enum(["Cosine", "L2", "IP"])
      .default("Cosine")
      .meta({ description: "Distance between Vectors." }),
  })
  .refine((it) => it.type !== "Vector" || it.dimensions !== undefined, refusedWith(noDimensions))
  .meta({
    description: "One field.",
    "x-kubernetes-validations": [
      celRule("self.type != 'Vector' || has(self.dimensions)", noDimensions),
    ],
  });

const fields = z
  .array(field)
  .min(1)
  .max(32)
  .refine(hasUniqueNames, refusedWith(sameNames))
  .refine(
    (all) => new Set(all.map(({ path }) => path.startsWith("$"))).size <= 1,
    refusedWith(mixedPaths),
  )
  .meta({
    description: "The fields that queries can use.",
    "x-kubernetes-validations": [
      uniqueNames,
      celRule(
        "self.all(f, f.path.startsWith('$')) || self.all(f, !f.path.startsWith('$'))",
        mixedPaths,
      ),
    ],
  });

const index = z
  .strictObject({
    name: formattedField(nameFormat, { description: "Its name in searches." }),
    database: z.int().min(0).max(15).default(0).meta({
      description: "The Redis database whose keys it covers. HTTP and the SDK write to 0.",
    }),
    prefixes: z
      .array(formattedField(prefixFormat, { description: "One prefix." }))
      .max(8)
      .default([])
      .meta({ description: "It covers the keys that begin with one of these. Empty: all keys." }),
    fields,
  })
  .meta({ description: "One index." });

export const indexesField = z
  .array(index)
  .max(16)
  .refine(hasUniqueNames, refusedWith(sameNames))
  .meta({
    description:
      "Indexes for searches, besides those of FT.CREATE. They need `redis`. You can change them " +
      "at any time, and they cover existing sessions at once.",
    "x-kubernetes-validations": [uniqueNames],
  });
