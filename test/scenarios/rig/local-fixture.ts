/**
 * The SDK and a node in this process, on a virtual clock. Only the sockets are missing. It does not
 * use `spillway/testing`, whose clock stands still while a function runs.
 */
import { vi } from "vitest";
import type { Endpoint } from "../../../clients/typescript/client-stream.ts";
import {
  type HandlerFactory,
  LocalStream,
} from "../../../clients/typescript/embedded-backend/local-stream.ts";
import { nodeResourcesOf } from "../../../clients/typescript/embedded-backend/open-node.ts";
import { resolveProgramContract } from "../../../clients/typescript/work/contract-options.ts";
import {
  capabilitySettings,
  demandSettings,
  readSettings,
  type Settings,
} from "../../../resources/settings/index.ts";
import { produceHandler } from "../../../sidecar/work/api/grpc/produce-stream.ts";
import { workHandler } from "../../../sidecar/work/api/grpc/work-stream.ts";
import { createLoneNode } from "../../../sidecar/work/lone-node.ts";
import { createWorkService } from "../../../sidecar/work/create-work-service.ts";
import type { Node } from "../../../sidecar/work/node.ts";
import { Connection, type Query } from "../../../sidecar/work/postgres/connection.ts";
import { databaseErrorOf } from "../../../sidecar/work/postgres/problems.ts";
import type { WorkResources } from "../../../sidecar/work/service/work-resource.ts";
import type { Json } from "../../support/manifests.ts";
import { TestHost } from "../../support/sdk-host.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import type { Driver, DriverSetup } from "./driver.ts";
import type { LocalDatabase } from "./pglite.ts";
import type { Fixture } from "./queue.ts";
import { type Scenario, specOf } from "./scenario.ts";
import { SdkDriver } from "./sdk-driver.ts";
import { VirtualTime } from "./virtual-time.ts";

export class LocalFixture implements Fixture {
  readonly driver: Driver = {
    call: (...call) => this.#time.runUntil(this.#running.driver.call(...call)),
    close: () => {
      // With running jobs, the SDK closes after a real timer, which the clock must not overtake.
      void this.#time.holdFor(new Promise((resolve) => setTimeout(resolve, 2)));
      return this.#time.runUntil(this.#running.driver.close());
    },
  };
  readonly sql: Fixture["sql"];
  readonly #time: VirtualTime;
  readonly #setup: DriverSetup;
  readonly #resourcesOf: (spec: Json) => WorkResources;
  readonly #random = new SeededRandom(1);
  readonly #realNow = Date.now;
  readonly #queries = vi.spyOn(Connection.prototype, "queryLate");
  /** A node would take these errors of its statements for an outage, and try again. */
  readonly #sqlErrors: unknown[] = [];
  /** Only the statements of a scenario may end a term. */
  readonly #mayBeFenced: boolean;
  #resources: WorkResources;
  #wallClockShiftMs = 0;
  #isCutOff = false;
  #running: { readonly node: Node; readonly driver: Driver };

  private constructor(setup: DriverSetup, scenario: Scenario, database?: LocalDatabase) {
    this.#time = database?.time ?? new VirtualTime();
    this.#setup = setup;
    const store = database === undefined ? "Memory" : "Postgres";
    this.#resourcesOf = (spec) => resourcesOf({ ...scenario, spec }, store);
    this.#resources = this.#resourcesOf(scenario.spec);
    this.#mayBeFenced = scenario.needs.includes("sql");
    this.sql = database?.query;
    // All scenarios begin 2 s before a full minute, so none depends on those before it.
    this.#time.advanceTo(Math.ceil(this.#time.nowMs() / 60_000) * 60_000 + 58_000);
    // PGlite and the SDK's sleeps read this clock. A spy would record millions of calls.
    Date.now = () => this.nowEpochMs();
    this.#queries.mockImplementation((make) => this.#query(make()));
    this.#running = this.#start();
  }

  /** @param database without it, the queue is in the engine. */
  static async open(setup: DriverSetup, scenario: Scenario, database?: LocalDatabase) {
    const fixture = new LocalFixture(setup, scenario, database);
    await fixture.#awaitPrimary();
    return fixture;
  }

  nowEpochMs(): number {
    return this.#time.nowEpochMs();
  }

  wait(durationMs: number): Promise<void> {
    return this.#time.wait(durationMs);
  }

  async restart(downMs: number): Promise<void> {
    await this.#kill();
    await this.wait(downMs);
    this.#running = this.#start();
    await this.#awaitPrimary();
  }

  shiftWallClock(byMs: number): void {
    this.#wallClockShiftMs += byMs;
  }

  apply(spec: Json): void {
    this.#resources = this.#resourcesOf(spec);
    this.#running.node.configure(this.#resources, []);
  }

  async close(): Promise<void> {
    try {
      await this.#kill();
    } finally {
      Date.now = this.#realNow;
      this.#queries.mockRestore();
    }
    if (this.#sqlErrors.length > 0) throw this.#sqlErrors[0];
  }

  #start() {
    const time = this.#time;
    this.#isCutOff = false;
    const wallClock = { nowEpochMs: () => time.nowEpochMs() + this.#wallClockShiftMs };
    const clocks = { clock: time, wallClock, timers: time };
    // Each backoff is nearly the longest, but each term still gets sequences of its own.
    const random = { next: () => 1 - (1 - this.#random.next()) / 1e6 };
    const node = createLoneNode({ ...clocks, onQueueRan: time.stir, onIncompatible() {} }, random);
    node.configure(this.#resources, []);
    const context = { work: createWorkService(node), timers: time, names: new Map() };
    const program = new TestHost(() => ({
      openDemand: () => endpointOf((stream) => produceHandler(stream, context), time),
      openCapability: () => endpointOf((stream) => workHandler(stream, context), time),
      close: async () => undefined,
    }));
    return { node, driver: new SdkDriver(this.#setup, program, program) };
  }

  async #awaitPrimary(): Promise<void> {
    // If there is none, the scenario's first call says so.
    await this.driver.call("counts", {}).catch(() => undefined);
  }

  async #kill(): Promise<void> {
    this.#isCutOff = true;
    await this.driver.close();
    this.#running.node.close("the scenario has killed it");
    await this.wait(1);
  }

  async #query({ text, values = [] }: Query): Promise<Json[]> {
    if (this.#isCutOff || this.sql === undefined) return new Promise(() => undefined);
    try {
      return await this.sql(text, values);
    } catch (cause) {
      const error = databaseErrorOf(cause, "PGlite");
      if (error.code !== "FENCED" || !this.#mayBeFenced) this.#sqlErrors.push(cause);
      throw error;
    }
  }
}

function endpointOf<Command, Event>(
  createHandler: HandlerFactory<Command, Event>,
  time: VirtualTime,
): Endpoint<Command, Event> {
  return {
    open: (listener) =>
      new LocalStream(Promise.resolve(createHandler), {
        onEvent(event) {
          time.stir();
          listener.onEvent(event);
        },
        onEnd: (end) => listener.onEnd(end),
      }),
    close: async () => undefined,
  };
}

function resourcesOf(scenario: Scenario, store: string): WorkResources {
  const { name, concurrency } = scenario;
  const { spec: contract } = resolveProgramContract({ json: name });
  const resource = <T>(settings: Settings<T>, spec: Json) => {
    const read = readSettings(settings, spec, "manifest");
    if (!read.ok) throw new Error(read.problem);
    return { name, contract, settings: read.value };
  };
  return nodeResourcesOf({
    demands: [resource(demandSettings, specOf(scenario, store))],
    capabilities: [resource(capabilitySettings, { concurrency })],
  });
}
