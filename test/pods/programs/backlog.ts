/**
 * `add BYTES COUNT` adds jobs of that size in bulk adds, and prints the id of each that was
 * acknowledged. It stops early if the queue stays full, and its last line is then the refusal.
 * `count` prints how many jobs are in each state, as a line of JSON.
 * `delay BYTES COUNT` is like `add`, but the jobs wait for a day.
 * Each may be followed by the names of Demands. The default is `asks`.
 */
import { setTimeout as delay } from "node:timers/promises";
import { call } from "./call.ts";

interface Entry {
  readonly id?: string;
  readonly problem?: { readonly code: string; readonly detail: string };
}

const [verb = "", ...names] = process.argv.slice(2);
const [bytes = "0", count = "0"] = verb === "count" ? [] : names.splice(0, 2);
const job = {
  request: { name: "x".repeat(Number(bytes)) },
  ...(verb === "delay" && { options: { delay: "24h" } }),
};
const jobsPerCall = Math.min(1_000, Math.ceil(1_000_000 / Number(bytes)));
/** A sidecar may refuse for a moment, until it has collected its garbage. */
const maxRefusedCalls = 3;

async function addMany(demand: string, length: number): Promise<readonly Entry[]> {
  const jobs = Array.from({ length }, () => job);
  const path = `/v1/demands/${demand}/jobs/bulk`;
  const { status, body } = await call({ method: "POST", path, body: { jobs } });
  return status === 200 ? body.jobs : [{ problem: body }];
}

async function add(demand: string): Promise<void> {
  for (let left = Number(count), refusedCalls = 0; left > 0;) {
    const entries = await addMany(demand, Math.min(left, jobsPerCall));
    const ids = entries.flatMap(({ id }) => id ?? []);
    process.stdout.write(ids.map((it) => `${it}\n`).join(""));
    left -= ids.length;
    const problem = entries.find((it) => it.problem !== undefined)?.problem;
    refusedCalls = problem === undefined ? 0 : refusedCalls + 1;
    if (refusedCalls === maxRefusedCalls) {
      process.stdout.write(`refused: ${problem?.code} ${problem?.detail}\n`);
      return;
    }
    if (problem !== undefined) await delay(1_000);
  }
}

async function printCounts(demand: string): Promise<void> {
  const { body } = await call({ path: `/v1/demands/${demand}` });
  process.stdout.write(`${JSON.stringify(body.counts ?? {})}\n`);
}

for (const demand of names.length > 0 ? names : ["asks"]) {
  await (verb === "count" ? printCounts(demand) : add(demand));
}
process.stdout.write("", () => process.exit(0));
