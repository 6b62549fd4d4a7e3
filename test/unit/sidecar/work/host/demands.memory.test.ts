/** Tests what the queues of a sidecar drop under memory pressure. */
import { expect, test } from "vitest";
import { NodeCluster } from "../../../../support/node-cluster.ts";

const mib = 1_048_576;
const request = new Uint8Array(mib);

/** A sidecar with 80 MiB, 30 dead jobs of 1 MiB, and `open` more in another queue. */
async function rig(open: number) {
  const cluster = new NodeCluster();
  const other = { name: "other", response: "echo.v1.Ask" };
  const spec = { demands: [other, { name: "echo" }], capabilities: [{ name: "echo" }] };
  const web = await cluster.start("web-0", spec);
  const { demands, capabilities } = web.node;
  const error = { code: "NO", message: "", retryable: false, details: "" };
  const reject = async (count: number): Promise<void> => {
    for (let done = 0; done < count; done++) {
      await cluster.add(web, "echo", { request });
      const { lease } = await cluster.pull(web, "echo");
      await cluster.after(capabilities.settle(lease, { kind: "reject", error }), 1_000);
    }
  };
  await reject(30);
  for (let count = 0; count < open; count++) await cluster.add(web, "other", { request });
  const look = (excessBytes: number, level: "high" | "critical" = "high") => {
    web.memory.set(level, excessBytes);
    expect(demands.hosts.get("other")?.report().counts.ready).toBe(open);
    return demands.hosts.get("echo")?.report();
  };
  const add = () => cluster.after(web.work.add("other", new Uint8Array(2 * mib), {}), 1_000);
  return { look, add };
}

test("dead jobs are retained when open jobs fill the memory", async () => {
  const { look } = await rig(20);
  expect([look(5 * mib)?.counts.dead, look(5 * mib)?.counts.dead]).toEqual([30, 30]);
});

test("the oldest dead jobs are dropped when memory is critical, and the status shows it", async () => {
  const { look } = await rig(20);
  expect(look(0, "critical")?.counts.dead).toBe(30);
  const dropped = { counts: { dead: 25 }, deadDropped: expect.any(String) };
  expect(look(5 * mib, "critical")).toMatchObject(dropped);
});

test("dead jobs are dropped down to a minimum once an add is refused for memory", async () => {
  const { look, add } = await rig(0);
  expect(look(1)?.counts.dead).toBe(30);
  expect(await add()).toMatchObject({ refusal: { code: "QUEUE_FULL" } });
  expect([1, 1, 1, 1].map((it) => look(it)?.counts.dead)).toEqual([20, 10, 2, 2]);
});
