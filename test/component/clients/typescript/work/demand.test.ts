import { fromBinary, toBinary, create } from "@bufbuild/protobuf";
import {
  type StringValue,
  StringValueSchema as Text,
  UInt32ValueSchema as Count,
} from "@bufbuild/protobuf/wkt";
import { afterEach, beforeEach, describe, expect, expectTypeOf, test } from "vitest";
import { Demand, type Outcome } from "../../../../../clients/typescript/index.ts";
import type { JobOptions } from "../../../../../clients/typescript/work/job-options.ts";
import { eventually } from "../../../../support/eventually.ts";
import {
  FakeHost,
  type FakeDemandEndpoint,
} from "../../../../unit/clients/typescript/work/fake-work-backend.ts";

function bytes(value: string): Uint8Array {
  return toBinary(Text, create(Text, { value }));
}

function result(value: string) {
  return { case: "result", value: bytes(value) } as const;
}

function openDemand(host = new FakeHost()) {
  const demand = host.run(
    () => new Demand<StringValue, StringValue>({ request: Text, response: Text }),
  );
  const told: { job: string; outcome: Outcome<StringValue>; id: string | undefined }[] = [];
  demand.handler(async (job, outcome, { id }) => {
    told.push({ job: job.value, outcome, id });
  });
  return { host, demand, told };
}

function announced() {
  const opened = openDemand();
  opened.demand.announce();
  const [link] = opened.host.demandEndpoints;
  return { ...opened, link: link as FakeDemandEndpoint };
}

/** Rejections that nobody handled; Node would end the process for each. */
const unhandled: unknown[] = [];
const onUnhandled = (reason: unknown): void => {
  unhandled.push(reason);
};
beforeEach(() => {
  unhandled.length = 0;
  process.on("unhandledRejection", onUnhandled);
});
afterEach(async () => {
  // Node tells of them after the microtasks of a turn.
  await new Promise((resolve) => setImmediate(resolve));
  process.off("unhandledRejection", onUnhandled);
  expect(unhandled).toEqual([]);
});

describe("the job id", () => {
  test("is returned synchronously and is not thenable", async () => {
    const { demand } = announced();
    const ticket = demand.addWorkItem({ value: "a" });
    expect("then" in ticket).toBe(false);
    expect(await Promise.resolve(ticket)).toBe(ticket);
    expect(await ticket.id).toBe("id-1");
  });

  test("gives the outcome with its type", async () => {
    const { demand, link } = announced();
    const ticket = demand.addWorkItem({ value: "a" });
    link.sendOutcome(await ticket.id, result("A"));
    const outcome = await ticket.outcome;
    expectTypeOf(outcome).toEqualTypeOf<Outcome<StringValue>>();
    expect(outcome).toMatchObject({ kind: "result", run: 1, result: { value: "A" } });
  });

  test("of a refused job rejects its id; outcome and handler get the refusal", async () => {
    const { demand, link, told } = announced();
    link.autoAccept = false;
    const ticket = demand.addWorkItem({ value: "a" });
    await eventually(() => expect(link.adds).toHaveLength(1));
    const refusal = { code: "QUEUE_FULL", message: "10000 jobs wait; add fewer." };
    link.send({ case: "refused", value: { number: 1n, refusal } });
    expect(await ticket.outcome).toEqual({ run: 0, kind: "system", system: refusal });
    await expect(ticket.id).rejects.toMatchObject(refusal);
    expect(told).toMatchObject([{ job: "a", id: undefined, outcome: { kind: "system" } }]);
  });

  test("of a job that cannot be encoded is refused as INVALID_PAYLOAD", async () => {
    const host = new FakeHost();
    const demand = host.run(() => new Demand({ request: Count, response: Text }));
    demand.announce();
    const ticket = demand.addWorkItem({ value: -1 });
    expect(await ticket.outcome).toMatchObject({ system: { code: "INVALID_PAYLOAD" } });
    expect(host.demandEndpoints[0]?.adds).toHaveLength(0);
  });

  test("that is cancelled before its job was sent has the outcome CANCELLED", async () => {
    const { demand, host } = openDemand();
    const ticket = demand.addWorkItem({ value: "a" });
    ticket.cancel();
    expect(await ticket.outcome).toMatchObject({ system: { code: "CANCELLED" } });
    demand.announce();
    expect(host.demandEndpoints[0]?.adds).toHaveLength(0);
  });

  test("that is cancelled later sends the cancellation to the queue, which decides the outcome", async () => {
    const { demand, link } = announced();
    const ticket = demand.addWorkItem({ value: "a" });
    const id = await ticket.id;
    ticket.cancel();
    await eventually(() => expect(link.cancelled).toEqual([id]));
    link.sendOutcome(id, result("too late"));
    expect(await ticket.outcome).toMatchObject({ result: { value: "too late" } });
  });
});

describe("the jobs of a Demand", () => {
  test("are sent encoded, with their options", async () => {
    const { demand, host } = openDemand();
    const options: JobOptions = { priority: 9, idempotencyKey: "k" };
    const ticket = demand.addWorkItem({ value: "a" }, options);
    await ticket.id;
    const [add] = host.demandEndpoints[0]?.adds ?? [];
    expect(fromBinary(Text, add?.request ?? new Uint8Array()).value).toBe("a");
    expect(add).toMatchObject({ options });
  });

  test.each([
    { priority: -1 },
    { delayMs: NaN },
    { runAt: new Date(NaN) },
    { deadlineMs: Infinity },
    { orderingKey: "\ud800" },
  ])(
    "with options that cannot be encoded are refused without affecting others (%o)",
    async (options) => {
      const { demand } = announced();
      const refused = demand.addWorkItem({ value: "a" }, options);
      expect(await refused.outcome).toMatchObject({ system: { code: "INVALID_ARGUMENT" } });
      expect(await demand.addWorkItem({ value: "b" }).id).toBe("id-1");
    },
  );

  test.each([
    { windowCommands: 2, windowBytes: 1_000 },
    { windowCommands: 1_000, windowBytes: 7 },
  ])("are sent in order, as the window allows (%o)", async (window) => {
    const { demand, link } = announced();
    Object.assign(link, { window, autoAccept: false });
    for (const value of ["a", "b", "c", "larger than the window"]) demand.addWorkItem({ value });
    const sent = async () => {
      await new Promise(setImmediate);
      return link.adds.map(({ number }) => Number(number));
    };
    expect(await sent()).toEqual([1, 2]);
    link.accept(1n);
    expect(await sent()).toEqual([1, 2, 3]);
    link.accept(2n);
    link.accept(3n);
    expect(await sent()).toEqual([1, 2, 3, 4]);
  });

  test("are watched or resent after a reconnect, and only accepted ones are confirmed", async () => {
    const { demand, link } = announced();
    link.autoAccept = false;
    const tickets = ["a", "b", "c"].map((value) => demand.addWorkItem({ value }));
    await eventually(() => expect(link.adds).toHaveLength(3));
    link.accept(1n);
    link.accept(3n);
    link.adds.length = 0;
    link.disconnect();
    tickets[0]?.cancel();
    demand.addWorkItem({ value: "d" });
    await eventually(() => expect(link.adds).toHaveLength(2));
    expect([link.watched, link.cancelled]).toEqual([["id-1", "id-3"], ["id-1"]]);
    expect(link.adds).toMatchObject([
      { number: 2n, repeat: true, confirmedThrough: 1n },
      { number: 4n, repeat: false, confirmedThrough: 1n },
    ]);
  });
});

describe("the outcome handler", () => {
  test("is called once for an outcome that is delivered twice", async () => {
    const { demand, link, told } = announced();
    const ticket = demand.addWorkItem({ value: "a" });
    const id = await ticket.id;
    link.sendOutcome(id, result("A"));
    link.sendOutcome(id, result("A"));
    await ticket.outcome;
    expect(told).toMatchObject([{ job: "a", id }]);
  });

  test("is called once for two adds with the same idempotency key", async () => {
    const { demand, link, told } = announced();
    link.autoAccept = false;
    const tickets = [1, 2].map(() => demand.addWorkItem({ value: "a" }, { idempotencyKey: "k" }));
    await eventually(() => expect(link.adds).toHaveLength(2));
    link.adds.forEach(({ number }) => link.accept(number, "same"));
    await Promise.all(tickets.map(({ id }) => id));
    link.sendOutcome("same", result("A"));
    await Promise.all(tickets.map(({ outcome }) => outcome));
    expect(told).toHaveLength(1);
  });

  test("causes a warning if it throws, and the ticket still gets its outcome", async () => {
    const { demand, host, link } = announced();
    demand.handler(() => {
      throw new Error("broken handler");
    });
    const ticket = demand.addWorkItem({ value: "a" });
    link.sendOutcome(await ticket.id, result("A"));
    expect(await ticket.outcome).toMatchObject({ kind: "result" });
    await eventually(() => expect(host.warnings).toMatchObject([{ code: "HANDLER_FAILED" }]));
  });

  test("gets an application error with its details", async () => {
    const { demand, link } = announced();
    const ticket = demand.addWorkItem({ value: "a" });
    const error = { code: "NO", message: "no", retryable: false, details: '{"why":1}' };
    link.sendOutcome(await ticket.id, { case: "error", value: error }, "node-b");
    expect(await ticket.outcome).toEqual({
      run: 1,
      worker: "node-b",
      kind: "error",
      error: { ...error, details: { why: 1 } },
    });
  });

  test("gets INVALID_RESULT for a result that cannot be decoded", async () => {
    const { demand, link } = announced();
    const ticket = demand.addWorkItem({ value: "a" });
    link.sendOutcome(await ticket.id, { case: "result", value: new Uint8Array([0xff]) });
    expect(await ticket.outcome).toMatchObject({ system: { code: "INVALID_RESULT" } });
  });
});

describe("Demand.close", () => {
  test("waits for pending outcomes and their handlers, then releases the backend", async () => {
    const { demand, host, link } = announced();
    const handled = Promise.withResolvers<void>();
    demand.handler(() => handled.promise);
    const ticket = demand.addWorkItem({ value: "a" });
    const id = await ticket.id;
    const closing = demand.close();
    expect(await demand.addWorkItem({ value: "late" }).outcome).toMatchObject({
      system: { code: "DEMAND_CLOSED" },
    });
    link.sendOutcome(id, result("A"));
    await ticket.outcome;
    expect(link.closed).toBe(false);
    handled.resolve();
    await closing;
    expect([link.closed, host.isOpen]).toEqual([true, false]);
  });

  test("fails pending jobs and adds as DEMAND_CLOSED after the grace period", async () => {
    const { demand, link, told } = announced();
    const open = demand.addWorkItem({ value: "open" });
    await open.id;
    link.autoAccept = false;
    const adding = demand.addWorkItem({ value: "adding" });
    await eventually(() => expect(link.adds).toHaveLength(2));
    await demand.close({ graceMs: 0 });
    const closed = { kind: "system", system: { code: "DEMAND_CLOSED" } };
    expect(await open.outcome).toMatchObject(closed);
    expect(await adding.outcome).toMatchObject(closed);
    expect(told.map(({ job }) => job).sort()).toEqual(["adding", "open"]);
  });

  test("before the first use refuses later jobs, and rejects `announced`", async () => {
    const { demand, host } = openDemand();
    await demand.close();
    await expect(demand.add({ value: "a" })).rejects.toMatchObject({ code: "DEMAND_CLOSED" });
    await expect(demand.announced).rejects.toMatchObject({ code: "CLOSED" });
    expect(host.demandEndpoints).toEqual([]);
  });

  test("is called by `await using`", async () => {
    const host = new FakeHost();
    {
      await using demand = host.run(() => new Demand({ request: Text, response: Text }));
      demand.announce();
    }
    expect(host.demandEndpoints[0]?.closed).toBe(true);
  });

  test("refuses a grace period that is out of range", () => {
    const { demand } = openDemand();
    expect(() => demand.close({ graceMs: -1 })).toThrow(/graceMs is -1/);
  });
});
