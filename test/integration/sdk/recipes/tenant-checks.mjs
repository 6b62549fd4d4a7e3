// Runs beside the files of docs/jobs/tenants.md, with the real engine on a clock that it moves.
import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { Capability, Demand } from "spillway";
import { useTestEnvironment } from "spillway/testing";

const spillway = useTestEnvironment();
beforeEach(() => spillway.reset());
const recipe = (name) => import(`./${name}.ts`);
const [imports, mails] = [new Demand("imports"), new Demand("mails")];
const requests = (length) => Array.from({ length }, () => ({}));

/** Starts a worker for the rest of the test. @returns the tenants of the jobs that it has begun. */
function startWorker(t, json, work = () => {}) {
  const begun = [];
  const worker = new Capability({ json, concurrency: 8 }, (_request, job) => {
    begun.push(job.tenant);
    return work(job);
  });
  t.after(() => worker.close());
  return begun;
}

test("a premium customer gets three times the slots of a standard one", async (t) => {
  const { setPlan } = await recipe("plans");
  await setPlan("ann", "premium");
  await setPlan("bob", "standard");
  for (const tenant of ["bob", "ann"]) await mails.addMany(requests(20), { tenant });
  const full = Promise.withResolvers();
  const begun = startWorker(t, "mails", () => {
    if (begun.length === 8) full.resolve();
    return full.promise;
  });
  await spillway.runDue();
  assert.equal(begun.slice(0, 8).filter((tenant) => tenant === "ann").length, 6);
});

test("a trial is throttled until its customer changes the plan", async (t) => {
  const { setPlan } = await recipe("plans");
  const begun = startWorker(t, "mails");
  await setPlan("ann", "trial");
  await mails.addMany(requests(20), { tenant: "ann" });
  await spillway.advance(9_000);
  assert.ok([4, 5].includes(begun.length), `${begun.length} have begun`);
  await setPlan("ann", "standard");
  await spillway.runDue();
  assert.equal(begun.length, 20);
});

test("only the jobs of a suspended customer wait, until it is reinstated", async (t) => {
  const { reinstate, suspend } = await recipe("suspension");
  const begun = [startWorker(t, "imports"), startWorker(t, "mails")];
  await suspend("ann", "unpaid invoice");
  for (const tenant of ["ann", "bob"]) {
    for (const demand of [imports, mails]) await demand.add({}, { tenant });
  }
  await spillway.advance(3_600_000);
  assert.deepEqual(begun.flat(), ["bob", "bob"]);
  assert.equal((await mails.tenant("ann").status()).pause.reason, "unpaid invoice");
  await reinstate("ann");
  await spillway.runDue();
  assert.deepEqual(begun.flat(), ["bob", "ann", "bob", "ann"]);
});

test("a deleted customer has no job left, whatever runs between the steps", async (t) => {
  const { deleteCustomer } = await recipe("deletion");
  const startImport = (tenant, file) => imports.add({ file }, { tenant });
  startWorker(t, "imports", (job) => job.batch("mail", mails, requests(3)));
  for (const customer of ["ann", "bob"]) await startImport(customer, "first.csv");
  await spillway.runDue();
  await startImport("ann", "second.csv");
  // After each erasure, the customer tries another import, and the waiting parents run.
  const { tenant } = Demand.prototype;
  t.mock.method(Demand.prototype, "tenant", function (name) {
    const erase = async () => {
      await tenant.call(this, name).erase();
      await assert.rejects(startImport("ann", "late.csv"), { code: "TENANT_ERASED" });
      await spillway.runDue();
    };
    return { erase };
  });
  await deleteCustomer("ann");
  await spillway.advance(120_000);
  const tenantsIn = async (demand) => (await demand.list({})).jobs.map((job) => job.tenant);
  assert.deepEqual(await tenantsIn(imports), ["bob"]);
  assert.deepEqual(await tenantsIn(mails), ["bob", "bob", "bob"]);
});
