import { statfsSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { SharedSessionsRig } from "../../../../unit/sidecar/sessions/shared-sessions-rig.ts";
import { smallVolume } from "../../../../support/small-volume.ts";

describe.skipIf(process.getuid?.() !== 0)("a shared session on a small volume", () => {
  test("is refused when the volume is full, while existing sessions still work", async () => {
    const rig = await SharedSessionsRig.start(1, smallVolume(4));
    await rig.write("web-0", "ann", "a");
    const outcomes = new Set<string>();
    for (let id = 0; !outcomes.has("STORAGE_FULL") && id < 40_000; id += 200) {
      const value = Buffer.alloc(200);
      const writes = Array.from({ length: 200 }, (_, index) =>
        rig.sessionsOf("web-0").write(`${String(id + index)}`, { value }),
      );
      for (const it of await rig.after(Promise.all(writes))) {
        outcomes.add(it.ok ? "ok" : it.refusal.code);
      }
      await rig.cluster.time.elapse(1_500);
    }
    expect([...outcomes]).toEqual(["ok", "STORAGE_FULL"]);
    expect(await rig.write("web-1", "ann", "b")).toBe("ok");
    expect(await rig.after(rig.sessionsOf("web-1").delete("ann"))).toMatchObject({ ok: true });
  });

  test("can be rewritten at its size after other sessions have grown until the volume is full", async () => {
    const rig = await SharedSessionsRig.start(1, smallVolume(4));
    const write = async (from: number, count: number, sizeBytes: number) => {
      const value = Buffer.alloc(sizeBytes);
      const writes = Array.from({ length: count }, (_, index) =>
        rig.sessionsOf("web-0").write(String(from + index), { value }),
      );
      const outcomes = await rig.after(Promise.all(writes));
      return new Set(outcomes.map((it) => (it.ok ? "ok" : it.refusal.code)));
    };
    let count = 0;
    while (!(await write(count, 500, 20)).has("STORAGE_FULL") && count < 40_000) {
      count += 500;
      await rig.cluster.time.elapse(1_500);
    }
    const outcomes = new Set<string>();
    for (let larger = 0; !outcomes.has("STORAGE_FULL") && larger < count / 2; larger += 50) {
      for (const outcome of await write(larger, 50, 200)) outcomes.add(outcome);
      await rig.cluster.time.elapse(1_500);
    }
    expect([...outcomes]).toEqual(["ok", "STORAGE_FULL"]);
    expect(await write(count - 200, 100, 20)).toEqual(new Set(["ok"]));
  });

  test("can be updated and deleted after a burst of more sessions than the volume holds", async () => {
    const volume = smallVolume(4);
    const rig = await SharedSessionsRig.start(1, volume);
    const sessions = rig.sessionsOf("web-0");
    const write = (id: number) => sessions.write(String(id), { value: Buffer.alloc(200) });
    const ids = Array.from({ length: 500 }, (_, id) => id);
    let refused = 0;
    for (let first = 0; first < 12_000; first += ids.length) {
      const outcomes = await rig.after(Promise.all(ids.map((id) => write(first + id))));
      refused += outcomes.filter(({ ok }) => !ok).length;
    }
    expect(refused).toBeGreaterThan(0);
    expect(statfsSync(volume).bavail, "pages that are left").toBeGreaterThan(0);
    await rig.cluster.time.elapse(1_500);
    for (const id of ids) expect(await rig.after(write(id))).toMatchObject({ ok: true });
    expect(await rig.after(sessions.delete("0"))).toMatchObject({ ok: true });
  });
});
