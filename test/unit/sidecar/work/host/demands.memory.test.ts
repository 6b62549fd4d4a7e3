/** Tests what the queues of a sidecar drop under memory pressure. */
import { expect, test } from "vitest";
import { NodeCluster } from "../../../../support/node-cluster.ts";

const mib = 1_048_576;
const request = new Uint8Array(mib);

/** A sidecar with 80 MiB, 30 results or dead jobs of 1 MiB, and `open` more in another queue. */
async function rig(open: number, state: "done" | "dead" = "done") {
  const cluster = new NodeCluster();
  const other = { name: "other", response: "echo.v1.Ask" };
  const spec = { demands: [other, { name: "echo" }], capabilities: [{ name: "echo" }] };
  const web = await cluster.start("web-0", spec);
  const { demands, capabilities } = web.node;
  const error = { code: "NO", message: "", retryable: false, details: "" };
  const settlement =
    state === "done"
      ? ({ kind: "complete", result: request } as const)
      : ({ kind: "reject", error } as const);
  for (let done = 0; done < 30; done++) {
    await cluster.add(web, "echo", { request });
    const { lease } = await cluster.pull(web, "echo");
    await cluster.after(capabilities.settle(lease, settlement), 1_000);
  }
  for (let count = 0; count < open; count++) await cluster.add(web, "other", { request });
  const look = (excessBytes: number, level: "high" | "critical" = "high") => {
    web.memory.set(level, excessBytes);
    expect(demands.hosts.get("other")?.report().counts.ready).toBe(open);
    return demands.hosts.get("echo")?.report().counts[state];
  };
  const add = () => cluster.after(web.work.add("other", new Uint8Array(2 * mib), {}), 1_000);
  return { look, add };
}

test("outcomes are retained when open jobs fill the memory", async () => {
  const { look } = await rig(20);
  expect([look(5 * mib), look(5 * mib)]).toEqual([30, 30]);
});

test("the oldest outcomes are dropped when memory is critical", async () => {
  const { look } = await rig(20);
  expect([look(0, "critical"), look(5 * mib, "critical")]).toEqual([30, 25]);
});

test("outcomes are dropped down to a minimum once an add is refused for memory", async () => {
  const { look, add } = await rig(0);
  expect(look(1)).toBe(30);
  expect(await add()).toMatchObject({ refusal: { code: "QUEUE_FULL" } });
  expect([1, 1, 1, 1].map((it) => look(it))).toEqual([20, 10, 2, 2]);
});

test("no dead job is dropped, however short memory is", async () => {
  const { look, add } = await rig(0, "dead");
  expect(look(50 * mib, "critical")).toBe(30);
  expect(await add()).toMatchObject({ refusal: { code: "QUEUE_FULL" } });
  expect(look(50 * mib, "critical")).toBe(30);
});
