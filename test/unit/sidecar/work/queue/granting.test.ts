/** Tests credit, which worker gets the next job, and the backlog that is reported to workers. */
import { describe, expect, test } from "vitest";
import { DemandRig, sentTo } from "../../../../support/demand-rig.ts";

describe("credit", () => {
  test("starts at 0 on a new channel", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0");
    rig.add();
    expect(worker.deliveries()).toHaveLength(0);
  });

  test("limits the number of deliveries", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 2);
    for (let index = 0; index < 5; index++) rig.add();
    expect(worker.deliveries()).toHaveLength(2);
    worker.credit(1);
    expect(worker.deliveries()).toHaveLength(3);
  });

  test("is not replenished by settling a job", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    rig.add();
    rig.add();
    worker.complete();
    expect(worker.deliveries()).toHaveLength(1);
  });

  test("can be revoked if unused, and the response reports how much was used", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 3);
    rig.add();
    const [answer] = sentTo(worker.credit(-2), worker.channel);
    expect(answer).toMatchObject({ case: "creditTaken", value: { revision: 2n, delivered: 1n } });
    rig.add();
    expect(worker.deliveries()).toHaveLength(1);
    worker.credit(1);
    expect(worker.deliveries()).toHaveLength(2);
  });

  test("cannot be revoked below the amount already used", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 2);
    rig.add();
    rig.add();
    const [answer] = sentTo(worker.credit(-2), worker.channel);
    expect(answer).toMatchObject({ case: "creditTaken", value: { delivered: 2n } });
    rig.add();
    worker.credit(2);
    expect(worker.deliveries()).toHaveLength(2);
  });
});

describe("large jobs", () => {
  const large = new Uint8Array(3 * 1_048_576);

  test("are withheld from a worker until it has started earlier ones", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 10);
    for (let index = 0; index < 6; index++) rig.add({}, large);
    expect(worker.deliveries()).toHaveLength(2);
    worker.started();
    expect(worker.deliveries()).toHaveLength(3);
    worker.release();
    expect(worker.deliveries()).toHaveLength(4);
    // Others still get theirs.
    expect(rig.worker("worker-1", 1).deliveries()).toHaveLength(1);
  });

  test("are delivered one at a time if necessary, whatever their size", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 10);
    for (let index = 0; index < 3; index++) rig.add({}, new Uint8Array(15 * 1_048_576));
    for (const count of [1, 2, 3]) {
      expect(worker.deliveries()).toHaveLength(count);
      worker.complete();
    }
  });

  test("left unstarted on a lost channel do not block later deliveries", () => {
    const rig = new DemandRig();
    for (let index = 0; index < 6; index++) rig.add({}, large);
    const worker = rig.worker("worker-0", 10);
    expect(worker.deliveries()).toHaveLength(2);
    worker.lost();
    expect(rig.worker("worker-0", 10).deliveries()).toHaveLength(2);
  });

  test("that are withheld still count in the backlog sent to the worker", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0");
    for (let index = 0; index < 3; index++) rig.add({}, large);
    const told = (): unknown[] =>
      worker.received().flatMap((kind) => (kind.case === "backlog" ? [kind.value.ready] : []));
    worker.credit(5);
    expect(told()).toEqual([1]);
    worker.started();
    expect(worker.deliveries()).toHaveLength(3);
    expect(told()).toEqual([1]);
    worker.started();
    expect(told()).toEqual([1, 0]);
  });
});

describe("deliveries in one tick", () => {
  test("are spread over the channels with credit", () => {
    const rig = new DemandRig();
    const workers = [0, 1, 2].map((index) => rig.worker(`worker-${String(index)}`, 10));
    for (let index = 0; index < 9; index++) rig.add();
    expect(workers.map((worker) => worker.deliveries().length)).toEqual([3, 3, 3]);
  });

  test("are batched into one message per channel, up to 256 jobs", () => {
    const rig = new DemandRig();
    for (let index = 0; index < 300; index++) rig.add();
    const worker = rig.worker("worker-0", 300);
    const batches = worker
      .received()
      .flatMap((kind) => (kind.case === "deliver" ? [kind.value.jobs.length] : []));
    expect(batches).toEqual([256, 44]);
  });

  test("start a new message after 1 MiB", () => {
    const rig = new DemandRig();
    for (let index = 0; index < 4; index++) rig.add({}, new Uint8Array(600_000));
    const worker = rig.worker("worker-0", 4);
    expect(worker.received().filter(({ case: name }) => name === "deliver")).toHaveLength(4);
  });
});

describe("the backlog", () => {
  test("is reported once to each channel without credit", () => {
    const rig = new DemandRig();
    const workers = [rig.worker("worker-0"), rig.worker("worker-1")];
    rig.add();
    rig.add();
    for (const worker of workers) {
      const told = worker.received().filter(({ case: name }) => name === "backlog");
      expect(told).toMatchObject([{ value: { ready: 1 } }]);
    }
  });

  test("is cleared when credit arrives and no job waits", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0");
    const sequence = rig.add();
    rig.cancel(sequence);
    const told = sentTo(worker.credit(1), worker.channel);
    expect(told).toMatchObject([{ case: "backlog", value: { ready: 0 } }]);
  });

  test("is reported again when jobs wait again", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0");
    rig.cancel(rig.add());
    worker.credit(1);
    rig.add();
    rig.add();
    expect(worker.received().at(-1)).toMatchObject({ case: "backlog", value: { ready: 1 } });
  });

  test("is not reported while the demand is paused", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0");
    rig.setPaused(true);
    rig.add();
    expect(worker.received().some(({ case: name }) => name === "backlog")).toBe(false);
  });
});

test("a delivery carries id, attempt, request and trace context", () => {
  const rig = new DemandRig();
  const worker = rig.worker("worker-0", 2);
  const sequence = rig.add({ traceparent: "00-ab-cd-01" }, new Uint8Array([4, 2]));
  expect(worker.deliveries()[0]).toMatchObject({
    lease: { sequence: BigInt(sequence), delivery: 1 },
    id: rig.job(sequence).id,
    request: new Uint8Array([4, 2]),
    attempt: 1,
    traceparent: "00-ab-cd-01",
  });
  worker.fail(undefined, { delayMs: 0 });
  expect(worker.deliveries()[1]).toMatchObject({ attempt: 2, lease: { delivery: 2 } });
});

test("only the attempt whose failure makes the job dead is marked as the last", () => {
  const rig = new DemandRig({ retry: { maxAttempts: 2 } });
  const worker = rig.worker("worker-0", 10);
  const sequence = rig.add();
  const isLast = () => worker.deliveries().at(-1)?.isLastAttempt === true;
  for (const isExpected of [false, true]) {
    expect(isLast()).toBe(isExpected);
    worker.release();
    expect(isLast()).toBe(isExpected);
    worker.fail(undefined, { pauseTenantMs: 1 });
    rig.elapse(1);
    expect(isLast()).toBe(isExpected);
    expect(worker.fail(undefined, { delayMs: 0 }).state === "dead").toBe(isExpected);
  }
  rig.redrive(sequence);
  expect(isLast()).toBe(false);
});

test("a worker with 4 MiB of jobs that have not started gets none on its spare credit", () => {
  const rig = new DemandRig();
  const worker = rig.worker("worker", 1);
  rig.add({ tenant: "large" }, new Uint8Array(4 * 1_048_576));
  worker.send({ case: "credit", value: { limit: 1n, revision: 2n, spareLimit: 1n } });
  rig.add({ tenant: "small" });
  expect(worker.deliveries()).toHaveLength(1);
  worker.started();
  expect(worker.deliveries()).toHaveLength(2);
});
