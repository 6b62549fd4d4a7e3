/**
 * `add COUNT` adds jobs and prints the id of each accepted job on its own line.
 * `finish COUNT` adds jobs, waits for their outcomes, and prints them as `look` does.
 * `look` reads job ids from standard input, and prints the count of each state or error as JSON.
 */
import { text } from "node:stream/consumers";
import { call } from "./call.ts";

const [what = "", count = "0"] = process.argv.slice(2);
const loops = 32;

/** Does something for each, some at a time, and keeps their order. */
async function forAll<T, R>(all: readonly T[], one: (it: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  let next = 0;
  const loop = async (): Promise<void> => {
    while (next < all.length) {
      const index = next;
      next += 1;
      const it = all[index];
      if (it !== undefined) results[index] = await one(it);
    }
  };
  await Promise.all(Array.from({ length: loops }, loop));
  return results;
}

/** The sidecar may end meanwhile: then there is no answer, and no job id. */
async function add(): Promise<string | undefined> {
  const path = "/v1/demands/asks/jobs";
  const answer = await call({ method: "POST", path, body: {} }).catch(() => undefined);
  const id = answer?.status === 202 ? String(answer.body.id) : undefined;
  if (id !== undefined && what === "add") process.stdout.write(`${id}\n`);
  return id;
}

async function look(id: string): Promise<string> {
  const wait = what === "finish" ? "?wait=10s" : "";
  const { status, body } = await call({ path: `/v1/jobs/${id}${wait}` });
  if (status >= 300) return `${String(status)} ${String(body.code)}`;
  const isOpen = ["ready", "delayed", "running"].includes(body.state);
  return what === "finish" && isOpen ? await look(id) : String(body.state);
}

const ids =
  what === "look"
    ? (await text(process.stdin)).split("\n")
    : await forAll(
        Array.from({ length: Number(count) }, (_, it) => it),
        add,
      );
if (what !== "add") {
  const seen = new Map<string, number>();
  const known = ids.flatMap((it) => it || []);
  for (const how of await forAll(known, look)) seen.set(how, (seen.get(how) ?? 0) + 1);
  process.stdout.write(`${JSON.stringify(Object.fromEntries(seen))}\n`);
}
// Connections are kept: the process ends once everything is written.
process.stdout.write("", () => process.exit(0));
