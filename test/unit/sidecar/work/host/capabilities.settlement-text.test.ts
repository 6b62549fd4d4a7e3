import { expect, test } from "vitest";
import type { Settlement } from "../../../../../sidecar/work/service/work-service.ts";
import { NodeCluster } from "../../../../support/node-cluster.ts";

const half = "\ud83d";
const error = {
  code: `${"C".repeat(63)}😀`,
  message: `${"m".repeat(4_095)}😀`,
  retryable: false,
  details: `"${half}"`,
};
const verbs: readonly Settlement[] = [
  { kind: "fail", error },
  { kind: "reject", error },
];

async function pulled() {
  const cluster = new NodeCluster();
  const echo = [{ name: "echo" }];
  const both = await cluster.start("both", { demands: echo, capabilities: echo });
  const id = await cluster.add(both, "echo");
  const { lease } = await cluster.pull(both, "echo");
  const settle = (verb: Settlement) =>
    cluster.after(both.node.capabilities.settle(lease, verb), 1_000);
  return { settle, job: () => both.node.demands.job(id) };
}

test.each(verbs)("the error of a $kind is truncated and made valid Unicode", async (verb) => {
  const { settle, job } = await pulled();
  expect(await settle(verb)).toMatchObject({ ok: true, value: { state: "dead" } });
  const carried = {
    code: `${"C".repeat(63)}\ufffd`,
    message: `${"m".repeat(4_095)}\ufffd`,
    retryable: false,
    details: '"\ufffd"',
  };
  expect(job()).toMatchObject({ value: { outcome: { kind: "error", error: carried } } });
});

test("the reason of a release may contain a lone surrogate", async () => {
  const { settle } = await pulled();
  expect(await settle({ kind: "release", reason: half })).toMatchObject({ ok: true });
});
