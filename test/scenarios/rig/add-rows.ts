import type { Task } from "./driver.ts";
import type { Queue } from "./queue.ts";

/** Adds in one commit. @param more further arguments, which may use the row's number `n`. */
export async function addRows(
  queue: Queue,
  count: number,
  task: Task,
  more = "",
): Promise<string[]> {
  const call = `spillway.add($1, $2 ${more && `, ${more}`})`;
  const text = `select ${call} as id from generate_series(1, $3) n`;
  return (await queue.sql(text, queue.name, task, count)).map(({ id }) => id);
}
