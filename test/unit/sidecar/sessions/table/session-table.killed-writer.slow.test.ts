/**
 * Kills the production writer before each of its memory stores in turn. No process blocks, no read
 * is torn, and only the entry that it was writing may be lost.
 */
import { describe, expect, test } from "vitest";
import { busy } from "../../../../../sidecar/sessions/table/session-table.ts";
import { expectOthers, rigOf, snapshots, tableScenarios, valueOf } from "./table-scenarios.ts";

/** More than a read makes; one that finds a set locked goes on to look at the same word. */
const maxLooks = 12;

describe.each(tableScenarios.map((scene) => [scene.name, scene] as const))("%s", (_, scene) => {
  const all = snapshots(scene);
  const { subject, allowed, atMs, evicts } = scene;
  const allowedAfterKill = [...allowed, undefined];

  test("takes several memory writes and evicts the expected number of entries", () => {
    expect(all.length).toBeGreaterThan(2);
    const evictedIn = (buffer = scene.base): number =>
      rigOf(scene, 2, { buffer: buffer.slice(0) }).table.counters.total.evict;
    expect(evictedIn(all.at(-1)) - evictedIn()).toBe(evicts);
  });

  test("loses at most its own entry and blocks no process, wherever the writer is killed", () => {
    for (const [stores, buffer] of all.entries()) {
      const rig = rigOf(scene, 2, { isAlive: (slot) => slot !== 1, buffer: buffer.slice(0) });
      expect(allowedAfterKill, `after ${String(stores)} stores`).toContainEqual(
        rig.get(subject, atMs),
      );
      expectOthers(rig, scene, evicts);
      expect(scene.act(rig)).not.toBe(busy);
      const written = rig.set(subject, valueOf(subject, 2), { atMs });
      if (written) expect(rig.get(subject, atMs)).toEqual(valueOf(subject, 2));
      expect(rig.table.counters.total.repair).toBeLessThanOrEqual(3);
      expect(rig.corruptions()).toBe(0);
    }
  });

  test("is atomic for a concurrent reader in every interleaving", () => {
    const rig = rigOf(scene, 3);
    const load = rig.memory.load.bind(rig.memory);
    for (const [stores, first] of all.entries()) {
      for (const second of all.slice(stores)) {
        for (let [look, isMet] = [1, true]; isMet && look <= maxLooks; look += 1) {
          isMet = false;
          let looks = 0;
          rig.memory.bytes.set(new Uint8Array(first));
          rig.memory.load = (word: number): number => {
            const value = load(word);
            looks += 1;
            if (looks !== look) return value;
            isMet = true;
            rig.memory.bytes.set(new Uint8Array(second));
            return value;
          };
          const seen = rig.get(subject, atMs);
          if (seen !== busy) expect(allowed).toContainEqual(seen);
        }
      }
    }
  });

  test("blocks no process once the killed writer's slot is reused", () => {
    for (const buffer of all) {
      const heir = rigOf(scene, 1, { buffer: buffer.slice(0) });
      heir.table.repairOwn(0, Number.POSITIVE_INFINITY);
      const rig = rigOf(scene, 3, { buffer: heir.buffer });
      expect(allowedAfterKill).toContainEqual(rig.get(subject, atMs));
      expect(scene.act(rig)).not.toBe(busy);
      expectOthers(rig, scene, evicts);
    }
  });
});
