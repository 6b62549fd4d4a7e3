// Runs beside the files of docs/jobs/recipes.md, with the real engine on a clock that it moves.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { beforeEach, test } from "node:test";
import { RetryableError } from "spillway";
import { useTestEnvironment } from "spillway/testing";

const spillway = useTestEnvironment();
beforeEach(() => spillway.reset());
const recipe = (name) => import(`./${name}.ts`);

test("a tenant that says 429 is left alone, and another keeps its rate", async (t) => {
  const calls = [];
  const server = createServer((request, response) => {
    calls.push(request.url);
    const isFirst = request.url === "/ann" && calls.indexOf("/ann") === calls.length - 1;
    response.writeHead(isFirst ? 429 : 200, { "retry-after": "60" }).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const count = (tenant) => calls.filter((it) => it === `/${tenant}`).length;
  await spillway.reset({ manifests: "webhooks.yaml" });
  const { notify } = await recipe("webhooks");
  for (const tenant of ["ann", "bob"]) {
    const url = `http://127.0.0.1:${server.address().port}/${tenant}`;
    for (let id = 0; id < 10; id++) await notify(tenant, { url, event: { id: `${id}` } });
  }
  await spillway.advance(1_100);
  assert.deepEqual([count("ann"), count("bob")], [1, 5]);
  await spillway.advance(55_000);
  assert.deepEqual([count("ann"), count("bob")], [1, 10]);
  await spillway.advance(10_000);
  assert.equal(count("ann"), 11);
});

test("an entry that fails holds up only its own account", async () => {
  const { bank, book } = await recipe("ledger");
  const applied = [];
  let isDown = true;
  bank.apply = ({ id }) => {
    if (id === "a1" && isDown) throw new RetryableError("DOWN", "It is down.");
    applied.push(id);
  };
  for (const id of ["a1", "a2", "b1", "b1"]) await book({ id, account: id[0], cents: 1 });
  await spillway.advance(1_000);
  assert.deepEqual(applied, ["b1"]);
  isDown = false;
  await spillway.advance(60_000);
  assert.deepEqual(applied, ["b1", "a1", "a2"]);
});

test("many edits are indexed once, and endless ones after ten delays", async () => {
  const { documentChanged, indexed } = await recipe("search");
  for (let second = 0; second < 52; second++) {
    assert.equal(indexed.length, second < 50 ? 0 : 1);
    await documentChanged("7");
    await spillway.advance(1_000);
  }
  await spillway.advance(5_000);
  assert.deepEqual(indexed, ["7", "7"]);
});

test("a client polls for its report", async () => {
  const { poll, start } = await recipe("reports");
  const started = await start(
    new Request("http://shop", { method: "POST", body: '{"year":2030}' }),
  );
  const id = started.headers.get("location").split("/").at(-1);
  assert.deepEqual(await (await poll(id)).json(), { state: "pending" });
  await spillway.runDue();
  assert.deepEqual(await (await poll(id)).json(), { state: "done", url: "/files/report-2030.pdf" });
  assert.equal((await poll("nonsense")).status, 404);
  await spillway.advance(3_700_000);
  assert.equal((await poll(id)).status, 404);
});

test("a user gets one digest a week until they unsubscribe", async () => {
  const { schedule, sent, subscribers } = await recipe("digests");
  const dayMs = 86_400_000;
  subscribers.add("ann");
  for (const days of [1, 2]) await schedule("ann", new Date(spillway.now.getTime() + days * dayMs));
  await spillway.advance(17 * dayMs);
  assert.equal(sent.length, 3);
  subscribers.clear();
  await spillway.advance(30 * dayMs);
  assert.equal(sent.length, 3);
  assert.ok((await spillway.added("digests")).every(({ outcome }) => outcome !== undefined));
});
