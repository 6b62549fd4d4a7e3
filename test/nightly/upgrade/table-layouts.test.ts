/** Real sidecars beside an SDK that does not know the layout of their tables. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { layoutVersion } from "../../../sidecar/sessions/table/index.ts";
import { eventually } from "../../support/eventually.ts";
import { buildEdited, sdkOf } from "../../support/releases.ts";
import { repository } from "../../support/running-folder.ts";
import { TierProcesses } from "../../support/tier-processes.ts";
import { idsOf, TierUsers } from "../sessions/tier-users.ts";

const releases = { older: repository, newer: mkdtempSync(join(tmpdir(), "spillway-newer-")) };
const ids = idsOf("ann", 50);

beforeAll(() => {
  const from = `layoutVersion = ${layoutVersion}`;
  const to = `layoutVersion = ${layoutVersion + 1}`;
  buildEdited([{ file: "sidecar/sessions/table/geometry.ts", from, to }], releases.newer);
});
afterAll(() => rmSync(releases.newer, { recursive: true }));

describe.each([
  ["older", "newer"],
  ["newer", "older"],
] as const)("an SDK that is %s, beside a sidecar that is %s,", (own, other) => {
  async function start(release: string) {
    const front = { release };
    const releaseOf = (name: string) => (name === "web-0" ? front.release : repository);
    const tier = await TierProcesses.start({
      fronts: 1,
      reliefs: 1,
      unsharedTier: "local",
      releaseOf,
    });
    onTestFinished(tier.close);
    /** The users of the shared tier, and those of the other. */
    const usersWith = (folder: string) =>
      ["web", "local"].map((name) => {
        const sidecarOf = (pod: string) => ({ ...tier.sidecarOf(pod), tier: name });
        const users = new TierUsers({ fronts: tier.fronts, sidecarOf }, sdkOf(folder));
        onTestFinished(() => users.close());
        return users;
      });
    const tables = join(dirname(tier.sidecarOf("web-0").socketPath), "tables");
    const mapsTable = () => readFileSync("/proc/self/maps", "utf8").includes(tables);
    return { tier, front, usersWith, mapsTable };
  }

  test("maps no table, and has the same sessions and handles as the sidecar's own SDK", async () => {
    const { tier, usersWith, mapsTable } = await start(releases[other]);
    await tier.end("web-0", "SIGTERM");
    // These programs start before their sidecar.
    const strangers = usersWith(releases[own]);
    await tier.start("web-0");
    const handles = [];
    for (const users of strangers) {
      await users.write("web-0", ids, { tags: ["ann"] });
      expect(await users.check("web-0", ids)).toEqual([]);
      handles.push(users.at("web-0").handleOf("ann-0"));
    }
    expect(mapsTable()).toBe(false);
    for (const [index, users] of usersWith(releases[other]).entries()) {
      const sessions = users.at("web-0");
      expect(await sessions.list({ tag: "ann" })).toHaveLength(ids.length);
      expect(sessions.handleOf("ann-0")).toBe(handles[index]);
    }
    expect(mapsTable()).toBe(true);
  });

  test("goes on when the sidecar is replaced while the program runs, and back", async () => {
    const { tier, front, usersWith, mapsTable } = await start(releases[own]);
    const [shared = expect.fail(), unshared = expect.fail()] = usersWith(releases[own]);
    for (const users of [shared, unshared]) await users.write("web-0", ids);
    for (const release of [releases[other], releases[own]]) {
      await tier.end("web-0", "SIGTERM");
      front.release = release;
      await tier.start("web-0");
      expect(await shared.check("web-0", ids)).toEqual([]);
      for (const users of [shared, unshared]) {
        await users.write("web-0", ids);
        expect(await users.check("web-0", ids)).toEqual([]);
      }
      // The old table's memory is freed.
      if (release === releases[other]) await eventually(() => !mapsTable());
    }
    expect(tier.crashes).toEqual([]);
  });
});
