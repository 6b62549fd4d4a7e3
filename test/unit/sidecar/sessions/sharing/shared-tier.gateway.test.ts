import { expect, onTestFinished, test, vi } from "vitest";
import { SharedSessionsRig } from "../../../../support/shared-sessions-rig.ts";

/** A tier whose gateway has every session. Its tag is the id's first word. */
async function tierWithGateway(createdAt: Readonly<Record<string, string>> = {}) {
  vi.stubGlobal("fetch", async (_url: string, { body }: { readonly body: string }) => {
    const { id } = JSON.parse(body) as { readonly id: string };
    const headers = new Headers({ "spillway-tags": id.split(" ")[0] ?? "" });
    if (createdAt[id] !== undefined) headers.set("spillway-created-at", createdAt[id]);
    return new Response("signed in", { headers });
  });
  onTestFinished(() => void vi.unstubAllGlobals());
  const rig = await SharedSessionsRig.start(3);
  await rig.tellAll({}, "http://sign-in/session");
  const revoke = async (tag: string) => {
    expect(await rig.after(rig.sessionsOf("web-0").revoke({ tag }))).toMatchObject({ ok: true });
  };
  return { rig, revoke };
}

const now = (): string => new Date(Date.now()).toISOString();

test("revoking a tag covers the sessions that the gateway has not been asked for", async () => {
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

test("a revocation between the check of a session and its write still ends it", async () => {
  const { rig } = await tierWithGateway();
  const sessions = rig.sessionsOf("web-1");
  const write = sessions.write.bind(sessions);
  vi.spyOn(sessions, "write").mockImplementationOnce(async (...args) => {
    await rig.sessionsOf("web-0").revoke({ tag: "ann" });
    return write(...args);
  });
  expect(await rig.read("web-1", "ann phone")).toBe("SESSION_REVOKED");
  expect(await rig.read("web-0", "ann phone")).toBe("SESSION_REVOKED");
});

test("a time without a zone is an error of the gateway", async () => {
  const { rig } = await tierWithGateway({ "ann phone": "2026-01-31 09:30:00" });
  expect(await rig.read("web-1", "ann phone")).toBe("SESSIONS_AWAY");
});
