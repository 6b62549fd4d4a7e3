import { expect, test } from "vitest";
import {
  type OpsResult,
  endSessions,
  type SidecarEndpoint,
} from "../../../../../cli/inspect/index.ts";
import { facts, withFacts } from "../../message-facts.ts";

const time = new Date(0).toISOString();
const times = { createdAt: time, lastUsedAt: time, expiresAt: time };
const request = { tier: "web", tag: "ann" };

/** A pod with sessions of ann, and what it was told to end. */
function pod(name: string, handles: readonly string[], scope = "this pod only") {
  const told: unknown[] = [];
  const sessions = handles.map((handle) => ({ handle, ...times }));
  const place: SidecarEndpoint = {
    name,
    nodeId: name,
    request: async ({ method, path, body = "" }): Promise<OpsResult> => {
      if (method === "GET") return { ok: true, status: 200, body: { sessions, scope } };
      expect(path).toBe("/v1/tiers/web/revocations");
      told.push(JSON.parse(body));
      return { ok: true, status: 200, body: { revokedAt: time, scope } };
    },
  };
  return { place, told };
}

test("one session is revoked by its handle, at the pod that has it", async () => {
  const first = pod("web-0", ["one"]);
  const second = pod("web-1", ["two", "three"]);
  const places = [first.place, second.place];
  const { text, body } = await endSessions(places, { ...request, which: "two" });
  expect([first.told, second.told]).toEqual([[], [{ handle: "two" }]]);
  expect([text, body.ended]).toEqual([withFacts("1 session", "ann"), ["two"]]);
});

test("a user's sessions are revoked at each pod, or at one pod if they are shared", async () => {
  const own = [pod("web-0", ["one"]), pod("web-1", ["two"])];
  const shared = [pod("web-0", ["one", "two"], "every pod"), pod("web-1", [], "every pod")];
  for (const pods of [own, shared]) {
    const places = pods.map(({ place }) => place);
    const { text } = await endSessions(places, { ...request, which: "all" });
    expect(text).toMatch(facts("2 sessions", "ann"));
  }
  expect(own.map(({ told }) => told)).toEqual([[{ tag: "ann" }], [{ tag: "ann" }]]);
  expect(shared.map(({ told }) => told)).toEqual([[{ tag: "ann" }], []]);
});

test.for(["this pod only", "every pod"])(
  "a tag is revoked in %s, even if no session is listed",
  async (scope) => {
    const { place, told } = pod("web-0", [], scope);
    const { good } = await endSessions([place], { ...request, which: "all" });
    expect([told, good]).toEqual([[{ tag: "ann" }], true]);
  },
);

test("a handle that matches no session of the user is refused", async () => {
  const { place, told } = pod("web-0", ["one"]);
  const ending = endSessions([place], { ...request, which: "two" });
  await expect(ending).rejects.toMatchObject({ code: "UNKNOWN_SESSION" });
  expect(told).toEqual([]);
});

test("a pod that does not respond is named, and the others still get the request", async () => {
  const { place } = pod("web-0", ["one"]);
  const gone: SidecarEndpoint = {
    name: "web-1",
    nodeId: "web-1",
    request: async () => ({ ok: false, reason: "the pod is gone" }),
  };
  const answer = await endSessions([gone, place], { ...request, which: "all" });
  expect(answer).toMatchObject({ good: false, body: { problems: ["web-1: the pod is gone"] } });
  expect(answer.text).toMatch(facts("1 session", "ann\nweb-1", "the pod is gone"));
});
