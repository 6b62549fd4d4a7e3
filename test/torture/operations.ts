/**
 * Runs a day's load on one session table in minutes. Processes read, write, touch and delete, and
 * reattach from time to time. The table's counters must match the processes' own counts, and no
 * process may leak resources.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { reportTable, SharedTable } from "../../sidecar/sessions/shm/index.ts";
import type { OperationsRole, OperationsTally } from "./operations-process.ts";

/** What came of it. */
export interface OperationsReport {
  readonly operations: number;
  readonly seconds: number;
  /** Times that a process attached. */
  readonly attachments: number;
  /** What is not as it should be. */
  readonly faults: readonly string[];
}

const processes = 2;
/** Fewer slots than keys: some have to go. */
const keys = 10_000;
const entryCount = 7_000;
const program = new URL("operations-process.ts", import.meta.url).pathname;

/**
 * Everything that was started has ended when it returns.
 * @param count of all processes together.
 */
export async function runOperations(count: number, seed: number): Promise<OperationsReport> {
  const folder = mkdtempSync("/dev/shm/spillway-operations-");
  const file = join(folder, "table");
  const request = { entryCount, entrySizeBytes: 320 };
  const table = await SharedTable.open({ file, request, isCreator: true });
  const beganMs = performance.now();
  try {
    const tallies = await Promise.all(
      Array.from({ length: processes }, (_, index) =>
        run({ file, keys, seed: seed + index, operations: Math.ceil(count / processes) }),
      ),
    );
    const faults = tallies.flatMap((tally) => tally.faults);
    const { counts } = table;
    for (const name of ["hit", "miss", "write", "delete"] as const) {
      const sum = tallies.reduce((total, tally) => total + tally.counts[name], 0);
      if (sum !== counts[name]) {
        faults.push(`${name}: processes counted ${String(sum)}, the table ${String(counts[name])}`);
      }
    }
    if (counts.repair > 0) faults.push(`${String(counts.repair)} repairs, and nobody was killed`);
    const held = reportTable(file, Date.now()).processes.filter(({ isAttached }) => isAttached);
    // The one of this process.
    if (held.length !== 1) faults.push(`${String(held.length - 1)} slots are held by nobody`);
    return {
      operations: tallies.reduce((total, tally) => total + tally.operations, 0),
      seconds: (performance.now() - beganMs) / 1_000,
      attachments: tallies.reduce((total, tally) => total + tally.attachments, 0),
      faults,
    };
  } finally {
    await table.close();
    rmSync(folder, { recursive: true, force: true });
  }
}

async function run(role: OperationsRole): Promise<OperationsTally> {
  const child = spawn(process.execPath, [program, JSON.stringify(role)], {
    stdio: ["ignore", "inherit", "inherit", "ipc"],
  });
  const ended = once(child, "exit");
  const [tally]: OperationsTally[] = await Promise.race([
    once(child, "message"),
    ended.then(([code]) => {
      throw new Error(`a process ended with ${String(code)} before it was through`);
    }),
  ]);
  await ended;
  if (tally === undefined) throw new Error("a process told nothing");
  return tally;
}
