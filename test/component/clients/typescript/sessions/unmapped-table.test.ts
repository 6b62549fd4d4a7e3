/** The sidecar reports a different table layout. test/nightly/upgrade tests real versions. */
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { busy } from "../../../../../sidecar/sessions/table/index.ts";
import { picturesNode } from "../../../sidecar/api-fixture.ts";
import { appServerOf } from "../../../../support/app-server.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";
import { tierRig, valueOf } from "../../../../unit/sidecar/sessions/tier-rig.ts";
import { managerOf, tierSidecar } from "../tier-sidecar.ts";

/** A real tier that is not shared. */
async function otherLayout() {
  const rig = await tierRig();
  const view = { ...valueOf(rig.tiers.tier("web")), tableLayout: 99 };
  vi.spyOn(rig.tiers, "tier").mockReturnValue({ ok: true, value: view });
  const server = await appServerOf(Object.assign(picturesNode(), { sessions: rig.tiers }));
  onTestFinished(() => server.close(0));
  const socketPath = join(temporaryFolder(), "app.sock");
  await server.listen(socketPath);
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const sessions = managerOf({ socketPath });
  await sessions.ready;
  return { rig, sessions, warn };
}

test("every call on a tier that is not shared goes through the sidecar, after one warning", async () => {
  const { rig, sessions, warn } = await otherLayout();
  const version = await sessions.set("ann", "a", { tags: ["user"] });
  expect(await rig.read("ann")).toBe("a");
  expect(sessions.getLocal("ann")).toBe(busy);
  expect(await sessions.getEntry("ann")).toMatchObject({ value: Buffer.from("a"), version });
  expect(String(await sessions.update("ann", (it) => `${String(it)}b`))).toBe("ab");
  expect(await sessions.compareAndSet("ann", version, "c")).toBeUndefined();
  expect([await sessions.touch("ann"), await sessions.touch("bea")]).toEqual([true, false]);
  const handle = sessions.handleOf("ann");
  expect(await sessions.list({ tag: "user" })).toMatchObject([{ handle }]);
  await sessions.revoke({ handle });
  expect(await sessions.get("ann")).toBeUndefined();
  await expect(sessions.set("ann", "a")).rejects.toMatchObject({ code: "ID_REVOKED" });
  expect(warn.mock.calls).toMatchObject([[expect.any(String), { code: "OTHER_LAYOUT" }]]);
});

test("bad input gets the same errors as with the table", async () => {
  const { sessions } = await otherLayout();
  const refused = [
    [sessions.get(""), "INVALID_ID"],
    [sessions.set("ann", "a", { tags: [""] }), "INVALID_ID"],
    [sessions.set("ann", "a", { tags: [..."abcde"] }), "INVALID_OPTION"],
    [sessions.set("ann", Buffer.alloc(20_000_000)), "SESSION_TOO_LARGE"],
    [sessions.search({ index: "all", query: "*" }), "INVALID_OPTION"],
  ] as const;
  await Promise.all(refused.map(([call, code]) => expect(call).rejects.toMatchObject({ code })));
  expect(() => sessions.on("delete", () => undefined, { scope: "tier" })).toThrow(
    expect.objectContaining({ code: "INVALID_OPTION" }),
  );
});

test("the manager is not ready before the sidecar has its table, and says why", async () => {
  const tier = { table: "/none", tableLayout: 99, ttl: "30m", maxAge: "24h", capacity: 0 };
  const sidecar = await tierSidecar(() => ({ body: { ...tier, notServing: "No memory." } }));
  await expect(managerOf(sidecar, { waitMs: 300 }).ready).rejects.toMatchObject({
    code: "TABLE_UNUSABLE",
    message: expect.stringContaining("No memory."),
  });
});
