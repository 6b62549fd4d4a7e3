/**
 * Upgrades from the commit that test/upgrade-base.txt names to this checkout, and back. Each break
 * changes the writer and the reader of a format alike, so that only two versions can disagree.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { copyWithNextSchema } from "../../integration/postgres/next-schema.ts";
import { baseRevision, build, buildEdited, buildRevision } from "../../support/releases.ts";
import { repository as head } from "../../support/running-folder.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { rollQueues } from "./rolling-queues.ts";
import { rollSessions } from "./rolling-sessions.ts";
import { runRows } from "./urgent-jobs.ts";

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 });

const base = mkdtempSync(join(tmpdir(), "spillway-base-"));
beforeAll(() => void buildRevision(baseRevision, base));
afterAll(() => rmSync(base, { recursive: true }));

describe("an upgrade and a rollback under load", () => {
  test.each(["replicated", "postgres"] as const)(
    "lose and double no job, forget no key, and repeat no step of a sleeping job: %s",
    async (demand) => {
      expect(await rollQueues([base, head, base], { demands: [demand] })).toEqual([]);
    },
  );

  test("fail no add and lose no job if the schema gets a column, an index and an argument", async () => {
    const next = build(copyWithNextSchema(temporaryFolder()));
    const current = buildEdited([], temporaryFolder());
    expect(await rollQueues([current, next, current], { demands: ["postgres"] })).toEqual([]);
  });

  test("sign nobody out", async () => {
    expect(await rollSessions([base, head, base], 3)).toEqual([]);
  });

  test("sign nobody out if only the disk of one relief process has the sessions", async () => {
    expect(await rollSessions([base, head, base], 1)).toEqual([]);
  });
});

test("after a rollback, the older sidecars run urgent jobs and those with costs", async () => {
  const options = ["priority => 10", "cost => 0", "priority => 10, cost => 0", "cost => 2.5"];
  options.push("priority => 9", "cost => 0, unique_key => 'k'", "priority => 10, delay => '1 s'");
  expect((await runRows(head, base, options)).sort()).toEqual(options.sort());
});

describe("the test notices", () => {
  test("a field of a message that gets another number", async () => {
    const file = "proto/gen/codecs/work-work.ts";
    const edits = [
      { file, from: "to.bytes(18, it.result)", to: "to.bytes(122, it.result)" },
      { file, from: "case 18: it.result =", to: "case 122: it.result =" },
    ];
    const wrong = await rollQueues([base, buildEdited(edits, temporaryFolder())], {
      demands: ["replicated"],
      count: 2,
    });
    expect(wrong).toContainEqual(expect.stringMatching(/^replicated\/.* INVALID_RESULT/));
  });

  test("a stored checkpoint that gets another number", async () => {
    const file = "proto/gen/codecs/queues-queues.ts";
    const edits = [
      { file, from: "to.uint32(514, writeCheckpoint", to: "to.uint32(1594, writeCheckpoint" },
      { file, from: "case 514: it.checkpoint =", to: "case 1594: it.checkpoint =" },
    ];
    const demands = ["replicated", "postgres"] as const;
    const wrong = await rollQueues([base, buildEdited(edits, temporaryFolder())], { demands });
    for (const demand of demands) {
      expect(wrong).toContainEqual(expect.stringContaining(`${demand}/sleeper ran its step`));
    }
  });

  test("session records with another layout and the same version", async () => {
    const edit = {
      file: "sidecar/sessions/store/record-bytes.ts",
      from: "expiresAt: 24,\n  hardExpiresAt: 32,\n  ttl: 40,",
      to: "expiresAt: 40,\n  hardExpiresAt: 32,\n  ttl: 24,",
    };
    const wrong = await rollSessions([base, buildEdited([edit], temporaryFolder())], 1);
    expect(wrong).toContainEqual(expect.stringContaining("read no session instead of"));
  });
});
