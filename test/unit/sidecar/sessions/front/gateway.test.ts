import { expect, onTestFinished, test, vi } from "vitest";
import { silentLogger } from "../../../../../runtime/index.ts";
import { Gateway } from "../../../../../sidecar/sessions/front/gateway.ts";

function gatewayThat(respond: () => Promise<Response>) {
  const called = vi.fn(respond);
  vi.stubGlobal("fetch", called);
  onTestFinished(() => void vi.unstubAllGlobals());
  const gateway = new Gateway("http://sign-in/session", silentLogger);
  const ask = async (id: string) => {
    const found = await gateway.admit(id, () => expect.fail("there is none"));
    return found.ok ? "ok" : found.refusal.code;
  };
  const askAll = (idOf: (index: number) => string) =>
    Promise.all(Array.from({ length: 300 }, (_, index) => ask(idOf(index))));
  return { called, ask, askAll };
}

const unknown = async () => new Response(null, { status: 404 });

test("hundreds of concurrent lookups of one session make one gateway call", async () => {
  const { called, askAll } = gatewayThat(unknown);
  expect(new Set(await askAll(() => "ann"))).toEqual(new Set(["UNKNOWN_SESSION"]));
  expect(called).toHaveBeenCalledOnce();
});

test("a burst of lookups of different sessions is queued, with 64 gateway calls in flight", async () => {
  const { called, askAll } = gatewayThat(unknown);
  const all = askAll(String);
  expect(called).toHaveBeenCalledTimes(64);
  expect(new Set(await all)).toEqual(new Set(["UNKNOWN_SESSION"]));
});

test("only 256 lookups wait while the gateway is down, and all do once it has recovered", async () => {
  const { called, ask, askAll } = gatewayThat(unknown);
  called.mockRejectedValueOnce(new Error("no connection"));
  expect(await ask("ann")).toBe("SESSIONS_AWAY");
  expect((await askAll(String)).filter((code) => code === "SESSIONS_AWAY")).toHaveLength(44);
  expect(await askAll(String)).not.toContain("SESSIONS_AWAY");
});
