import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { encodeHash } from "../../../../../sidecar/sessions/protocol/hash-value.ts";
import { documentOf } from "../../../../../sidecar/sessions/search/documents.ts";
import { match } from "../../../../../sidecar/sessions/search/engine/index.ts";
import { planSearch } from "../../../../../sidecar/sessions/search/search-plan.ts";
import { SessionKeys, toLatin1 } from "../../../../../sidecar/sessions/keys/session-keys.ts";

const tier = { keys: new SessionKeys({ low: 1, high: 2 }), tagPaths: ["$.user"] };
const vector = "v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC";
const hashes = `SCHEMA user TAG roles TAG n NUMERIC a TEXT b TEXT ${vector} L2`;
const json = `ON JSON SCHEMA $["user"] AS user TAG $.r[*] AS roles TAG $.c.n AS n NUMERIC`;

type Word = string | Buffer;

function plan(args: readonly Word[], definition = hashes, type: "search" | "aggregate" = "search") {
  const index = { database: 0, definition: definition.split(" ").map((it) => Buffer.from(it)) };
  return planSearch({ type, index, args: args.map((it) => Buffer.from(it)) }, tier);
}

function problemOf(...given: Parameters<typeof plan>): string {
  const planned = plan(...given);
  return planned.ok ? "accepted" : planned.problem;
}

/** @param record The fields of a hash, or JSON. */
function cellsOf(
  args: readonly Word[],
  record: Record<string, Word> | string,
  definition?: string,
) {
  const isHash = typeof record !== "string";
  const planned = plan(args, definition ?? (isHash ? hashes : json));
  if (!planned.ok) throw new Error(planned.problem);
  const value = isHash
    ? encodeHash(new Map(Object.entries(record).map(([name, it]) => [name, Buffer.from(it)])))
    : Buffer.from(record);
  const { request } = planned.value;
  const document = documentOf({ value, isHash }, request.schema);
  return document && match(request, document);
}

const floats = (...numbers: number[]) => Buffer.from(Float32Array.from(numbers).buffer);

describe("query matching", () => {
  const ann = { user: "Ann,x", roles: "Admin , a.b", n: "1.5", a: "Über-Fox/9", b: "zed" };

  test.each([
    ["@roles:{admin}", "@roles:{adm}"],
    [String.raw`@roles:{no | a\.b}`, "@roles:{a|b}"],
    ['@roles:{"a.b"}', '@roles:{"a*"}'],
    [String.raw`@user:{Ann\,x}`, String.raw`@user:{Ann | ann\,x}`],
    ["@n:[1.5 +inf]", "@n:[(1.5 +inf]"],
    ["@n:[-inf 1.5]", "@n:[-inf (1.5]"],
    ["über fox zed", "@a:(über zed)"],
    ["@a|b:(üb* *ed *o*)", "*üb | ed* | *rf*"],
    ["no no | zed", "no (no | zed)"],
    ["-no zed", "-(no | zed)"],
  ])("%s matches, and %s does not", (matching, other) => {
    expect([cellsOf([matching], ann), cellsOf([other], ann)]).toEqual([[], undefined]);
  });

  test("neither a parameter nor a stored value is read as syntax", () => {
    expect(cellsOf(["@roles:{$p}", "PARAMS", "2", "p", "adm*"], ann)).toBeUndefined();
    expect(cellsOf(["@roles:{$p}", "PARAMS", "2", "p", "x} | *"], { roles: "x} | *" })).toEqual([]);
    expect(cellsOf(["@roles:{admin}"], { roles: "x\0admin" })).toBeUndefined();
  });

  test("JSON is searched by paths, and a number in redis.tags is a tag", () => {
    const session = '{"user":9007199254740993,"r":["a,b",true],"c":{"n":[1,5]}}';
    const query = String.raw`@user:{9007199254740993} @roles:{a\,b} @roles:{true} @n:[4 6]`;
    expect(cellsOf([query], session)).toEqual([]);
  });

  test.each<string | Record<string, Word>>([
    '{"c":{"n":"5"}}',
    '{"r":[5]}',
    "5",
    "{",
    { n: "soon" },
    { v: "short" },
  ])("the record %j is not indexed", (record) => expect(cellsOf(["*"], record)).toBeUndefined());

  test.each([
    ["L2", 20],
    ["IP", -2],
    ["COSINE", 0.4],
  ])("the %s distance equals that of RediSearch", (metric, distance) => {
    const args = ["*=>[KNN 1 @v $q]", "PARAMS", "2", "q", floats(1, 0)];
    const cells = cellsOf(args, { v: floats(3, 4) }, `SCHEMA ${vector} ${metric}`);
    expect(cells).toEqual([Math.fround(distance)]);
  });
});

test.each([
  ["@user:{ann}", true],
  ["zed (@n:[1 2] @user:{ann})", true],
  ["@user:{ann|bob}", false],
  ["@user:{ann} | zed", false],
  ["-@user:{ann}", false],
  ["@user:{ann*}", false],
  ["@roles:{ann}", false],
])("the query %s starts from a tag's list: %s", (query, isByTag) => {
  const tag = isByTag ? toLatin1(tier.keys.forTag("ann")) : undefined;
  expect(plan([query])).toMatchObject({ value: { tag } });
});

describe("search validation", () => {
  test.each([
    ["SCHEMA at GEO", "GEO is not supported"],
    ["PREFIX 1 sess SCHEMA a TAG", "end in a colon"],
    ["PREFIX 1 a:b:c:d:e: SCHEMA a TAG", "at most 4 colons"],
    ["ON JSON SCHEMA $..a TAG", "JSON path is not supported"],
    ["SCHEMA a TAG a TEXT", "Duplicate field"],
    ["SCHEMA v VECTOR FLAT 2 TYPE FLOAT64", "FLOAT64 is not supported"],
    ["SCHEMA v VECTOR FLAT 2 DIM 4097", "0 to 4096"],
    [`SCHEMA ${Array.from({ length: 33 }, (_, at) => `f${at} TAG`).join(" ")}`, "32 fields"],
  ])("the index %s is refused", (definition, problem) => {
    expect(problemOf(["*"], definition)).toContain(problem);
  });

  test.each([
    ["Phrases", ['"secret words"']],
    ["Fuzzy", ["%secret%"]],
    ["Unknown field", ["@secret:{a}"]],
    ["Syntax error at offset 13", ["@user:{secret"]],
    ["No such parameter", ["$secret"]],
    ["WITHSCORES is not supported", ["*", "WITHSCORES"]],
    ["missing or unknown", ["*", "secret"]],
    ["DIALECT 2", ["*", "DIALECT", "3"]],
    ["0 to 10000", ["*", "LIMIT", "0", "10001"]],
    ["must have 8 bytes", ["*=>[KNN 1 @v $q]", "PARAMS", "2", "q", "secret"]],
    ["32 deep", ["(".repeat(60_000)]],
    ["32 deep", ["-".repeat(60_000)]],
    ["32 deep", ["@a:".repeat(20_000)]],
    ["128 terms", ["a ".repeat(65)]],
    ["128 terms", ["* ".repeat(30_000)]],
    ["255 characters", ["a".repeat(60_000)]],
    ["a number", [`@n:[${"1".repeat(60_000)}x 2]`]],
    ["limit is 65536", ["a".repeat(65_536)]],
    ["0 to 512", ["*", "PARAMS", "999999999999"]],
  ])("a search is refused with %s, without echoing its input (%#)", (problem, args) => {
    expect(problemOf(args)).toContain(problem);
    expect(problemOf(args)).not.toMatch(/secret/i);
  });

  test.each([
    ["* LOAD 1 @n", "needs GROUPBY"],
    ["* GROUPBY 0 APPLY 1 AS x", "APPLY is not supported"],
    ["* GROUPBY 0 REDUCE TOLIST 1 @n", "TOLIST is not supported"],
    ["* LIMIT 0 1 GROUPBY 0", "in this order"],
    ["* GROUPBY 1 @a SORTBY 1 @n", "SORTBY may only name"],
  ])("FT.AGGREGATE %s is refused", (args, problem) => {
    expect(problemOf(args.split(" "), hashes, "aggregate")).toContain(problem);
  });

  test("no query throws, and none takes quadratic time", async () => {
    const parts = String.raw`@user: @a: @n: @v { } [ ] ( ) | - * \ " $p $ => KNN AS 1 . e é`.split(
      " ",
    );
    const text = fc
      .array(fc.constantFrom(...parts, " "), { maxLength: 6 })
      .map((it) => it.join(""));
    const starts = fc.constantFrom("", "@n:[", "@user:{", '@user:{"', "*=>[KNN ");
    await fc.assert(
      fc.property(starts, text, text, fc.boolean(), (start, middle, end, isLong) => {
        const count = isLong ? Math.floor(50_000 / Math.max(1, middle.length)) : 1;
        const before = process.cpuUsage();
        plan([start + middle.repeat(count) + end, "PARAMS", "2", "p", "1"]);
        // Quadratic time would be seconds.
        expect(process.cpuUsage(before).user).toBeLessThan(500_000);
      }),
      { numRuns: 500 },
    );
  });
});
