import { expect, onTestFinished, test, vi } from "vitest";
import type { Call } from "../../../../../sidecar/sessions/protocol/messages.ts";
import { FrontHost } from "../../../../../sidecar/sessions/front/front-host.ts";
import { SharedSessionsRig } from "../shared-sessions-rig.ts";
import { valueOf } from "../tier-rig.ts";

/** A tier whose gateway has every session. Its tag is the id's first word. */
async function tierWithGateway(createdAt: Readonly<Record<string, string>> = {}) {
  vi.stubGlobal("fetch", async (_url: string, { body }: { readonly body: string }) => {
    const { id } = JSON.parse(body) as { readonly id: string };
    const headers = new Headers({ "spillway-tags": id.split(" ")[0] ?? "" });
    if (createdAt[id] !== undefined) headers.set("spillway-created-at", createdAt[id]);
    return new Response("signed in", { headers });
  });
  onTestFinished(() => void vi.unstubAllGlobals());
  const rig = await SharedSessionsRig.start();
  await rig.configureAll({}, "http://sign-in/session");
  const revoke = async (tag: string) => {
    expect(await rig.after(rig.sessionsOf("web-0").revoke({ tag }))).toMatchObject({ ok: true });
  };
  return { rig, revoke };
}

const now = (): string => new Date(Date.now()).toISOString();

test("revoking a tag covers sessions that have not yet been fetched from the gateway", async () => {
  const createdAt: Record<string, string> = {};
  const { rig, revoke } = await tierWithGateway(createdAt);
  createdAt["ann phone"] = now();
  await revoke("ann");
  expect(await rig.read("web-1", "ann phone")).toBe("SESSION_REVOKED");
  expect(await rig.read("web-1", "ann without a time")).toBe("SESSION_REVOKED");
  expect(await rig.read("web-1", "bea phone")).toContain("signed in");
});

test("a sign-in after the revocation is accepted, until the next one", async () => {
  const createdAt: Record<string, string> = {};
  const { rig, revoke } = await tierWithGateway(createdAt);
  await revoke("ann");
  await rig.cluster.time.elapse(1_000);
  createdAt["ann laptop"] = createdAt["ann phone"] = now();
  expect(await rig.read("web-1", "ann laptop")).toContain("signed in");
  await rig.cluster.time.elapse(1_000);
  await revoke("ann");
  expect(await rig.read("web-1", "ann phone")).toBe("SESSION_REVOKED");
});

/** Runs something before the first call of a type that any front makes. */
function beforeFirst(type: Call["type"], act: (front: FrontHost) => Promise<unknown>): void {
  const call = Reflect.get(FrontHost.prototype, "call");
  const spy = vi.spyOn(FrontHost.prototype, "call");
  spy.mockImplementation(async function (this: FrontHost, ...args) {
    if (args[0].type === type) {
      spy.mockRestore();
      await act(this);
    }
    return call.apply(this, args);
  });
  onTestFinished(() => spy.mockRestore());
}

test.each(["reserve", "write"] as const)(
  "a revocation just before the %s of an admission keeps the session from being stored",
  async (type) => {
    const { rig } = await tierWithGateway();
    beforeFirst(type, () => rig.sessionsOf("web-0").revoke({ tag: "ann" }));
    for (const nodeId of ["web-1", "web-0"]) {
      expect(await rig.read(nodeId, "ann phone")).toMatch(/^(SESSION_REVOKED|UNKNOWN_SESSION)$/);
    }
  },
);

test("an admission that overlaps a revocation and then loses its pod leaves no session", async () => {
  const { rig } = await tierWithGateway();
  beforeFirst("reserve", async () => {
    await rig.sessionsOf("web-0").revoke({ tag: "ann" });
    beforeFirst("read", async (front) => front.close());
  });
  expect(await rig.read("web-1", "ann phone")).toBe("SESSIONS_AWAY");
  expect(await rig.read("web-0", "ann phone")).toBe("SESSION_REVOKED");
});

test("a sign-out just before the write of an admission is not undone", async () => {
  const { rig } = await tierWithGateway();
  beforeFirst("write", () => rig.sessionsOf("web-0").delete("ann phone"));
  expect(await rig.read("web-1", "ann phone")).toBe("UNKNOWN_SESSION");
});

test("two pods that admit one session at once both return it", async () => {
  const { rig } = await tierWithGateway();
  const reads = ["web-0", "web-1"].map((nodeId) => rig.sessionsOf(nodeId).read("ann phone"));
  const [first, second] = (await rig.after(Promise.all(reads))).map(valueOf);
  expect(first?.version).toBe(second?.version);
});

test("a timestamp without a time zone counts as a gateway error", async () => {
  const { rig } = await tierWithGateway({ "ann phone": "2026-01-31 09:30:00" });
  expect(await rig.read("web-1", "ann phone")).toBe("SESSIONS_AWAY");
});

test("a session of the gateway lives no longer than the record of a revocation", async () => {
  const headers = { "spillway-ttl": "720h" };
  vi.stubGlobal("fetch", async () => new Response("signed in", { headers }));
  onTestFinished(() => void vi.unstubAllGlobals());
  const rig = await SharedSessionsRig.start(1, undefined, { ttl: {} });
  await rig.configureAll({}, "http://sign-in/session");
  const { ttlMs } = valueOf(await rig.after(rig.sessionsOf("web-0").read("ann")));
  expect(ttlMs / 3_600_000).toBeCloseTo(24, 1);
});
