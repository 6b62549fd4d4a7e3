import { closeSync, openSync, readdirSync, statSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { ListedSession } from "../../../../../sidecar/sessions/service/session-values.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";
import { SharedSessionsRig } from "../../../../unit/sidecar/sessions/shared-sessions-rig.ts";
import { valueOf } from "../../../../unit/sidecar/sessions/tier-rig.ts";

describe("a session that pods share", () => {
  test("is visible to all pods once its write is acknowledged, and then read from the cache", async () => {
    const rig = await SharedSessionsRig.start();
    expect(await rig.write("web-0", "ann", "a")).toBe("ok");
    expect(await rig.read("web-0", "ann")).toBe("a from front");
    expect(await rig.read("web-1", "ann")).toBe("a from relief");
    expect(await rig.read("web-1", "ann")).toBe("a from front");
  });

  test("is not read from the cache once another pod's write is acknowledged", async () => {
    const rig = await SharedSessionsRig.start();
    await rig.write("web-0", "ann", "a");
    await rig.read("web-1", "ann");
    await rig.write("web-1", "ann", "b");
    expect(await rig.read("web-0", "ann")).toBe("b from relief");
  });

  test("has one winner when two pods write over one version, or delete it", async () => {
    const rig = await SharedSessionsRig.start();
    const pods = [rig.sessionsOf("web-0"), rig.sessionsOf("web-1")];
    const value = Buffer.from("a");
    const { version } = valueOf(await rig.after(rig.sessionsOf("web-0").write("ann", { value })));
    const writes = pods.map((pod) => pod.write("ann", { value, expected: version }));
    expect((await rig.after(Promise.all(writes))).filter(({ ok }) => ok)).toHaveLength(1);
    const deletes = await rig.after(Promise.all(pods.map((pod) => pod.delete("ann"))));
    expect(deletes.filter(valueOf)).toHaveLength(1);
  });

  test("is written without a lease wait after a pod that cached it has shut down", async () => {
    const rig = await SharedSessionsRig.start();
    await rig.write("web-0", "ann", "a");
    await rig.tiersOf("web-0").close();
    const startMs = rig.cluster.time.nowMs();
    expect(await rig.write("web-1", "ann", "b")).toBe("ok");
    expect(rig.cluster.time.nowMs() - startMs).toBeLessThan(100);
  });

  test("is gone everywhere when it was revoked by its tag, and no late save brings it back", async () => {
    const rig = await SharedSessionsRig.start();
    for (const id of ["phone", "laptop"]) await rig.write("web-0", id, "a", { tags: ["ann"] });
    await rig.write("web-0", "bea", "b", { tags: ["bea"] });
    await rig.read("web-1", "phone");
    const revoked = await rig.after(rig.sessionsOf("web-1").revoke({ tag: "ann" }));
    expect(revoked).toMatchObject({ value: { count: 2 } });
    expect(await rig.read("web-1", "phone")).toBe("SESSION_REVOKED");
    for (const nodeId of ["web-0", "web-1"]) {
      expect(await rig.read(nodeId, "phone")).toBe("SESSION_REVOKED");
      expect(await rig.write(nodeId, "laptop", "late")).toBe("ID_REVOKED");
    }
    expect(await rig.read("web-1", "bea")).toBe("b from relief");
  });

  test("is listed and revoked by its tag, behind more expired ones than one search returns", async () => {
    const rig = await SharedSessionsRig.start();
    const write = (id: string, ttlMs: number) =>
      rig.sessionsOf("web-0").write(id, { value: Buffer.from(id), tags: ["ann"], ttlMs });
    const over = Array.from({ length: 1_100 }, (_, id) => write(`over-${String(id)}`, 1));
    const live = Array.from({ length: 10 }, (_, id) => `phone-${String(id)}`);
    await rig.after(Promise.all([...over, ...live.map((id) => write(id, 600_000))]));
    const listed = async () => {
      const found: ListedSession[] = [];
      for (let cursor: string | undefined; ;) {
        const list = { tag: "ann", limit: 3, withValues: true, cursor };
        const page = await rig.after(rig.sessionsOf("web-1").list(list));
        if (!page.ok) return expect.fail(page.refusal.detail);
        expect(page.value.sessions.length).toBeLessThanOrEqual(3);
        found.push(...page.value.sessions);
        cursor = page.value.next;
        if (cursor === undefined) return found;
      }
    };
    const found = await listed();
    expect(found.map(({ value }) => String(value)).toSorted()).toEqual(live);
    const [first = expect.fail("there is none")] = found;
    expect(first.expiresAtMs - first.lastUsedAtMs).toBe(600_000);
    expect(first.lastUsedAtMs).toBe(first.createdAtMs);
    await rig.after(rig.sessionsOf("web-0").revoke({ handle: first.handle }));
    expect(await rig.read("web-1", String(first.value))).toBe("SESSION_REVOKED");
    expect((await listed()).map(({ handle }) => handle)).toEqual(
      found.slice(1).map(({ handle }) => handle),
    );
    const revoked = await rig.after(rig.sessionsOf("web-1").revoke({ tag: "ann" }));
    expect(revoked).toMatchObject({ value: { count: 9 } });
    expect(await listed()).toEqual([]);
  });

  test("keeps its TTL when the clock of one relief pod is an hour off", async () => {
    const rig = await SharedSessionsRig.start(3, undefined, {
      aheadMs: { "relief-0": -3_600_000 },
    });
    const ids = Array.from({ length: 8 }, (_, index) => `ann-${String(index)}`);
    for (const nodeId of ["web-0", "web-1"]) {
      for (const id of ids) {
        expect(await rig.write(nodeId, `${nodeId} ${id}`, id, { ttlMs: 600_000 })).toBe("ok");
      }
    }
    await rig.kill("relief-1");
    await rig.cluster.time.elapse(5_000);
    for (const nodeId of ["web-0", "web-1"]) {
      for (const id of ids) {
        expect(await rig.read("web-0", `${nodeId} ${id}`)).toMatch(`${id} from`);
        expect(await rig.read("web-1", `${nodeId} ${id}`)).toMatch(`${id} from`);
      }
    }
  });

  test("is signed out everywhere while three other pods change it", async () => {
    const rig = await SharedSessionsRig.start(3, undefined, { fronts: 4 });
    await rig.write("web-0", "ann", "a", { tags: ["ann"], ttlMs: 3 * 3_600_000 });
    const save = async (request: number): Promise<string> => {
      const session = { value: Buffer.from(`request ${String(request)}`) };
      const sessions = rig.sessionsOf(`web-${String(1 + (request % 3))}`);
      const saved = await sessions.write("ann", session);
      return saved.ok ? "ok" : saved.refusal.code;
    };
    // A hundred requests a second, before, while and after she signs out.
    const saves: Promise<string>[] = [];
    let revoked: Promise<unknown> = Promise.resolve();
    for (let request = 0; request < 100; request += 1) {
      if (request === 50) revoked = rig.sessionsOf("web-0").revoke({ tag: "ann" });
      saves.push(save(request));
      await rig.cluster.time.elapse(10);
    }
    expect(await rig.after(revoked)).toMatchObject({ ok: true });
    const outcomes = await rig.after(Promise.all(saves));
    expect(outcomes.slice(0, 40)).toEqual(Array.from({ length: 40 }, () => "ok"));
    expect(outcomes.slice(60)).toEqual(Array.from({ length: 40 }, () => "ID_REVOKED"));
    for (const nodeId of ["web-0", "web-1", "web-2", "web-3"]) {
      expect(await rig.read(nodeId, "ann")).toBe("SESSION_REVOKED");
      expect(await rig.write(nodeId, "ann", "late")).toBe("ID_REVOKED");
    }
  });

  test("stays alive when each request of its user reaches a different one of 5 pods", async () => {
    const rig = await SharedSessionsRig.start(1, undefined, { fronts: 5 });
    await rig.write("web-0", "ann", "a", { ttlMs: 12_000, tags: ["ann"] });
    const expiries = new Set<number>();
    for (let request = 1; request <= 30; request += 1) {
      await rig.cluster.time.elapse(1_000);
      const nodeId = `web-${String(request % 5)}`;
      expect(await rig.read(nodeId, "ann"), `request ${String(request)}`).toMatch("a from");
      await rig.after(rig.sessionsOf(nodeId).touch("ann"));
      const page = rig.sessionsOf(nodeId).list({ tag: "ann", limit: 1, withValues: false });
      const [listed] = valueOf(await rig.after(page)).sessions;
      expiries.add(Math.round((listed?.expiresAtMs ?? NaN) / 100));
    }
    expect(expiries.size).toBe(30);
  });

  test("expires earlier on all pods when one pod shortens its TTL", async () => {
    const rig = await SharedSessionsRig.start();
    await rig.write("web-0", "ann", "a", { ttlMs: 600_000 });
    await rig.read("web-1", "ann");
    await rig.after(rig.sessionsOf("web-0").touch("ann", 1_000));
    await rig.cluster.time.elapse(1_051);
    for (const nodeId of ["web-0", "web-1"]) {
      expect(await rig.read(nodeId, "ann")).toBe("UNKNOWN_SESSION");
    }
  });

  test("is extended at the relief pod when one pod touches it", async () => {
    const rig = await SharedSessionsRig.start();
    await rig.write("web-0", "ann", "a", { ttlMs: 60_000 });
    const touch = (ttlMs: number) => rig.after(rig.sessionsOf("web-0").touch("ann", ttlMs));
    expect(await touch(600_000)).toMatchObject({ ok: true });
    await rig.cluster.time.elapse(50);
    const found = await rig.after(rig.sessionsOf("web-1").read("ann"));
    expect(found.ok && found.value.ttlMs).toBeGreaterThan(500_000);
  });

  test("is touched locally only if it is at its hard expiry", async () => {
    const rig = await SharedSessionsRig.start();
    const { time } = rig.cluster;
    await rig.write("web-0", "ann", "a", { ttlMs: 20_000, maxAgeMs: 22_500 });
    /** The network delivers nothing unless time passes. */
    const isLocal = async (ttlMs?: number): Promise<boolean> => {
      const startMs = time.nowMs();
      valueOf(await rig.after(rig.sessionsOf("web-0").touch("ann", ttlMs)));
      return time.nowMs() === startMs;
    };
    expect([await isLocal(), await isLocal()]).toEqual([false, false]);
    await time.elapse(5_000);
    expect([await isLocal(), await isLocal(), await isLocal(14_000)]).toEqual([false, true, false]);
  });

  test("is readable in an outage while the lease lasts, and then unavailable, not missing", async () => {
    const rig = await SharedSessionsRig.start();
    const { time } = rig.cluster;
    await rig.write("web-0", "ann", "a");
    await rig.kill("relief-0");
    expect(await rig.read("web-0", "ann")).toBe("a from front");
    await time.elapse(1_000);
    expect(await rig.read("web-0", "ann")).toBe("SESSIONS_AWAY");
    // That call has waited for a failover. The next ones do not.
    const sessions = rig.sessionsOf("web-0");
    const calls = [sessions.read("bea"), sessions.touch("ann"), sessions.delete("ann")];
    const refusal = { code: "SESSIONS_AWAY", detail: expect.stringContaining("Nothing was") };
    for (const call of calls) expect(await call).toMatchObject({ refusal });
    await rig.startPod("relief-0");
    await time.elapse(5_000);
    expect(await rig.read("web-0", "ann")).toBe("a from relief");
  });

  test("may still be changed by a write whose relief pod has died, and the error warns of it", async () => {
    const rig = await SharedSessionsRig.start();
    await rig.write("web-0", "ann", "a");
    const write = rig.sessionsOf("web-0").write("ann", { value: Buffer.from("b") });
    await rig.cluster.time.elapse(0);
    await rig.kill("relief-0");
    const refusal = { code: "SESSIONS_AWAY", detail: expect.stringContaining("may still") };
    expect(await rig.after(write)).toMatchObject({ refusal });
    expect(await rig.read("web-0", "ann")).toBe("SESSIONS_AWAY");
  });

  test("is read as stale after a failed call, for maxStaleness after the lease", async () => {
    const rig = await SharedSessionsRig.start(1, undefined, { maxStalenessMs: 10_000 });
    const { time } = rig.cluster;
    await rig.write("web-0", "ann", "a");
    await rig.kill("relief-0");
    await time.elapse(1_000);
    const lapsedAtMs = time.nowMs();
    expect(await rig.read("web-0", "ann")).toBe("a from stale");
    expect(time.nowMs() - lapsedAtMs).toBeGreaterThanOrEqual(6_000);
    expect(await rig.sessionsOf("web-0").touch("ann")).toMatchObject({ ok: false });
    expect(await rig.read("web-0", "bea")).toBe("SESSIONS_AWAY");
    await time.elapse(lapsedAtMs + 10_000 - time.nowMs());
    expect(await rig.read("web-0", "ann")).toBe("SESSIONS_AWAY");
  });

  test("cannot be served by one relief pod of three, and the fronts report it", async () => {
    const rig = await SharedSessionsRig.start(3);
    const problem = () => rig.tiersOf("web-0").tiers()[0]?.notServing;
    await rig.kill("relief-0");
    await rig.cluster.time.elapse(7_000);
    expect(problem()).toBeUndefined();
    await rig.kill("relief-1");
    await rig.cluster.time.elapse(7_000);
    expect(problem()).toMatch("too few");
    expect(await rig.read("web-0", "ann")).toBe("SESSIONS_AWAY");
    for (const nodeId of ["relief-0", "relief-1"]) await rig.startPod(nodeId);
    await rig.cluster.time.elapse(7_000);
    expect(problem()).toBeUndefined();
    expect(await rig.read("web-0", "ann")).toBe("UNKNOWN_SESSION");
  });

  test("is read and written while a relief pod has a damaged file, which it reports", async () => {
    const folder = temporaryFolder();
    const rig = await SharedSessionsRig.start(3, folder);
    const value = "a".repeat(100);
    const writes = Array.from({ length: 300 }, (_, id) =>
      rig.sessionsOf("web-0").write(String(id), { value: Buffer.from(value) }),
    );
    for (const written of await rig.after(Promise.all(writes))) valueOf(written);
    const files = readdirSync(folder, { recursive: true, encoding: "utf8" });
    const [file = ""] = files.filter((it) => /relief-0.*mdb$/.test(it));
    // All but the two pages that say where everything is.
    const { size } = statSync(join(folder, file));
    const handle = openSync(join(folder, file), "r+");
    writeSync(handle, Buffer.alloc(size - 8_192), 0, undefined, 8_192);
    closeSync(handle);
    for (let id = 0; id < 10; id += 1) {
      expect(await rig.read("web-1", String(id))).toBe(`${value} from relief`);
      expect(await rig.write("web-1", String(id), "b")).toBe("ok");
    }
    await rig.cluster.time.elapse(1_000);
    expect(rig.reasonsOf("relief-0")).toEqual([expect.stringMatching("file")]);
  });

  test("stays writable during a graceful rolling restart of three relief pods", async () => {
    const rig = await SharedSessionsRig.start(3);
    const answers = new Set<string>();
    let written = 0;
    for (const nodeId of ["relief-0", "relief-1", "relief-2"]) {
      const left = rig.tiersOf(nodeId).leave();
      const write = async (): Promise<void> => {
        const session = { value: Buffer.from("a") };
        const answer = await rig
          .sessionsOf("web-0")
          .write(`ann-${String((written += 1))}`, session);
        answers.add(answer.ok ? "ok" : answer.refusal.code);
      };
      // Also what is under way while it ends is answered.
      const writes = Array.from({ length: 50 }, write);
      await rig.after(left);
      writes.push(...Array.from({ length: 50 }, write));
      // A process that ends in order sends what it has written.
      await rig.cluster.time.elapse(5);
      await rig.kill(nodeId);
      await rig.after(Promise.all(writes));
      await rig.startPod(nodeId);
      await rig.cluster.time.elapse(12_000);
    }
    expect([...answers]).toEqual(["ok"]);
  });

  test("survives when three relief pods restart one by one without their disks", async () => {
    const rig = await SharedSessionsRig.start(3);
    for (let id = 0; id < 50; id += 1) {
      expect(await rig.write("web-0", String(id), `s${String(id)}`)).toBe("ok");
    }
    for (const nodeId of ["relief-0", "relief-1", "relief-2"]) {
      await rig.kill(nodeId);
      expect(await rig.read("web-1", "7")).toMatch(/^s7/);
      await rig.startPod(nodeId, `${nodeId} with a new disk`);
      await rig.cluster.time.elapse(5_000);
    }
    for (let id = 0; id < 50; id += 1) {
      expect(await rig.read("web-1", String(id))).toMatch(new RegExp(`^s${String(id)} `));
    }
  });

  test("survives a reboot of the host that runs two of three relief pods", async () => {
    const folder = temporaryFolder();
    const rig = await SharedSessionsRig.start(3, folder);
    for (let id = 0; id < 50; id += 1) {
      expect(await rig.write("web-0", String(id), `s${String(id)}`)).toBe("ok");
    }
    const restarted = ["relief-0", "relief-1"];
    for (const nodeId of restarted) {
      await rig.kill(nodeId);
      // Their files were written by another start of the machine.
      writeFileSync(join(folder, nodeId, "sessions", "web.mdb.state"), "another start");
    }
    await rig.cluster.time.elapse(10_000);
    expect(await rig.read("web-1", "7")).toBe("SESSIONS_AWAY");
    for (const nodeId of restarted) await rig.startPod(nodeId);
    await rig.cluster.time.elapse(10_000);
    for (let id = 0; id < 50; id += 1) {
      expect(await rig.read("web-1", String(id))).toMatch(new RegExp(`^s${String(id)} `));
    }
  });

  test("survives when three relief pods are replaced one by one on other nodes", async () => {
    const rig = await SharedSessionsRig.start(3);
    await rig.write("web-0", "ann", "a");
    const members = ["relief-0", "relief-1", "relief-2"];
    const nodes = new Map(members.map((member) => [member, member]));
    for (const member of members) {
      await rig.kill(member);
      nodes.set(member, `new-${member}`);
      await rig.startPod(`new-${member}`, `disk of new ${member}`, { nodes });
      await rig.configureAll({ nodes });
      await rig.cluster.time.elapse(5_000);
    }
    expect(await rig.read("web-1", "ann")).toBe("a from relief");
  });

  test("has its tombstone purged soon, even after thousands of deletes of unknown ids", async () => {
    const rig = await SharedSessionsRig.start();
    // As a stranger does who signs out with invented ids.
    const ends = Array.from({ length: 3_000 }, (_, id) =>
      rig.sessionsOf("web-0").delete(`invented ${String(id)}`),
    );
    await rig.after(Promise.all(ends));
    const kept = () => rig.tiersOf("relief-0").reliefStates[0]?.entries;
    expect(kept()).toBe(3_000);
    await rig.cluster.time.elapse(62_500);
    expect(kept()).toBe(0);
  });

  test("is not revived by a late gateway response after it was deleted", async () => {
    const answers: ((answer: Response) => void)[] = [];
    vi.stubGlobal("fetch", () => new Promise((resolve) => answers.push(resolve)));
    onTestFinished(() => {
      vi.unstubAllGlobals();
    });
    const rig = await SharedSessionsRig.start();
    await rig.configureAll({}, "http://sign-in/session");
    const late = rig.sessionsOf("web-0").read("ann");
    await rig.cluster.time.until(() => answers.length === 1, 1_000, "a call");
    // She signs out at another pod, which has not seen her.
    const end = rig.sessionsOf("web-1").delete("ann");
    await rig.cluster.time.elapse(50);
    answers[1]?.(new Response("ann"));
    expect(await rig.after(end)).toMatchObject({ ok: true });
    answers[0]?.(new Response("ann"));
    expect(await rig.after(late)).toMatchObject({ refusal: { code: "UNKNOWN_SESSION" } });
    await rig.cluster.time.elapse(60_000);
    expect(await rig.read("web-1", "ann")).toBe("UNKNOWN_SESSION");
    expect(answers).toHaveLength(2);
  });

  test("is not reported as deleted or revoked while the gateway is unavailable", async () => {
    vi.stubGlobal("fetch", () => Promise.reject(new Error("away")));
    onTestFinished(() => {
      vi.unstubAllGlobals();
    });
    const rig = await SharedSessionsRig.start();
    await rig.configureAll({}, "http://sign-in/session");
    const sessions = rig.sessionsOf("web-1");
    const isUnavailable = { refusal: { code: "SESSIONS_AWAY" } };
    expect(await rig.after(sessions.delete("ann"))).toMatchObject(isUnavailable);
    expect(await rig.after(sessions.revoke({ id: "ann" }))).toMatchObject(isUnavailable);
  });

  test("is not reported as revoked if the gateway lookup could not be run", async () => {
    const rig = await SharedSessionsRig.start();
    await rig.configureAll({}, "http://sign-in/session");
    const { host } = rig.tiersOf("web-1").fronts.get("web") ?? expect.fail("it is no front");
    const unusable = { ok: false, refusal: { code: "TABLE_UNUSABLE", detail: "" } } as const;
    vi.spyOn(host, "run").mockResolvedValue(unusable);
    expect(await rig.after(rig.sessionsOf("web-1").revoke({ id: "ann" }))).toEqual(unusable);
  });

  test("is invalidated in a tier that was created again with another hash seed", async () => {
    const rig = await SharedSessionsRig.start();
    const fileOf = () => rig.tiersOf("web-1").tiers()[0]?.sharedTable;
    const before = fileOf();
    await rig.configureAll({ hashSeed: "fedcba9876543210" });
    expect(fileOf()).not.toBe(before);
    await rig.write("web-0", "ann", "a");
    expect(await rig.read("web-1", "ann")).toBe("a from relief");
    expect(await rig.read("web-1", "ann")).toBe("a from front");
    await rig.write("web-0", "ann", "b");
    expect(await rig.read("web-1", "ann")).toBe("b from relief");
  });

  test("is not served to a node that the tier does not list as a front", async () => {
    const rig = await SharedSessionsRig.start();
    await rig.write("web-0", "ann", "a");
    await rig.startPod("stranger", "stranger", { fronts: new Set(["stranger"]) });
    await rig.cluster.time.elapse(3_000);
    expect(await rig.read("stranger", "ann")).toBe("SESSIONS_AWAY");
  });
});
