/**
 * `fill` gives the Demand `asks` jobs, a key, a schedule, a plan and a pause, and prints the ids.
 * `look ID…` prints what the queue has of them, as JSON.
 */
import { call } from "./call.ts";

const [verb, ...ids] = process.argv.slice(2);
const demand = "/v1/demands/asks";

async function post(path: string, body: object, headers = {}): Promise<string> {
  const answer = await call({ method: "POST", path: `${demand}/${path}`, body, headers });
  if (answer.status >= 300) throw new Error(JSON.stringify(answer.body));
  return String(answer.body.id);
}

const addKeyed = () => post("jobs", {}, { "spillway-tenant": "ann", "idempotency-key": "order-7" });

async function fill(): Promise<string> {
  await post("tenants/configure", { tenant: "pro", weight: 3 });
  await post("tenants/pause", { tenant: "ann", reason: "unpaid" });
  const added = [
    await addKeyed(),
    await post("jobs", {}, { "spillway-unique-key": "yearly", "spillway-cron": "0 9 1 1 *" }),
  ];
  for (let count = 0; count < 200; count++) {
    added.push(await post("jobs", {}, { "spillway-delay": "24h" }));
  }
  return added.join(" ");
}

async function look(): Promise<string> {
  const states: Record<string, number> = {};
  for (const id of ids) {
    const { state, code } = (await call({ path: `/v1/jobs/${id}` })).body;
    states[state ?? code] = (states[state ?? code] ?? 0) + 1;
  }
  const tenant = async (name: string) =>
    (await call({ path: `${demand}/tenants/status?tenant=${name}` })).body;
  const [{ settings }, { pause }] = [await tenant("pro"), await tenant("ann")];
  const knowsKey = (await addKeyed()) === ids[0];
  return JSON.stringify({ states, weight: settings?.weight, pause: pause?.reason, knowsKey });
}

process.stdout.write(await (verb === "fill" ? fill() : look()), () => process.exit(0));
