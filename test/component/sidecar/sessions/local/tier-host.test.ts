import { execFileSync } from "node:child_process";
import {
  closeSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { dirname } from "node:path";
import { describe, expect, test } from "vitest";
import { geometryOf, layoutOf } from "../../../../../sidecar/sessions/table/index.ts";
import { SharedTable } from "../../../../../sidecar/sessions/shm/index.ts";
import { TableFiles } from "../../../../../sidecar/sessions/shm/table-files.ts";
import { eventually } from "../../../../support/eventually.ts";
import { shmTable } from "../../../../support/shm-folder.ts";
import { smallVolume } from "../../../../support/small-volume.ts";
import { isRoot, skipUnless } from "../../../../support/skip-unless.ts";
import { tierRig } from "../../../../unit/sidecar/sessions/tier-rig.ts";

/** More than any machine has. */
const huge = { entryCount: 67_108_864, entrySizeBytes: 1_048_576 };

describe("the table of a tier", () => {
  test("is not recreated when only the session lifetimes change", async () => {
    const { configure, write, read, folder } = await tierRig();
    await write("ann", "a");
    await configure({ idle: 60 });
    expect(await read("ann")).toBe("a");
    expect(readdirSync(folder)).toContain("web.1");
  });

  test.each([{ entryCount: 200 }, { entrySizeBytes: 512 }, { hashSeed: "0123456789abcdef" }])(
    "is recreated for %j, and keeps its sessions",
    async (changed) => {
      const { tiers, configure, write, read, folder } = await tierRig();
      await write("ann", "a");
      await configure(changed);
      expect(await read("ann")).toBe("a");
      expect(readdirSync(folder)).toContain("web.2");
      expect(readdirSync(folder)).not.toContain("web.1");
      expect(tiers.states()).toEqual([expect.not.objectContaining({ refused: expect.anything() })]);
    },
  );

  test("is reused after a restart", async () => {
    const first = await tierRig();
    await first.write("ann", "a");
    await first.tiers.close();
    const second = await tierRig([{}], first.folder);
    expect(await second.read("ann")).toBe("a");
  });

  test("reports evictions as recent for 5 minutes, except those from before the start", async () => {
    const { tiers, time, write, folder } = await tierRig();
    for (let id = 0; id < 200; id++) await write(String(id), "a");
    const [{ evictions = 0, recentEvictions } = {}] = tiers.tiers();
    expect(evictions).toBeGreaterThan(0);
    expect(recentEvictions).toBe(evictions);
    const later = await tierRig([{}], folder);
    expect(later.tiers.tiers()).toMatchObject([{ evictions, recentEvictions: 0 }]);
    await time.elapse(300_000);
    expect(tiers.tiers()).toMatchObject([{ evictions, recentEvictions: 0 }]);
  });

  test("reports all evictions as recent after it is recreated", async () => {
    const { tiers, time, configure, write } = await tierRig();
    for (let id = 0; id < 400; id++) await write(String(id), "a");
    await time.elapse(300_000);
    await configure({ entrySizeBytes: 512 });
    for (let id = 0; id < 200; id++) await write(String(id), "a");
    await time.elapse(10_000);
    const [{ evictions, recentEvictions } = {}] = tiers.tiers();
    expect(evictions).toBeGreaterThan(0);
    expect(recentEvictions).toBe(evictions);
  });

  test("stays in use if its replacement is too large for the volume", async () => {
    const { tiers, configure, write, read, health } = await tierRig();
    await write("ann", "a");
    await configure(huge);
    expect(await read("ann")).toBe("a");
    expect(tiers.states()).toMatchObject([
      { name: "web", refused: { code: "VOLUME_TOO_SMALL" }, capacity: 102 },
    ]);
    expect(health.readiness().reasons).toEqual([expect.stringContaining("session tier web")]);
    await configure({});
    expect(tiers.states()[0]?.refused).toBeUndefined();
    expect(health.readiness().ready).toBe(true);
  });

  test("that does not fit is refused with both sizes, and so is every call", async () => {
    const { tiers, read, logged } = await tierRig([huge]);
    const message = expect.stringMatching(/needs [\d.]+ MiB of shared memory, but only [\d.]+ MiB/);
    expect(tiers.states()).toEqual([
      {
        name: "web",
        refused: { code: "VOLUME_TOO_SMALL", message },
        entries: 0,
        capacity: 0,
        hits: 0,
        misses: 0,
        evictions: 0,
      },
    ]);
    expect(await read("ann")).toBe("TABLE_UNUSABLE");
    expect(tiers.tiers()).toMatchObject([{ notServing: message }]);
    expect(logged).toMatchObject([{ tier: "web", code: "VOLUME_TOO_SMALL" }]);
  });

  test("is retried if its creation fails, and the failure is logged once", async () => {
    const folder = `${dirname(shmTable())}/file`;
    writeFileSync(folder, "");
    const { tiers, time, read, logged } = await tierRig([{}], folder);
    expect(tiers.states()).toMatchObject([{ refused: { code: "REFUSED" } }]);
    await time.elapse(10_000);
    await read("ann");
    rmSync(folder);
    await time.elapse(10_000);
    expect(await read("ann")).toBe("UNKNOWN_SESSION");
    expect(logged).toEqual([expect.objectContaining({ code: "REFUSED" }), { tier: "web" }]);
  });

  test("makes calls wait while it is being created, and reports its state afterwards", async () => {
    const { tiers, configure, write } = await tierRig([]);
    const configured = configure({});
    expect(tiers.states()).toEqual([]);
    expect(tiers.tiers()).toMatchObject([{ notServing: expect.stringContaining("being created") }]);
    expect((await write("ann", "a")).ok).toBe(true);
    await configured;
    expect(tiers.states()).toMatchObject([{ name: "web" }]);
  });

  test("follows the last of several concurrent configurations", async () => {
    const { tiers, configure } = await tierRig([]);
    await Promise.all([200, 300, 400].map((entryCount) => configure({ entryCount })));
    expect(tiers.states()).toMatchObject([{ capacity: 409 }]);
  });

  test("returns TABLE_BUSY, not a miss, while a live process holds the lock", async () => {
    const { folder, read } = await tierRig();
    const other = await SharedTable.open({ file: `${folder}/web` });
    const { controlsAt, sets } = layoutOf(geometryOf({ entryCount: 100, entrySizeBytes: 256 }));
    const file = openSync(`${folder}/web.1`, "r+");
    // Locked by slot 1, which is the other's.
    const word = Buffer.from([3, 0, 0, 0]);
    for (let set = 0; set < sets; set++) writeSync(file, word, 0, 4, controlsAt + set * 64);
    closeSync(file);
    expect(await read("ann")).toBe("TABLE_BUSY");
    await other.close();
    expect(await read("ann")).toBe("UNKNOWN_SESSION");
  });
});

skipUnless(isRoot(), "needs root: it mounts a volume")("in a volume of 8 MiB", () => {
  /** Some 5 MiB. */
  const half = { entryCount: 4_000, entrySizeBytes: 1_024 };

  const rigOnVolume = () => tierRig([{ entryCount: 3_900, entrySizeBytes: 1_024 }], smallVolume(8));

  test.each(["it has made one itself", "another process made it"])(
    "a table that only fits without the old one reports RESTART_NEEDED until %s",
    async (how) => {
      const { tiers, time, health, configure, write, read, folder } = await rigOnVolume();
      await write("ann", "a");
      await configure(half);
      expect(tiers.states()).toMatchObject([{ refused: { code: "RESTART_NEEDED" } }]);
      expect(await read("ann")).toBe("a");
      execFileSync("mount", ["-o", "remount,size=16m", folder]);
      if (how.startsWith("another")) {
        const options = { file: `${folder}/web`, request: half, isCreator: true };
        await (await SharedTable.open(options)).close();
      }
      await time.elapse(10_000);
      await eventually(() => tiers.states()[0]?.refused === undefined);
      await eventually(() => tiers.states()[0]?.capacity === 4_006);
      expect(await read("ann")).toBe("a");
      expect(health.readiness().ready).toBe(true);
    },
  );
});

test("a table that becomes unusable is reported until it is recreated", async () => {
  const { tiers, time, read, folder } = await tierRig();
  const ofOtherRelease = readFileSync(`${folder}/web.1`);
  ofOtherRelease.writeInt32LE(99, 4);
  writeFileSync(`${folder}/web.2`, ofOtherRelease, { mode: 0o660 });
  const files = new TableFiles(`${folder}/web`);
  await files.locked(1_000, async () => files.retireBefore(2));
  expect(await read("ann")).toBe("TABLE_UNUSABLE");
  const message = expect.stringContaining("another version");
  expect(tiers.tiers()).toMatchObject([{ notServing: message }]);
  expect(tiers.states()).toMatchObject([{ refused: { code: "REFUSED", message } }]);
  rmSync(`${folder}/web.2`);
  await time.elapse(10_000);
  await eventually(async () => (await read("ann")) === "UNKNOWN_SESSION");
  await eventually(async () => {
    await time.elapse(10_000);
    return tiers.states()[0]?.refused === undefined;
  });
});
