/**
 * Runs the real engine in a test's own process, on a clock that the test moves.
 * @module spillway/testing
 */
import { thisProgram, Program } from "../program.ts";
import { checkOptions } from "../option-types.ts";
import { SdkError } from "../sdk-error.ts";
import type { Demand } from "../work/demand.ts";
import type { AnyRequest } from "../work/kinds.ts";
import { TestRuntime } from "./test-runtime.ts";
import type { AddedJob, PlannedCrash, TestOptions } from "./test-values.ts";

export type { SessionTierSettings } from "../../../resources/settings/index.ts";
export type { AddedJob, PlannedCrash, TestOptions };

const maxAdvanceMs = 366 * 86_400_000;

/** Each copy of this library finds the same environment. */
const environmentKey: unique symbol = Symbol.for("spillway.testEnvironment");

/**
 * Makes every Demand, Capability and SessionCacheManager of this process use one test environment,
 * whatever `config` says. Each call returns the same environment.
 * @throws {SdkError} `CONFIG_IN_USE` if the application has already started without it.
 * @example
 * import { useTestEnvironment } from "spillway/testing";
 *
 * const spillway = useTestEnvironment();
 * await spillway.reset(); // Call this before each test.
 * await mails.add({ to: "ann@example.com" }, { delayMs: 60_000 });
 * await spillway.advance(60_000);
 * const [mail] = await spillway.added(mails);
 * console.log(mail?.outcome);
 */
export function useTestEnvironment(): TestEnvironment {
  const holder: object & { [environmentKey]?: TestEnvironment } = thisProgram;
  return (holder[environmentKey] ??= new TestEnvironment(thisProgram));
}

/**
 * Queues, sessions and a clock that no other environment shares. Workers take jobs only during
 * `runDue` and `advance`, and while somebody waits for an outcome. It needs no closing.
 * @example
 * import { TestEnvironment } from "spillway/testing";
 *
 * const spillway = new TestEnvironment();
 * const mails = spillway.run(() => new Demand<Mail>("mails"));
 * spillway.run(() => new Capability("mails", send));
 * await mails.add({ to: "ann@example.com" });
 * await spillway.runDue();
 */
export class TestEnvironment {
  readonly #program: Program;
  readonly #runtime: TestRuntime;

  constructor();
  /** @internal */
  constructor(program: Program);
  constructor(program = new Program()) {
    this.#runtime = new TestRuntime(program);
    program.useTestMode(this.#runtime);
    this.#program = program;
  }

  /**
   * Calls a function, which may be async. The Demands, Capabilities and SessionCacheManagers that
   * it makes belong to this environment.
   */
  run<T>(action: () => T): T {
    return this.#program.run(action);
  }

  /** The time of the environment's clock. `Date` is not changed. */
  get now(): Date {
    return new Date(this.#runtime.node.nowEpochMs());
  }

  /**
   * Lists the jobs that a Demand has accepted from the program since the last `reset`, in order.
   * Adds that were merged by a key are one job. The jobs of batches are among them.
   * @param demand the Demand, or its name.
   * @throws {SdkError} `INVALID_OPTION` if the program has no Demand of that name.
   */
  added<Req = unknown, Res = unknown>(
    demand: Demand<Req, Res> | string,
  ): Promise<AddedJob<AnyRequest<Req>, Res>[]>;
  added(demand: { readonly name: string } | string): Promise<AddedJob<unknown, unknown>[]> {
    return this.#runtime.jobsOf(demand);
  }

  /**
   * Ends the next attempt that saves the result of this step or batch, as if its worker had crashed
   * just after the save. The attempt fails with `APPLICATION_GONE`, so `advance` runs its retry.
   */
  crashAfterStep(name: string): PlannedCrash {
    const crash = { step: name, hasHappened: false };
    this.#runtime.node.crashes.push(crash);
    return crash;
  }

  /** Runs the jobs that are due, and those that they add. It is `advance(0)`. */
  runDue(): Promise<void> {
    return this.advance(0);
  }

  /**
   * Moves the clock from timer to timer, and runs what is due at each. The clock stands still while
   * a function of the program runs, unless that function waits for an outcome.
   * @param durationMs 0 to 366 days.
   * @throws {SdkError} `INVALID_OPTION`, or `TEST_TIMEOUT` if the work of one moment does not end.
   * @throws the error of a function, unless it is a RejectError or a RetryableError.
   */
  async advance(durationMs: number): Promise<void> {
    if (!(typeof durationMs === "number" && durationMs >= 0 && durationMs <= maxAdvanceMs)) {
      const message = `advance: durationMs is ${durationMs}. It must be from 0 to ${maxAdvanceMs}.`;
      throw new SdkError("INVALID_OPTION", message);
    }
    await this.#runtime.advance(durationMs);
  }

  /**
   * Starts again with empty queues, no sessions and a new clock. Open tickets end with `SHUTDOWN`.
   * The program's objects stay usable until it closes them.
   * @throws {SdkError} `INVALID_OPTION`.
   */
  async reset(options: TestOptions = {}): Promise<void> {
    const types = { now: "unchecked", demands: "unchecked", tiers: "unchecked" } as const;
    checkOptions("reset", options, {
      ...types,
      manifests: "string",
      allowErrors: "boolean",
      assumeCommits: "boolean",
      timeoutMs: "number",
    });
    await this.#runtime.reset(options);
  }
}
