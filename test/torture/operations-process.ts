/**
 * A process of `npm run torture -- operations`. Argument: an `OperationsRole` as JSON. It tells its
 * parent what it did, and ends.
 */
import { readdirSync, readFileSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { busy } from "../../sidecar/sessions/table/index.ts";
import { SharedTable } from "../../sidecar/sessions/shm/index.ts";
import { SeededRandom } from "../support/seeded-random.ts";

/** What it does. */
export interface OperationsRole {
  readonly file: string;
  readonly keys: number;
  readonly seed: number;
  readonly operations: number;
}

/** What it did. */
export interface OperationsTally {
  readonly operations: number;
  readonly attachments: number;
  readonly counts: Record<"hit" | "miss" | "write" | "delete", number>;
  readonly faults: readonly string[];
}

const operationsOfTurn = 20_000;
const operationsOfAttachment = 5_000_000;
const life = { ttlMs: 3_600_000, maxAgeMs: 86_400_000, keepsTtl: false, keepsHardExpiry: true };

const role: OperationsRole = JSON.parse(process.argv[2] ?? "{}");
const names = Array.from({ length: role.keys }, (_, key) => `session-${String(key)}`);
const random = new SeededRandom(role.seed);
const value = Buffer.alloc(200);
const counts = { hit: 0, miss: 0, write: 0, delete: 0 };
const faults: string[] = [];

/** A value says at both ends whose it is. */
function operate(table: SharedTable): void {
  const key = Math.floor(random.next() * role.keys);
  const name = names[key] ?? "";
  const kind = random.next() * 100;
  if (kind < 85) {
    const found = table.get(name);
    if (found === busy) return;
    if (!(found instanceof Uint8Array)) {
      counts.miss += 1;
      return;
    }
    counts.hit += 1;
    const bytes = new DataView(found.buffer, found.byteOffset, found.length);
    if (found.length !== 200 || bytes.getUint32(0) !== key || bytes.getUint32(196) !== key) {
      faults.push(`${name} has the value of another`);
    }
  } else if (kind < 95) {
    value.writeUInt32BE(key, 0);
    value.writeUInt32BE(key, 196);
    if (typeof table.set(name, { ...life, value }) === "object") counts.write += 1;
  } else if (kind < 99) table.touch(name, life.ttlMs + key, life);
  else if (table.delete(name) === true) counts.delete += 1;
}

/** What a process may leak: descriptors, and mappings of the table. */
function held(): string {
  const descriptors = readdirSync("/proc/self/fd").length;
  const mappings = readFileSync("/proc/self/maps", "latin1").split(role.file).length - 1;
  return `${String(descriptors)} descriptors, ${String(mappings)} mappings`;
}

let attachments = 0;
let first: string | undefined;
for (let done = 0; done < role.operations;) {
  const table = await SharedTable.open({ file: role.file });
  attachments += 1;
  const last = Math.min(role.operations, done + operationsOfAttachment);
  while (done < last) {
    const turn = Math.min(last, done + operationsOfTurn);
    for (; done < turn; done += 1) operate(table);
    await nextTurn();
  }
  await table.close();
  first ??= held();
}
const last = held();
if (first !== last) faults.push(`after one attachment ${String(first)}, at last ${last}`);
process.send?.({ operations: role.operations, attachments, counts, faults: faults.slice(0, 20) });
process.disconnect?.();
