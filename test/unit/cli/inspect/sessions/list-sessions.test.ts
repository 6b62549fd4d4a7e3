import { expect, test } from "vitest";
import {
  type OpsResult,
  listSessions,
  type SidecarEndpoint,
} from "../../../../../cli/inspect/index.ts";

const nowMs = Date.UTC(2026, 0, 1, 12);
const request = { tier: "web", tag: "ann", nowMs };

function page(handle: string, scope: string, next?: string): OpsResult {
  const at = (hour: number): string => new Date(Date.UTC(2026, 0, 1, hour)).toISOString();
  const session = { handle, createdAt: at(9), lastUsedAt: at(11), expiresAt: at(14) };
  return { ok: true, status: 200, body: { sessions: [session], scope, next } };
}

/** Places that give one answer after the other; a path names the page that is asked for. */
function places(answers: Readonly<Record<string, readonly OpsResult[]>>): SidecarEndpoint[] {
  return Object.entries(answers).map(([name, all]) => {
    let asked = 0;
    return {
      name,
      nodeId: name,
      request: async ({ path }) => {
        expect(path).toContain("/v1/tiers/web/sessions?tag=ann&limit=1000");
        expect(path.includes("&cursor=")).toBe(asked > 0);
        asked += 1;
        return all[asked - 1] ?? expect.fail(`${name} is asked once more`);
      },
    };
  });
}

const unknown: OpsResult = { ok: true, status: 404, body: { code: "UNKNOWN_TIER", detail: "No." } };
const gone: OpsResult = { ok: false, reason: "the pod is gone" };

test("shared sessions are listed by the first pod that has the tier, page by page", async () => {
  const all = places({
    worker: [unknown],
    "web-0": [page("one", "every pod", "one"), page("two", "every pod")],
    "web-1": [],
  });
  const { text, good } = await listSessions(all, request);
  const times = "created 3h ago, used 1h ago, ends in 2h";
  expect(text).toBe(`one  ${times}\ntwo  ${times}\n`);
  expect(good).toBe(true);
});

test("each pod lists its own sessions if the tier is not shared, and failed pods are named", async () => {
  const all = places({ "web-0": [page("one", "this pod only")], "web-1": [gone] });
  const { text, good, body } = await listSessions(all, request);
  expect(text).toContain("ends in 2h, at web-0\nweb-1: the pod is gone\n");
  expect(body.sessions).toMatchObject([{ handle: "one", place: "web-0" }]);
  expect(good).toBe(false);
});

test.each([
  ["no pod has the tier", { a: [unknown] }, "UNKNOWN_TIER"],
  ["no pod responds", { a: [unknown], b: [gone] }, "NOTHING_ANSWERS"],
])("listing sessions fails when %s", async (_what, answers, code) => {
  await expect(listSessions(places(answers), request)).rejects.toMatchObject({ code });
});
