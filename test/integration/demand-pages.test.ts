/** Checks the example Demands in the documentation of queues. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { check, schemas } from "../../resources/index.ts";
import { blocksOf } from "../tidy/page-rules.ts";
import { top } from "../tidy/tree.ts";

test.for(["queues", "tenants", "keys-and-limits", "providers"].map((it) => `docs/jobs/${it}.md`))(
  "each Demand in %s is valid",
  (path) => {
    const demands = blocksOf(readFileSync(join(top, path), "utf8"))
      .filter(({ text }) => text.includes("kind: Demand"))
      .flatMap(({ text }) => parseAllDocuments(text).map((it) => it.toJS()))
      .filter(({ kind }) => kind === "Demand");
    expect(demands).not.toEqual([]);
    for (const demand of demands) expect(check(schemas.Demand, demand)).toMatchObject({ ok: true });
  },
);
