import { expect, test } from "vitest";
import { fetchReliefProblems, type SidecarEndpoint } from "../../../../cli/inspect/index.ts";

test("each tier with a bad disk or too much load gives a problem, which names the node", async () => {
  const reliefs = [
    { tier: "calm", isOverloaded: false },
    { tier: "carts", isOverloaded: true },
    { tier: "logins", diskProblem: "its disk is too slow", isOverloaded: false },
  ];
  const endpoint = { name: "r1", request: async () => ({ ok: true, body: { reliefs } }) };
  expect(await fetchReliefProblems(endpoint as unknown as SidecarEndpoint)).toEqual([
    { code: "TIER_OVERLOADED", text: expect.stringMatching(/r1.*carts/) },
    { code: "DISK_UNHEALTHY", text: expect.stringMatching(/r1.*logins.*too slow/) },
  ]);
});
