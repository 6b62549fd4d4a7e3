import { describe, expect, test } from "vitest";
import { formatHex64 } from "../../../../../sidecar/sessions/table/index.ts";
import { SharedTable } from "../../../../../sidecar/sessions/shm/index.ts";
import { tierRig, valueOf } from "../../../../unit/sidecar/sessions/tier-rig.ts";

const kinds = [
  ["each pod has", false],
  ["pods share", true],
] as const;

describe.each(kinds)("a session of a tier that %s", (_name, isShared) => {
  test("is written conditionally only if the expected version matches", async () => {
    const { write, read } = await tierRig([{ isShared }]);
    const { version } = valueOf(await write("ann", "a", { expected: "none" }));
    const conflict = { refusal: { code: "VERSION_CONFLICT" } };
    expect(await write("ann", "b", { expected: "none" })).toMatchObject(conflict);
    expect(valueOf(await write("ann", "c", { expected: version })).created).toBe(false);
    expect(await write("ann", "d", { expected: version })).toMatchObject(conflict);
    expect((await write("ann", "e", { expected: "any" })).ok).toBe(true);
    expect(await write("bea", "f", { expected: "any" })).toMatchObject(conflict);
    expect(await read("ann")).toBe("e");
  });

  test("is refused with both sizes if it is too large", async () => {
    const { write } = await tierRig([{ isShared }]);
    const sizes = isShared ? /262145 bytes.*262144/ : /303 bytes.*224/;
    expect(await write("ann", "x".repeat(isShared ? 262_145 : 300))).toMatchObject({
      refusal: { code: "SESSION_TOO_LARGE", detail: expect.stringMatching(sizes) },
    });
  });

  test("is unknown to reads and touches once it is deleted", async () => {
    const { sessions, write, read } = await tierRig([{ isShared }]);
    await write("ann", "a");
    for (let n = 0; n < 2; n++) expect((await sessions().delete("ann")).ok).toBe(true);
    expect(await read("ann")).toBe("UNKNOWN_SESSION");
    expect(await sessions().touch("ann")).toMatchObject({
      refusal: { code: "UNKNOWN_SESSION" },
    });
  });

  test("is reported as revoked by every call once its id is revoked", async () => {
    const { sessions, write, read } = await tierRig([{ isShared }]);
    await write("ann", "a");
    const beforeMs = Date.now();
    const { revokedAtMs } = valueOf(await sessions().revoke({ id: "ann" }));
    expect(revokedAtMs).toBeGreaterThan(beforeMs - 1_000);
    expect(revokedAtMs).toBeLessThan(Date.now() + 1_000);
    expect(await read("ann")).toBe("SESSION_REVOKED");
    expect(await sessions().touch("ann")).toMatchObject({
      refusal: { code: "SESSION_REVOKED" },
    });
    expect(await write("ann", "b")).toMatchObject({ refusal: { code: "ID_REVOKED" } });
  });

  test("is revoked with all others of its tag", async () => {
    const { sessions, write, read } = await tierRig([{ isShared }]);
    await write("phone", "a", { tags: ["user-1"] });
    await write("phone", "b");
    await write("stranger", "c", { tags: ["user-2"] });
    await sessions().revoke({ tag: "user-1" });
    const gone = isShared ? "SESSION_REVOKED" : "UNKNOWN_SESSION";
    expect([await read("phone"), await read("stranger")]).toEqual([gone, "c"]);
  });
});

describe("a session of a tier that is not shared", () => {
  test("has the same value and version through the API and in the mapped table", async () => {
    const { folder, write, read } = await tierRig();
    const { version, created } = valueOf(await write("ann", "signed in"));
    expect(created).toBe(true);
    const mapped = await SharedTable.open({ file: `${folder}/web` });
    expect(Buffer.from(mapped.get("ann") as Uint8Array).toString("utf8")).toBe("signed in");
    expect(formatHex64(mapped.readVersion)).toBe(version);
    const value = Buffer.from("from the program");
    mapped.set("ann", {
      value,
      ttlMs: 1_000,
      maxAgeMs: 1_000,
      keepsTtl: false,
      keepsHardExpiry: true,
    });
    await mapped.close();
    expect(await read("ann")).toBe("from the program");
    expect(valueOf(await write("ann", "again")).created).toBe(false);
  });

  test("expires by its tier's idle and absolute timeouts, or earlier", async () => {
    const { sessions, write } = await tierRig([{ idle: 600, absolute: 3_600 }]);
    const ttlOf = async (id: string) => valueOf(await sessions().read(id)).ttlMs / 1_000;
    await write("ann", "a");
    expect(await ttlOf("ann")).toBeCloseTo(600, -1);
    await sessions().touch("ann", 7_200_000);
    expect(await ttlOf("ann")).toBeCloseTo(3_600, -1);
    await sessions().touch("ann");
    expect(await ttlOf("ann")).toBeCloseTo(600, -1);
    await write("bea", "b", { ttlMs: 60_000, maxAgeMs: 30_000 });
    expect(await ttlOf("bea")).toBeCloseTo(30, -1);
    expect(await write("cid", "c", { maxAgeMs: 3_600_001 })).toMatchObject({
      refusal: { code: "INVALID_ARGUMENT", detail: expect.stringMatching(/1h1ms.*1h/) },
    });
  });
});
