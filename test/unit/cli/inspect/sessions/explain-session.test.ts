import { expect, test } from "vitest";
import {
  type OpsResult,
  explainSession,
  type SidecarEndpoint,
} from "../../../../../cli/inspect/index.ts";

const asked = { tier: "web", id: "s1" };

function pod(name: string, answer: OpsResult): SidecarEndpoint {
  return { name, nodeId: name, request: async () => answer };
}

function told(isThere: boolean, message: string): OpsResult {
  return { ok: true, status: 200, body: { isThere, message, scope: "every pod" } };
}

const unknownTier: OpsResult = {
  ok: true,
  status: 404,
  body: { status: 404, code: "UNKNOWN_TIER", title: "t", detail: "There is none." },
};

test("each pod that has the tier explains the session, and other pods are omitted", async () => {
  const places = [
    pod("web-0", told(true, "It is here.")),
    pod("web-1", told(false, "There is none.")),
    pod("worker-0", unknownTier),
    pod("web-2", { ok: false, reason: "the pod is gone" }),
  ];
  const { text, good } = await explainSession(places, asked);
  expect(text).toBe("web-0: It is here.\nweb-1: There is none.\nweb-2: the pod is gone\n");
  expect(good).toBe(false);
});

test("a tier that no pod has is refused", async () => {
  const explaining = explainSession([pod("worker-0", unknownTier)], asked);
  await expect(explaining).rejects.toMatchObject({ code: "UNKNOWN_TIER" });
});
