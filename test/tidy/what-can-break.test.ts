/**
 * docs/operations/what-can-break.md has a row for every failure that Spillway can report, and a
 * test reproduces each row.
 */
import { readFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path";
import { describe, expect, test } from "vitest";
import { problemCodes } from "../../cli/inspect/index.ts";
import { type ConditionReason, conditionReasons } from "../../resources/index.ts";
import { alertRules } from "../support/alerting-rules.ts";
import { type Situation, situations } from "../support/situations/index.ts";
import { top } from "./tree.ts";

/** Reasons with which nothing stands still, or for a moment only. */
const harmless: ReadonlySet<ConditionReason> = new Set([
  ...([
    "Valid",
    "Serving",
    "ScaledToZero",
    "NoProducers",
    "Settled",
    "AsExpected",
    "Scaling",
    "SessionsMove",
  ] as const),
  // Fronts use the other relays, or connect to the relief pods.
  "RelaysMissing",
  // It reports what has happened, and sessions work. docs/sessions/backup.md says what to do.
  "WritesLost",
  // The primary replaces such a backup, or goes on alone.
  "BackupNotConfirming",
  // Where multicast is not heard, peers come from the operator.
  ...(["MulticastHeard", "MulticastSameNode", "MulticastPartial", "MulticastSilent"] as const),
  ...(["MulticastNoInterface", "MulticastOff", "MulticastUnknown"] as const),
]);

/** Everything that a place can say when something is wrong. */
const tellable = [
  ...Object.keys(conditionReasons).filter((reason) => !harmless.has(reason as ConditionReason)),
  ...problemCodes,
  ...alertRules().map(({ alert }) => alert),
];

/** What the places say of a situation, as `tellable` names it. */
function toldBy({ says }: Situation): string[] {
  const { condition = "", status: [code] = [], alert } = says;
  return [condition.split(" ")[1], code, alert].flat().filter((it) => it !== undefined);
}

/** @returns what has no row. */
function without(rows: readonly Situation[], all: readonly string[]): string[] {
  const told = new Set(rows.flatMap(toldBy));
  return all.filter((it) => !told.has(it));
}

/** A test's file and the files that it imports from test/, quotes and escapes aside. */
function textOf(file: string): string {
  const text = readFileSync(join(top, file), "utf8");
  const imports = [...text.matchAll(/from "(\.[^"]+)"/g)]
    .map(([, path = ""]) => normalize(join(dirname(file), path)))
    .filter((path) => path.startsWith("test/"));
  const texts = imports.map((path) => readFileSync(join(top, path), "utf8"));
  return [text, ...texts].join("\n").replaceAll("\\", "");
}

/** What a row claims that the test does not have that should make it. */
function unclaimed({ says, reproducedBy }: Situation): string[] {
  if (typeof reproducedBy === "string") return [];
  const { condition, kubectl, status, check, readyz } = says;
  const words = [condition?.split(" ")[1], kubectl, status?.[1], check, readyz];
  const text = textOf(reproducedBy.file);
  return [reproducedBy.test, ...words]
    .filter((it) => it !== undefined && !text.includes(it))
    .map(String);
}

describe("docs/operations/what-can-break.md", () => {
  test("has a row for every failure reason of a condition, status problem and alert", () => {
    expect(without(situations, tellable), "add a row to test/support/situations").toEqual([]);
  });

  test("names only alerts that exist", () => {
    const alerts = new Set(alertRules().map(({ alert }) => alert));
    const named = situations.flatMap(({ says: { alert } }) => alert ?? []);
    expect(named.filter((alert) => !alerts.has(alert))).toEqual([]);
  });

  test("has 40 rows or more, each with a unique name and at least one symptom", () => {
    expect(situations.length).toBeGreaterThanOrEqual(40);
    expect(new Set(situations.map(({ name }) => name)).size).toBe(situations.length);
    expect(situations.filter(({ says }) => Object.keys(says).length === 0)).toEqual([]);
  });

  test("leaves at most 35 % of its rows to other tests, which contain the quoted messages", () => {
    expect(Object.fromEntries(situations.map((it) => [it.name, unclaimed(it)]))).toEqual(
      Object.fromEntries(situations.map(({ name }) => [name, []])),
    );
    const left = situations.filter(
      ({ reproducedBy }) => typeof reproducedBy !== "string" || reproducedBy === "promtool",
    );
    expect(left.length / situations.length).toBeLessThanOrEqual(0.35);
  });

  test("has checks that detect a reason without a row, and a message that no test contains", () => {
    expect(without(situations, ["NoWorkers", "NewReason"])).toEqual(["NewReason"]);
    const [row] = situations.filter(({ reproducedBy }) => typeof reproducedBy !== "string");
    expect(unclaimed({ ...row, says: { check: "never said" } } as Situation)).toEqual([
      "never said",
    ]);
  });
});
