// Runs beside the files of docs/jobs/tenants.md. Its manifest allows no Demand of another recipe.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { useTestEnvironment } from "spillway/testing";

const spillway = useTestEnvironment();
const recipe = (name) => import(`./${name}.ts`);
const countIn = (list, wanted) => list.filter((it) => it === wanted).length;

/** Adds 20 webhooks for each of two endpoints. @returns the endpoints of the calls that arrive. */
async function sendWebhooks(t, statusOf = () => 200) {
  const calls = [];
  const server = createServer((request, response) => {
    calls.push(request.url.slice(1));
    response.writeHead(statusOf(calls), { "retry-after": "60" }).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  await spillway.reset({ manifests: "webhooks.yaml" });
  const { notify } = await recipe("webhooks");
  for (const endpoint of ["ann", "bob"]) {
    const url = `http://127.0.0.1:${server.address().port}/${endpoint}`;
    for (let id = 0; id < 20; id++) await notify(endpoint, { url, event: { id: `${id}` } });
  }
  return calls;
}

test("an endpoint has its own rate, and another has that of the manifest", async (t) => {
  const calls = await sendWebhooks(t);
  const { setRate } = await recipe("webhooks");
  await setRate("ann", 10);
  await spillway.advance(1_050);
  assert.deepEqual([countIn(calls, "ann"), countIn(calls, "bob")], [10, 5]);
});

test("an endpoint that says 429 is left alone, and another keeps its rate", async (t) => {
  const isFirstOfAnn = (list) => list.indexOf("ann") === list.length - 1;
  const calls = await sendWebhooks(t, (list) => (isFirstOfAnn(list) ? 429 : 200));
  await spillway.advance(1_100);
  assert.deepEqual([countIn(calls, "ann"), countIn(calls, "bob")], [1, 5]);
  await spillway.advance(55_000);
  assert.deepEqual([countIn(calls, "ann"), countIn(calls, "bob")], [1, 20]);
  await spillway.advance(10_000);
  assert.equal(countIn(calls, "ann"), 21);
});
