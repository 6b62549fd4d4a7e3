/** Tests the notes that Helm prints after an install. Their commands must fit that installation. */
import { describe, expect, test } from "vitest";
import { chartFolder, helm } from "./helm.ts";

async function notesOf(namespace: string, values: object = {}): Promise<string> {
  const how = ["--dry-run=client", "-n", namespace, "--values", "-"];
  const said = await helm(["install", "spillway", chartFolder, ...how], { values });
  return said.slice(said.indexOf("\nNOTES:\n"));
}

/** Lines of it that run the command. */
function commandsIn(notes: string): string[] {
  return [...notes.matchAll(/spillway (check|inject).*$/gm)].map(([line]) => line);
}

describe("the commands in the Helm notes", () => {
  const none = { injection: { mode: "none" } };

  test("name the operator's namespace if it is not the default", async () => {
    expect(commandsIn(await notesOf("platform", none))).toEqual([
      "spillway inject --operator-namespace platform -f - | kubectl apply -f -",
      "spillway check --operator-namespace platform",
    ]);
  });

  test("omit the operator's namespace if it is the default", async () => {
    expect(commandsIn(await notesOf("spillway-system", none))).toEqual([
      "spillway inject -f - | kubectl apply -f -",
      "spillway check",
    ]);
  });
});

test("the Helm notes name an omitted alert and its runbook", async () => {
  const told = /alert SpillwayOperatorDown.*\s.*docs\/runbooks\/operator-down\.md/;
  expect(await notesOf("spillway-system")).toMatch(told);
  const closed = { monitoring: { enabled: false, rules: false } };
  for (const values of [closed, { networkPolicy: { enabled: false } }]) {
    expect(await notesOf("spillway-system", values)).not.toMatch(told);
  }
});
