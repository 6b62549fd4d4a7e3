/**
 * The PostgreSQL connection settings, and the rules that refuse the fields of a Demand that
 * `store: Postgres` does not support.
 */
import { z } from "zod";
import { propertyOf } from "../../runtime/pure/unknown-value.ts";
import { celRule, refusedWith } from "../schema/rule.ts";

/** The field `postgres` of apps.yaml and of a node's file. */
export const postgresField = z
  .strictObject({
    uriFile: z.string().min(1).max(4_096).meta({
      description: "A file with the address: `postgres://USER:PASSWORD@HOST:PORT/DATABASE`.",
    }),
    caFile: z.string().min(1).max(4_096).optional().meta({
      description:
        "The CA that the server's certificate is verified against. Absent: those of Node.",
    }),
  })
  .meta({
    description:
      "The database of the Demands with `store: Postgres`. Paths are relative to this file.",
  });

export type PostgresFiles = z.output<typeof postgresField>;

const unsupported = {
  problem: "is not supported with store Postgres, whose only limit is the database's disk",
  remedy: "Remove it, or use store Memory.",
};

/**
 * Each field, and the value that it may have although no manifest sets it. Earlier CRDs have stored
 * the two counts under `retention` in every Demand.
 */
const fields: readonly (readonly [path: string, unwritten?: string | number])[] = [
  ["queue.maxJobs", 100_000],
  ["queue.overflow", "Refuse"],
  ["deadLetter.maxJobs"],
  ["retention.maxJobs", 10_000],
  ["retention.maxBytes", "64Mi"],
  ["retention.keys.maxJobs", 100_000],
];

/** These rules of a spec, for zod's `superRefine` and in CEL. */
export const postgresRules = {
  refine: (spec: { readonly store: string }, context: z.core.$RefinementCtx) => {
    if (spec.store !== "Postgres") return;
    const { error: message, params } = refusedWith(unsupported);
    for (const [field, unwritten] of fields) {
      const path = field.split(".");
      const value = path.reduce<unknown>(propertyOf, spec);
      if (value === undefined || value === unwritten) continue;
      context.addIssue({ code: "custom", path, message, params });
    }
  },
  rules: fields.map(([field, unwritten]) => {
    const literal = typeof unwritten === "string" ? `'${unwritten}'` : String(unwritten);
    const names = field.split(".");
    const conditions = [
      "!has(self.store) || self.store != 'Postgres'",
      ...names.map((_, index) => `!has(self.${names.slice(0, index + 1).join(".")})`),
      ...(unwritten === undefined ? [] : [`self.${field} == ${literal}`]),
    ];
    return celRule(conditions.join(" || "), unsupported, field);
  }),
};
