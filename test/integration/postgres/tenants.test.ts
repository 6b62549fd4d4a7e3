/** Tenants are managed on a real server, with more rows than a primary loads. */
import { expect, onTestFinished, test } from "vitest";
import { Demand } from "../../../clients/typescript/index.ts";
import { Program } from "../../../clients/typescript/program.ts";
import { eventually } from "../../support/eventually.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { PostgresNodes } from "./postgres-nodes.ts";

/** Starts two nodes. The Demand is at the one that is not the primary. */
async function start() {
  const server = await PostgresServer.start({ fsync: "off" });
  onTestFinished(() => server.remove());
  const uri = server.uriOf(await server.createDatabase("shop"));
  const plan = { demands: { mails: {} }, concurrency: 8, nodes: { a: uri, b: uri } };
  const nodes = await PostgresNodes.start({ ...plan, producersWork: true });
  onTestFinished(() => nodes.remove());
  const primary = await nodes.primaryOf("mails");
  const other = primary === "a" ? "b" : "a";
  const program = new Program();
  program.config.useSidecar(nodes.socketOf(other));
  const mails = program.run(() => new Demand<string>("mails"));
  onTestFinished(() => mails.close({ graceMs: 0 }));
  const addRows = (count: number, request: string, options: string) =>
    server.run(
      "shop",
      `select count(spillway.add('mails', '"${request}"', ${options})) from generate_series(1, ${count}) n`,
    );
  const killPrimary = async (): Promise<void> => {
    await nodes.stop(primary);
    await nodes.primaryOf("mails", [other]);
  };
  const dump = () => server.shell('pg_dump --data-only "$URL"', { URL: uri });
  return { nodes, other, mails, addRows, killPrimary, dump };
}

skipUnless(hasPostgres(), needsPostgres)("the tenants of a queue in PostgreSQL", () => {
  test("a dump has nothing of an erased one, although the primary was killed in the middle", async () => {
    const { nodes, other, mails, addRows, killPrimary, dump } = await start();
    const tenant = "gone-customer";
    const add = () =>
      nodes.call(other, "POST /v1/demands/mails/jobs", "gone-data", { "spillway-tenant": tenant });
    const [done, running] = [await add(), await add()];
    const pull = async () =>
      (await nodes.call(other, "POST /v1/capabilities/mails/pull", { wait: "30s" })).jobs[0];
    await nodes.call(other, `POST /v1/leases/${(await pull()).lease}/complete`, "gone-result");
    const { lease } = await pull();
    await mails.tenant(tenant).configure({ weight: 2 });
    await mails.addMany(Array(10).fill("gone-data"), { tenant });
    for (const [name, request] of [
      [tenant, "gone-data"],
      ["kept", "kept"],
    ] as const) {
      await addRows(1_500, request, `tenant => '${name}', ordering_key => '${request}' || n % 7`);
      const keys = `unique_key => '${request}' || n % 50, idempotency_key => '${request}' || n`;
      await addRows(200, request, `tenant => '${name}', ${keys}`);
    }
    const kept = await mails.counts({ tenant: "kept" });

    const first = { tenant, wait: "0s" };
    const { next: cursor } = await nodes.call(other, "POST /v1/demands/mails/tenants/erase", first);
    await killPrimary();
    expect(await mails.tenant(tenant).status()).toMatchObject({ heldBackBy: ["tenant.pause"] });
    const rest = await nodes.call(other, "POST /v1/demands/mails/tenants/erase", {
      tenant,
      cursor,
    });
    expect(rest.changed).toBeGreaterThan(0);
    await nodes.call(other, `POST /v1/leases/${lease}/complete`, "gone-result");

    for (const { id } of [done, running]) expect(await mails.lookup(id)).toBeUndefined();
    expect(JSON.stringify(await nodes.call(other, "GET /v1/demands/mails"))).not.toContain(tenant);
    const text = await dump();
    expect(text).toContain(Buffer.from("kept").toString("hex"));
    expect(text).not.toMatch(new RegExp(`gone-|${Buffer.from("gone-").toString("hex")}`));
    expect(text, "the receipts").toContain("\tdropped\t");
    expect(await mails.counts()).toEqual(kept);
    expect(nodes.log).not.toContain(tenant);
  });

  test("the settings and pauses of 10,000 outlast a killed primary", async () => {
    const { mails, killPrimary } = await start();
    const names = Array.from({ length: 10_000 }, (_, index) => `tenant-${index}`).sort();
    await Promise.all(
      names.map((name, index) => {
        const tenant = mails.tenant(name);
        return index % 2 === 0
          ? tenant.configure({ weight: 2 })
          : tenant.pause({ reason: "unpaid" });
      }),
    );
    await killPrimary();
    const found: string[] = [];
    let cursor: string | undefined;
    do {
      const page = await mails.tenants({ managed: true, cursor });
      found.push(
        ...page.tenants.map((it) => `${it.name} ${it.settings.weight ?? it.pause?.reason}`),
      );
      cursor = page.next;
    } while (cursor !== undefined);
    expect(found).toEqual(names.map((name, index) => `${name} ${index % 2 === 0 ? 2 : "unpaid"}`));
  });

  test("the report counts the rows of a flood and of a paused tenant that are not loaded", async () => {
    const { nodes, other, mails, addRows } = await start();
    await mails.tenant("paused").pause();
    await addRows(3_000, "", "tenant => 'paused'");
    await addRows(5_000, "", "tenant => 'flood'");
    const report = await eventually(async () => {
      const it = await nodes.call(other, "GET /v1/demands/mails");
      return it.counts.ready === 8_000 && it;
    });
    expect(report).toMatchObject({
      limited: { jobs: 3_000, by: ["tenant.pause"] },
      busiestTenants: [
        { name: "flood", ready: 5_000 },
        { name: "paused", ready: 3_000 },
      ],
    });
  });
});
