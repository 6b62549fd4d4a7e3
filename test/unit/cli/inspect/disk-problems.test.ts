import { expect, test } from "vitest";
import { fetchDiskProblems, type SidecarEndpoint } from "../../../../cli/inspect/index.ts";

test("each tier whose disk has a problem gives one, which names the node", async () => {
  const reliefs = [{ tier: "carts" }, { tier: "logins", diskProblem: "its disk is too slow" }];
  const endpoint = { name: "r1", request: async () => ({ ok: true, body: { reliefs } }) };
  expect(await fetchDiskProblems(endpoint as unknown as SidecarEndpoint)).toEqual([
    { code: "DISK_UNHEALTHY", text: expect.stringMatching(/r1.*logins.*too slow/) },
  ]);
});
