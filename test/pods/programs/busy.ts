/** Keeps `CORES` or all cores busy for `SECONDS`, and prints how many it has got on average. */
import { availableParallelism } from "node:os";
import { Worker } from "node:worker_threads";

const durationMs = 1_000 * Number(process.env["SECONDS"]);
for (let core = 0; core < Number(process.env["CORES"] ?? availableParallelism()); core += 1) {
  new Worker("for (;;);", { eval: true }).unref();
}
setTimeout(() => {
  const cores = process.cpuUsage().user / 1_000 / durationMs;
  process.stdout.write(`${cores.toFixed(2)}\n`, () => process.exit(0));
}, durationMs);
