/** An application in a test environment of its own: the real engine, on a manual clock. */
import {
  Capability,
  type CapabilityFunction,
  Demand,
  type KindFunctions,
  type WorkerOptions,
} from "../../../../../clients/typescript/index.ts";
import { Program } from "../../../../../clients/typescript/program.ts";
import {
  TestEnvironment,
  type TestOptions,
} from "../../../../../clients/typescript/testing/index.ts";

const start = new Date("2030-01-01T00:00:00Z");

export async function testApp(options: TestOptions = {}) {
  const program = new Program();
  const warnings: string[] = [];
  program.config.onWarning(({ code }) => warnings.push(code));
  const environment = new TestEnvironment(program);
  await environment.reset({ now: start, timeoutMs: 60_000, ...options });
  return {
    environment,
    /** The codes of the SDK's warnings. */
    warnings,
    elapsedMs: () => environment.now.getTime() - start.getTime(),
    demand: <Req = unknown>(name: string) => environment.run(() => new Demand<Req>(name)),
    worker: <Req = unknown>(
      name: string,
      work: CapabilityFunction<Req, unknown> | NoInfer<KindFunctions<Req>>,
      workerOptions?: WorkerOptions<Req, unknown>,
    ) => environment.run(() => new Capability<Req>(name, work, workerOptions)),
  };
}
