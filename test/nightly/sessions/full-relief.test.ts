/** A whole tier fills up. The component tests fill a single relief pod. */
import { expect, onTestFinished, test } from "vitest";
import { smallVolume } from "../../support/small-volume.ts";
import { isRoot, skipUnless } from "../../support/skip-unless.ts";
import { TierProcesses } from "../../support/tier-processes.ts";
import { codeOf, idsOf, TierUsers } from "./tier-users.ts";

skipUnless(isRoot(), "needs root: it mounts small volumes")("full relief pods", () => {
  test("refuse new sessions and serve existing ones, even during a failover", async () => {
    const volumes = new Map(idsOf("relief", 3).map((name) => [name, smallVolume(8)]));
    const volumeOf = (name: string) => volumes.get(name);
    const tier = await TierProcesses.start({ fronts: 2, reliefs: 3, volumeOf });
    const users = new TierUsers(tier);
    onTestFinished(async () => {
      await users.close();
      await Promise.all(tier.reliefs.map((name) => tier.end(name, "SIGKILL")));
      tier.close();
    });
    const stored: string[] = [];
    const refusals = new Set<string>();
    const add = (id: string) =>
      users.write("web-0", [id]).then(
        () => stored.push(id),
        (error: unknown) => refusals.add(codeOf(error)),
      );
    // Until every primary refuses.
    for (let batch = 0, before = -1; stored.length > before; batch += 1) {
      before = stored.length;
      await Promise.all(idsOf(`batch-${batch}`, 64).map(add));
    }
    expect([...refusals]).toEqual(["STORAGE_FULL"]);
    expect(stored.length).toBeGreaterThan(5_000);

    // A new primary writes every record again before it shows it.
    await tier.end("relief-0", "SIGKILL");
    expect(await users.check("web-1", stored)).toEqual([]);
    await tier.start("relief-0");
    await tier.ready();
    const some = stored.slice(0, 30);
    await users.write("web-1", some);
    expect(await users.check("web-0", some)).toEqual([]);
    for (const id of some) {
      expect(await users.at("web-0").touch(id, { ttlMs: 3_600_000 })).toBe(true);
      expect(await users.at("web-1").delete(id)).toBe(true);
    }
    expect(tier.crashes).toEqual([]);
  });
});
