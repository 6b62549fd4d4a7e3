/**
 * Generated programs run in a real Capability, with a suspension at each possible point, or with
 * failures that pass. The oracle is the same program with plain functions in place of steps and
 * sleeps, and without those faults.
 */
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { Capability, RejectError } from "../../../../../../clients/typescript/index.ts";
import type { Settlement } from "../../../../../../clients/typescript/work/worker.ts";
import { type FakeCapabilityEndpoint, FakeHost } from "../fake-work-backend.ts";
import { later, start, turns } from "./step-jobs.ts";

type Statement =
  | { type: "step"; fails: boolean; outages: number; turns: number }
  | { type: "sleep" }
  | { type: "loop"; body: Statement[] }
  | { type: "try"; body: Statement[]; handler: Statement[]; rethrows: boolean }
  | { type: "parallel"; branches: Statement[][] };

function blocks(depth: number): fc.Arbitrary<Statement[]> {
  const fails = fc.constantFrom(false, false, true);
  const step = fc.record({
    type: fc.constant("step"),
    fails,
    outages: fc.nat(3),
    turns: fc.nat(3),
  });
  const choices: fc.Arbitrary<Statement>[] = [step, step, fc.constant({ type: "sleep" })];
  if (depth > 0) {
    const body = blocks(depth - 1);
    const branches = fc.array(body, { minLength: 2, maxLength: 3 });
    choices.push(
      fc.record({ type: fc.constant("loop"), body }),
      fc.record({
        type: fc.constant("try"),
        body,
        handler: fc.oneof(body, fc.constant<Statement[]>([])),
        rethrows: fails,
      }),
      fc.record({ type: fc.constant("parallel"), branches }),
    );
  }
  return fc.array(fc.oneof(...choices), { minLength: 1, maxLength: 3 });
}

interface Calls {
  step(name: string, work: () => Promise<string>): Promise<string>;
  sleep(name: string, durationMs: number): Promise<void>;
}

/** Runs a program, whose result has the value of every step and the code of every caught error. */
class Interpreter {
  readonly ran: string[] = [];
  readonly caught = new Set<unknown>();
  onStep: (() => void) | undefined;
  /** A step begins with at most so many failures that pass. */
  maxOutages = 0;
  readonly #outages: string[] = [];

  async block(job: Calls, statements: Statement[], path: string): Promise<unknown[]> {
    const values = [];
    for (const [at, it] of statements.entries()) values.push(await this.#run(job, it, path + at));
    return values;
  }

  async #run(job: Calls, it: Statement, name: string): Promise<unknown> {
    if (it.type === "sleep") return job.sleep(name, 1_000).then(() => "slept");
    if (it.type === "step") {
      return job.step(name, async () => {
        const outages = this.#outages.filter((other) => other === name).length;
        const isAway = outages < Math.min(it.outages, this.maxOutages);
        (isAway ? this.#outages : this.ran).push(name);
        this.onStep?.();
        await turns(it.turns);
        if (isAway) throw later();
        if (it.fails) throw new RejectError(name, "It fails.");
        return name;
      });
    }
    if (it.type === "loop") return this.block(job, [...it.body, ...it.body], `${name}l`);
    if (it.type === "parallel") {
      const branches = it.branches.map((branch, at) => this.block(job, branch, `${name}p${at}`));
      // It would be a race to take the first failure in time.
      await Promise.allSettled(branches);
      return Promise.all(branches);
    }
    try {
      return await this.block(job, it.body, `${name}t`);
    } catch (error) {
      this.caught.add(codeOf(error));
      const values = await this.block(job, it.handler, `${name}c`);
      if (it.rethrows) throw error;
      return [codeOf(error), values];
    }
  }

  report(outcome: unknown) {
    return { outcome, ran: this.ran.toSorted(), caught: this.caught };
  }
}

const codeOf = (error: unknown) => (error as { code?: string }).code;

async function runPlainly(program: Statement[]) {
  const interpreter = new Interpreter();
  const job: Calls = { step: (_name, work) => work(), sleep: async () => {} };
  return interpreter.report(await interpreter.block(job, program, "").catch(codeOf));
}

/** A point is the start of a step, or a save. Only a save can be refused. */
type Fault = "close" | "QUEUE_FULL" | "STALE_LEASE";

/** Delivers one job to ever new workers, until it has a result or an error. */
async function runSuspended(program: Statement[], faultAt: (point: number) => Fault | undefined) {
  const interpreter = new Interpreter();
  let checkpoint: Uint8Array | undefined;
  let points = 0;
  for (let deliveries = 0; deliveries < 1_000; deliveries++) {
    const host = new FakeHost();
    const worker = host.run(
      () => new Capability("jobs", (_request, job) => interpreter.block(job, program, "")),
    );
    const link = host.capabilityEndpoints[0] as FakeCapabilityEndpoint;
    const settled = Promise.withResolvers<Settlement>();
    const passPoint = () => {
      const fault = faultAt(points++);
      return fault === "close" ? void worker.close() : fault;
    };
    interpreter.onStep = passPoint;
    link.onCommand = (kind) => {
      if (kind.case === "settle") settled.resolve(kind.value.kind);
      if (kind.case !== "save") return;
      const code = passPoint();
      if (code === undefined) checkpoint = kind.value.checkpoint;
      const value = { delivery: kind.value.delivery, refusal: code && { code } };
      setImmediate(() => link.send({ case: "saved", value }));
    };
    await link.deliver(Buffer.from("null"), { checkpoint });
    const settlement = await settled.promise;
    await worker.close();
    if (settlement.case === "fail" && outcomeOf(settlement) === "QUEUE_FULL") continue;
    if (settlement.case === "sleep") vi.setSystemTime(Date.now() + settlement.value.delayMs);
    else if (settlement.case !== "release")
      return { points, end: settlement.case, report: interpreter.report(outcomeOf(settlement)) };
  }
  return { points, report: interpreter.report("The job never ends.") };
}

function outcomeOf(settlement: Settlement): unknown {
  if (settlement.case === "complete") return JSON.parse(String(Buffer.from(settlement.value)));
  return codeOf(settlement.case === "fail" ? settlement.value.error : settlement.value);
}

test("a program has the same outcome and runs the same steps, wherever it is suspended", async () => {
  vi.setSystemTime(0);
  onTestFinished(() => void vi.useRealTimers());
  const property = fc.property(blocks(2), async (program) => {
    const expected = await runPlainly(program);
    const { points, end, report } = await runSuspended(program, () => undefined);
    expect(report).toEqual(expected);
    expect((await runSuspended(program, () => "close")).report).toEqual(expected);
    for (let point = 0; point < points; point++) {
      for (const fault of ["close", "QUEUE_FULL", "STALE_LEASE"] as const) {
        const run = await runSuspended(program, (at) => (at === point ? fault : undefined));
        const seen = run.report;
        expect(run.end).toBe(end);
        // A step runs again if its save was refused.
        if (fault !== "close") seen.ran = [...new Set(seen.ran)];
        expect(seen).toEqual(expected);
      }
    }
  });
  await fc.assert(property, { numRuns: 40 });
});

test.each([
  [1, 2],
  [3, 100],
])(
  "%i failures of each step that pass change no outcome, if the job has %i attempts",
  async (maxOutages, maxAttempts) => {
    const property = fc.property(blocks(2), async (program) => {
      const { outcome, ran } = await runPlainly(program);
      const interpreter = new Interpreter();
      interpreter.maxOutages = maxOutages;
      const app = await start((job) => interpreter.block(job, program, ""), {}, maxAttempts);
      await app.environment.advance(1_000_000);
      const seen = await app.jobs.result(app.id).catch(codeOf);
      expect(interpreter.report(seen)).toMatchObject({ outcome, ran });
    });
    await fc.assert(property, { numRuns: 150 });
  },
);
