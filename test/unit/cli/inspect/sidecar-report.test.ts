import { expect, test } from "vitest";
import { ClusterError } from "../../../../cli/cluster/index.ts";
import {
  fetchReportWithTenants,
  formatStatus,
  type OpsRequest,
  type OpsResult,
  workStatus,
} from "../../../../cli/inspect/index.ts";

const flood = [
  { name: "acme", ready: 98, running: 1 },
  { name: "small", ready: 1, running: 0 },
  { name: "slow\nno problems", ready: 1, running: 3 },
];

/** A sidecar that names its tenants only to a caller with a token. */
function sidecar(tenants: typeof flood, issueToken: () => OpsResult | undefined) {
  const request = async ({ needsToken }: OpsRequest): Promise<OpsResult> => {
    const failure = needsToken ? issueToken() : undefined;
    const busiestTenants = tenants.map((it) => (needsToken ? it : { ...it, name: undefined }));
    const demands = [{ name: "mails", counts: { ready: 100, running: 4 }, busiestTenants }];
    const body = { demands, capabilities: [], tiers: [], peers: [], problems: [] };
    return failure ?? { ok: true, status: 200, body };
  };
  return { request };
}

async function statusOf(endpoint: ReturnType<typeof sidecar>) {
  const report = await fetchReportWithTenants(endpoint);
  const status = workStatus([{ name: "web", nodeId: "web", report }], "-n shop", () => true);
  const text = formatStatus({ ...status, hosts: { title: "pods", rows: [] }, problems: [] });
  return { ...status, text };
}

test("status names the tenants with most ready and most running jobs, as no problem", async () => {
  const { demands, problems, text } = await statusOf(sidecar(flood, () => undefined));
  expect([demands[0]?.busiestTenants, problems]).toEqual([flood, []]);
  expect(text).toMatch(/98 ready \(98 %\).* acme\n.*3 running \(75 %\) +"slow\\nno problems"\n/);
  expect(text).not.toContain("small");
});

test.each([
  (): OpsResult => ({ ok: false, reason: "it gives no token" }),
  (): OpsResult => {
    throw new ClusterError("FORBIDDEN", { text: "you may not exec", remedy: "Ask for it." });
  },
])("without a token, status has the shares and the command for the names: %#", async (refuse) => {
  const { text } = await statusOf(sidecar(flood, refuse));
  expect(text).toMatch(/98 ready \(98 %\).*spillway tenants/);
});

test("status gets no token from a sidecar without busy tenants", async () => {
  const { demands } = await statusOf(sidecar([], () => expect.unreachable()));
  expect(demands).toMatchObject([{ name: "mails", busiestTenants: undefined }]);
});
