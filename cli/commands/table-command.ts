/**
 * `spillway table FILE`: prints a session table's statistics, even while it is in use, or removes
 * the table.
 */
import type { Command } from "commander";
import {
  type RemovedTable,
  removeTable,
  reportTable,
  type TableReport,
} from "../../sidecar/sessions/shm/index.ts";
import type { CommandContext } from "./command-context.ts";
import { reportingErrors, exitCode } from "../exit-code.ts";

export function tableCommand(program: Command, { onDone }: CommandContext): void {
  program
    .command("table")
    .description("Show how full a session table is and how it is used, or remove it.")
    .argument("<file>", "path of the table, such as /dev/shm/spillway/sessions")
    .option("--json", "print the numbers as one JSON object")
    .option("--remove", "delete the table with all its sessions, even if it is in use")
    .action(async (file: string, flags: TableFlags) => {
      const code = await reportingErrors(async () => {
        process.stdout.write(`${await runTableCommand(file, flags)}\n`);
        return exitCode.done;
      });
      onDone(code);
    });
}

interface TableFlags {
  readonly json?: true;
  readonly remove?: true;
}

async function runTableCommand(file: string, { json, remove }: TableFlags): Promise<string> {
  const found = remove === true ? await removeTable(file) : reportTable(file, Date.now());
  if (json === true) return JSON.stringify(found, undefined, 2);
  return "attachedCount" in found ? formatRemoved(file, found) : formatTableReport(found);
}

function formatRemoved(file: string, { fileBytes, attachedCount }: RemovedTable): string {
  const size = `${(fileBytes / 1_048_576).toFixed(1)} MiB`;
  if (attachedCount === 0) return `removed ${file}, ${size}. No process had it open.`;
  return (
    `removed ${file}, ${size}. ${attachedCount} processes or worker threads had it open. ` +
    "Programs with `create` create it again. Others get errors until then."
  );
}

export function formatTableReport(report: TableReport): string {
  const { geometry, counts, byAge } = report;
  const percent = ((100 * report.entries) / report.capacity).toFixed(1);
  const mebibytes = (report.fileBytes / 1_048_576).toFixed(1);
  const reads = counts.hit + counts.miss;
  const hits = reads === 0 ? "" : ` (${((100 * counts.hit) / reads).toFixed(1)} % hits)`;
  return [
    `entries    ${report.entries} of ${report.capacity} (${percent} %), ` +
      `each up to ${geometry.slotBytes} bytes; ${mebibytes} MiB, generation ${report.generation}`,
    `written    last minute: ${byAge.minute}, 1 to 10 minutes ago: ${byAge.tenMinutes}, ` +
      `10 to 60 minutes ago: ${byAge.hour}, 1 to 24 hours ago: ${byAge.day}, ` +
      `before: ${byAge.older}`,
    `kept ids   ${report.tombstones} deleted or revoked, ${report.revokedTags} revoked tags; ` +
      `${report.over} ended entries not freed yet`,
    `reads      ${counts.hit + counts.miss}${hits}`,
    `writes     ${counts.write}, of them ${counts.replace} replaced an entry`,
    `gone       ${counts.evict} evicted, ${counts.expire} expired, ${counts.delete} deleted, ` +
      `${counts.revoke} revoked`,
    `repairs    ${counts.repair} after killed processes`,
    "processes",
    ...report.processes.map(
      ({ slot, processId, isAttached, counts: own }) =>
        `  slot ${String(slot).padEnd(3)} pid ${String(processId).padEnd(8)} ` +
        `${isAttached ? "attached" : "gone    "}  ${own.hit + own.miss} reads, ` +
        `${own.write} writes, ${own.repair} repairs`,
    ),
  ].join("\n");
}
