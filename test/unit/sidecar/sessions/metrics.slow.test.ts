import { closeSync, openSync, writeSync } from "node:fs";
import { expect, test } from "vitest";
import { geometryOf, layoutOf } from "../../../../sidecar/sessions/table/index.ts";
import { collectTierMetrics } from "../../../../sidecar/sessions/metrics.ts";
import { createMetrics } from "../../../../runtime/index.ts";
import { SharedSessionsRig } from "./shared-sessions-rig.ts";
import { tierRig } from "./tier-rig.ts";

test("taking over a lock counts as a repair, not as a departure", async () => {
  const { tiers, folder, read } = await tierRig();
  const { controlsAt, sets } = layoutOf(geometryOf({ entryCount: 100, entrySizeBytes: 256 }));
  const file = openSync(`${folder}/web.1`, "r+");
  // Locked by slot 1, which nobody has.
  const word = Buffer.from([3, 0, 0, 0]);
  for (let set = 0; set < sets; set++) writeSync(file, word, 0, 4, controlsAt + set * 64);
  closeSync(file);
  await read("ann");
  const metrics = createMetrics();
  collectTierMetrics(tiers, metrics);
  const lines = (await metrics.expose()).split("\n");
  expect(lines).toContain('spillway_tier_repairs_total{tier="web"} 2');
  expect(lines.filter((line) => /departures_total\{.*[1-9]$/.test(line))).toEqual([]);
});

test("a tier's counters continue when its table is recreated, and are removed with the tier", async () => {
  const { tiers, configure, write, read } = await tierRig();
  const metrics = createMetrics();
  collectTierMetrics(tiers, metrics);
  const values = async (): Promise<string[]> =>
    (await metrics.expose())
      .split("\n")
      .filter((line) => line.startsWith("spillway_tier_") && !line.endsWith(" 0"));
  await write("ann", "a");
  await write("ann", "b");
  await read("ann");
  await read("bea");
  const counted = [
    'spillway_tier_hits_total{tier="web"} 1',
    'spillway_tier_misses_total{tier="web"} 1',
    'spillway_tier_departures_total{tier="web",reason="replace"} 1',
  ];
  expect(await values()).toEqual(
    expect.arrayContaining([
      ...counted,
      'spillway_tier_usable{tier="web"} 1',
      'spillway_tier_capacity{tier="web"} 102',
      'spillway_tier_writes_total{tier="web"} 2',
    ]),
  );
  await configure({ entrySizeBytes: 512 });
  await write("ann", "a");
  expect(await values()).toEqual(
    expect.arrayContaining([...counted, 'spillway_tier_writes_total{tier="web"} 3']),
  );
  await configure();
  expect((await values()).filter((line) => line.includes("usable"))).toEqual([]);
});

test("a shared read counts once, as a hit or a miss, and dropped cache entries are not evictions", async () => {
  const rig = await SharedSessionsRig.start();
  // More than the table has room for.
  for (let id = 0; id < 300; id += 1) await rig.write("web-0", String(id), "a");
  for (const id of ["299", "299", "298", "none"]) await rig.read("web-1", id);
  const [written, read] = ["web-0", "web-1"].map((nodeId) => rig.tiersOf(nodeId));
  expect(read?.tiers()).toMatchObject([{ hits: { front: 3 }, misses: 1 }]);
  expect(written?.tiers()).toMatchObject([{ evictions: 0, recentEvictions: 0 }]);
  expect(written?.states()).toMatchObject([{ hits: 0, misses: 0, evictions: 0 }]);
  const metrics = createMetrics();
  collectTierMetrics(rig.tiersOf("web-0"), metrics);
  expect(await metrics.expose()).toContain('spillway_tier_writes_total{tier="web"} 300');
});

test("metrics show what a relief pod stores, and when a front cannot reach it", async () => {
  const rig = await SharedSessionsRig.start();
  // More than the table has room for: no session is lost that way.
  for (let id = 0; id < 300; id += 1) await rig.write("web-0", String(id), "a");
  const metricsOf = (nodeId: string) => {
    const metrics = createMetrics();
    collectTierMetrics(rig.tiersOf(nodeId), metrics);
    return metrics;
  };
  const web = metricsOf("web-0");
  const relief = metricsOf("relief-0");
  const kept = await relief.expose();
  expect(kept).toContain('spillway_relief_sessions{tier="web"} 300');
  expect(kept).toContain('spillway_relief_whole{tier="web"} 1');
  expect(kept).toContain('spillway_relief_epoch{tier="web"} 1');
  const used = await web.expose();
  expect(used).not.toContain('reason="evict"');
  expect(used).toMatch(/_departures_total\{tier="web",reason="copy"\} [1-9]/);
  expect(used).toContain('spillway_tier_away{tier="web"} 0');
  await rig.kill("relief-0");
  await rig.cluster.time.elapse(7_000);
  expect(await web.expose()).toContain('spillway_tier_away{tier="web"} 1');
});

test("a relief pod counts its partitions, invalidations and waits for a lease to expire", async () => {
  const rig = await SharedSessionsRig.start();
  const metrics = createMetrics();
  collectTierMetrics(rig.tiersOf("relief-0"), metrics);
  await rig.write("web-1", "ann", "a");
  await rig.write("web-0", "ann", "b");
  expect(await metrics.expose()).toContain('spillway_relief_lease_waits_total{tier="web"} 0');
  await rig.read("web-1", "ann");
  await rig.kill("web-1");
  await rig.write("web-0", "ann", "c");
  expect((await metrics.expose()).split("\n")).toEqual(
    expect.arrayContaining([
      'spillway_relief_primary_partitions{tier="web"} 1024',
      'spillway_relief_terms_total{tier="web"} 1024',
      'spillway_relief_invalidations_total{tier="web"} 2',
      'spillway_relief_lease_waits_total{tier="web"} 1',
    ]),
  );
});
