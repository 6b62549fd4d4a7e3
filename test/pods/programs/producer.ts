/**
 * `producer.ts DEMAND COUNT` adds jobs one after another, and waits for the outcome of each. It
 * prints one line of JSON with the duration of each job in ms.
 */
import { call } from "./call.ts";

const [demand = "", count = "0"] = process.argv.slice(2);
/** Jobs before the first that counts: links are made, code is compiled. */
const warmUp = 20;

const tookMs: number[] = [];
for (let index = -warmUp; index < Number(count); index += 1) {
  const startMs = performance.now();
  const { status, body } = await call({
    method: "POST",
    path: `/v1/demands/${demand}/jobs`,
    headers: { prefer: "wait=30" },
    body: {},
  });
  if (status !== 200) throw new Error(`${String(status)}: ${JSON.stringify(body)}`);
  if (index >= 0) tookMs.push(performance.now() - startMs);
}
process.stdout.write(`${JSON.stringify(tookMs)}\n`);
