/** Two processes with one Demand in memory, under `spillway run` and without a sidecar. */
import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { stringify } from "yaml";
import { apiVersion } from "../../resources/index.ts";
import { eventually } from "../support/eventually.ts";
import { reservePort } from "../support/ports.ts";
import { socketCall } from "../support/socket-client.ts";
import { StandaloneNodes, waitForOutput } from "../support/standalone-nodes.ts";

/** Starts `a` and then `b`, and waits until they know each other. */
async function startTwo(spec: object = {}): Promise<StandaloneNodes> {
  const nodes = await StandaloneNodes.create(["a", "b"]);
  const selector = { matchLabels: { app: "shop" } };
  const demand = { apiVersion, kind: "Demand", metadata: { name: "charges" } };
  const manifest = { ...demand, spec: { store: "Memory", selector, ...spec } };
  writeFileSync(nodes.path("tier.yaml"), stringify(manifest));
  for (const name of ["a", "b"]) {
    nodes.writeNode(name, { roles: ["sidecar"], labels: selector.matchLabels });
  }
  for (const name of ["a", "b"]) await nodes.start([name]);
  return nodes;
}

function post(nodes: StandaloneNodes, name: string, route: string, more: object = {}) {
  const { body = {}, ...headers }: { body?: object } = more;
  return socketCall(nodes.path(`${name}/app.sock`), {
    method: "POST",
    path: `/v1/demands/charges/${route}`,
    headers: { "content-type": "application/json", ...headers },
    body: JSON.stringify(body),
  });
}

/** Repeats a call until its response has this status. @returns its text. */
function until(status: number, call: () => ReturnType<typeof post>): Promise<string> {
  return eventually(async () => {
    const response = await call();
    expect(response).toMatchObject({ status });
    return response.text;
  });
}

test("two nodes refuse keys, and an erasure at one holds at both", async () => {
  const nodes = await startTwo();
  const ofAnn = { "spillway-tenant": "ann" };
  const keyed = (name: string) => post(nodes, name, "jobs", { "idempotency-key": "order-7" });
  expect(await until(400, () => keyed("a"))).toMatch(/the node b .*`store: Postgres`/);
  expect(await until(400, () => keyed("b"))).toMatch(/the node a .*`store: Postgres`/);
  for (const name of ["a", "b"]) await until(202, () => post(nodes, name, "jobs", ofAnn));
  expect((await nodes.cli("status a.yaml")).output).toContain("without the jobs at b");
  const elsewhere = expect.stringContaining("b: it has its own queue of the Demand charges");
  expect(await nodes.cli("jobs a.yaml")).toEqual({ code: 1, output: elsewhere });

  const tenant = { body: { tenant: "ann" } };
  expect(await post(nodes, "a", "tenants/erase", tenant)).toMatchObject({ text: '{"changed":2}' });
  expect((await post(nodes, "b", "jobs", ofAnn)).text).toContain("TENANT_ERASED");
  await post(nodes, "a", "tenants/resume", tenant);
  expect(await post(nodes, "b", "jobs", ofAnn)).toMatchObject({ status: 202 });
});

test("the younger node leaves a Demand with limits to the older one, until that stops", async () => {
  const nodes = await startTwo({ maxRunning: { demand: 1 } });
  const reason = "The node b does not serve the Demand charges, because the node a has an older";
  await waitForOutput(nodes.node("b"), reason);
  expect((await post(nodes, "b", "jobs")).text).toContain(reason);
  expect((await nodes.cli("status b.yaml")).output).toContain("does not serve the Demand");
  expect((await nodes.cli("status a.yaml")).output).not.toContain("does not serve");

  await nodes.stop(["a"], "SIGTERM");
  await until(202, () => post(nodes, "b", "jobs", { "idempotency-key": "order-7" }));
  expect((await nodes.cli("status b.yaml")).output).not.toContain("does not serve");
});

test("a program without a sidecar reaches the queue of another", async () => {
  const nodes = await StandaloneNodes.create(["a"]);
  const multicast = JSON.stringify({ port: await reservePort(), interfaces: ["127.0.0.1"] });
  const program = (body: string) => `
    import { config, Demand } from "spillway";
    config.setNoCAMode();
    config.setListen("127.0.0.1:0");
    config.setMulticast("239.255.77.80", ${multicast});
    const charges = new Demand("charges");
    const limited = new Demand("limited", { maxRunning: { demand: 1 } });
    ${body}`;
  const web = program(`
    await charges.add({}, { tenant: "ann", idempotencyKey: "order-7" });
    await limited.add({});
    console.log("added");
    setInterval(() => {}, 1000);`);
  const script = program(`
    while ((await charges.counts()).ready === 0) await new Promise((it) => setTimeout(it, 50));
    await charges.add({}, { idempotencyKey: "order-7" }).catch((it) => console.log(it.message));
    console.log("erased", (await charges.tenant("ann").erase()).changed);
    await limited.add({}).catch((it) => console.log(it.code));
    await Promise.all([charges.close(), limited.close()]);`);
  await waitForOutput(nodes.spawn("--input-type=module", "--eval", web), "added");
  const { exited, output } = nodes.spawn("--input-type=module", "--eval", script);
  expect(await exited).toBe(0);
  expect(output()).toMatch(/An idempotency key would hold .*`store: Postgres`.*erased 1/s);
  expect(output()).toMatch(/SpillwayWarning: a Demand is not served: .*INVALID_ARGUMENT/s);
  expect(output()).not.toContain("[object Object]");
});
