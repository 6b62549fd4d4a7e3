/** A program gets the values that were sent, or an error. */
import { expect, test, vi } from "vitest";
import {
  Capability,
  type CapabilityFunction,
  Demand,
  RetryableError,
} from "../../../../../clients/typescript/index.ts";
import {
  type FakeCapabilityEndpoint,
  type FakeDemandEndpoint,
  FakeHost,
} from "./fake-work-backend.ts";
import { testApp } from "./test-app.ts";

const longId = Buffer.from('{"id":9007199254740993}');
const client = { query: () => expect.unreachable("the connection was used") };

async function settlementOf(
  work: CapabilityFunction<unknown, unknown>,
  request: Buffer,
  checkpoint?: Buffer,
) {
  const host = new FakeHost();
  host.run(() => new Capability("jobs", work));
  const link = host.capabilityEndpoints[0] as FakeCapabilityEndpoint;
  await link.deliver(request, { checkpoint });
  while (link.settled.length === 0) await new Promise(setImmediate);
  return link.settled[0];
}

/** Responds to the one call that `action` makes. */
async function withResponse<T>(action: (demand: Demand) => Promise<T>, kind: object): Promise<T> {
  const host = new FakeHost();
  const called = action(host.run(() => new Demand("jobs")));
  const link = host.demandEndpoints[0] as FakeDemandEndpoint;
  while (link.calls.length === 0) await new Promise(setImmediate);
  link.send({ case: "called", value: { number: link.calls[0]?.number, kind: kind as never } });
  return called;
}

test("a worker gets no changed integer from a request or a saved step", async () => {
  const seen = vi.fn();
  const rejection = { case: "reject", value: { code: "INVALID_PAYLOAD" } };
  expect(await settlementOf(seen, longId)).toMatchObject(rejection);
  const checkpoint = Buffer.from(`{"steps":[{"name":"a","result":${String(longId)}}]}`);
  const replay = settlementOf(
    async (_, job) => seen(await job.step("a", seen)),
    Buffer.from("1"),
    checkpoint,
  );
  expect(await replay).toMatchObject(rejection);
  expect(seen).not.toHaveBeenCalled();
});

test("a list shows a job with such an integer, but not its value", async () => {
  const outcome = { kind: { case: "result", value: longId } };
  const jobs = [
    { id: "open", request: longId },
    { id: "done", outcome },
  ];
  const page = await withResponse((it) => it.list(), { case: "page", value: { jobs } });
  expect(page.jobs).toMatchObject([
    { id: "open", request: undefined },
    { id: "done", outcome: { system: { code: "INVALID_PAYLOAD" } } },
  ]);
});

test("a lookup fails for an outcome that was dropped early, and not for an old one", async () => {
  const lookup = (isEarly?: true) =>
    withResponse((it) => it.lookup("id"), {
      case: "refusal",
      value: { code: "OUTCOME_DROPPED", isEarly },
    });
  expect(await lookup()).toBeUndefined();
  await expect(lookup(true)).rejects.toMatchObject({ code: "OUTCOME_DROPPED" });
});

test("a Set is refused with its path in an add, a transaction, a result and a step", async () => {
  const { demand, worker } = await testApp({ allowErrors: true });
  const [jobs, value] = [demand("jobs"), { to: new Set(["ann"]) }];
  worker("jobs", {
    result: () => value,
    step: (_, job) => job.step("a", () => value).then(() => 1),
  });
  const calls = [
    () => jobs.add(value),
    () => jobs.addInTransaction(client, value),
    () => jobs.addAndWait(1, { kind: "result" }),
    () => jobs.addAndWait(1, { kind: "step" }),
  ];
  for (const call of calls) await expect(call()).rejects.toThrow("at to is of the type Set");
});

test("a worker's pause beyond 366 days is refused", () => {
  const pauseTenantMs = 367 * 86_400_000;
  expect(() => new RetryableError("BUSY", "", { pauseTenantMs })).toThrow(/366 days/);
  const pauseDemandMs = 8 * 86_400_000;
  expect(() => new RetryableError("BUSY", "", { pauseDemandMs })).toThrow(/7 days/);
});

test("a job cannot erase its own tenant, but another, or its tenant in another Demand", async () => {
  const { demand, worker } = await testApp({ allowErrors: true });
  const [jobs, mails] = [demand("jobs"), demand("mails")];
  worker("jobs", async (_, job) => {
    await mails.tenant("ann").erase();
    await jobs.tenant("bob").erase();
    return job.step("own", () => jobs.tenant("ann").erase());
  });
  const result = jobs.addAndWait(1, { tenant: "ann", maxAttempts: 1 });
  await expect(result).rejects.toThrow(/cannot erase its own tenant.*without a tenant/);
  await expect(mails.add(1, { tenant: "ann" })).rejects.toMatchObject({
    code: "TENANT_ERASED",
    mayBeAdded: false,
  });
});

test("the test environment refuses an add in a transaction whose commit it cannot see", async () => {
  const { demand, environment } = await testApp();
  const jobs = demand("jobs");
  await expect(jobs.addInTransaction(client, 1)).rejects.toThrow(/assumeCommits/);
  await environment.reset({ assumeCommits: true });
  await jobs.tenant("erased").erase();
  for (const tenant of ["kept", "erased"]) await jobs.addInTransaction(client, tenant, { tenant });
  expect(await environment.added(jobs)).toMatchObject([{ request: "kept" }]);
});
