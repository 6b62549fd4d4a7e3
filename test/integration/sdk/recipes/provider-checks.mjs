// Runs beside the files of docs/jobs/providers.md, against a provider that counts a token for each character.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { after, beforeEach, test } from "node:test";
import { useTestEnvironment } from "spillway/testing";

const spillway = useTestEnvironment();
const recipe = (name) => import(`./${name}.ts`);
/** The first character of each page that has arrived. */
let calls = "";
let refusals = 0;
const server = createServer((request, response) => {
  void text(request).then((page) => {
    calls += page[0];
    response.writeHead(refusals-- > 0 ? 429 : 200, { "retry-after": "30" });
    response.end(JSON.stringify({ summary: "", tokens: page.length }));
  });
});
await once(server.listen(0, "127.0.0.1"), "listening");
process.env.PROVIDER_URL = `http://127.0.0.1:${server.address().port}`;
after(() => server.close().closeAllConnections());

const documentOf = (letter, pages, tokens) => Array(pages).fill(letter.repeat(tokens)).join("\f");
const countOf = (letter) => calls.split(letter).length - 1;
const near = (value, wanted) =>
  assert.ok(Math.abs(value / wanted - 1) < 0.2, `${value} for ${wanted}`);

beforeEach(async () => {
  calls = "";
  refusals = 0;
  await spillway.reset({ manifests: "ai.yaml" });
});

test("tenants share the tokens that their pages really take", async () => {
  const { upload } = await recipe("ai");
  await upload("small", documentOf("s", 200, 2_000), false);
  await upload("large", documentOf("l", 40, 10_000), false);
  await spillway.advance(20_000);
  near(2_000 * countOf("s"), 142_500);
  near(10_000 * countOf("l"), 142_500);
});

test("an interactive document passes the imports", async () => {
  const { upload } = await recipe("ai");
  for (const tenant of "abc") await upload(tenant, documentOf("b", 30, 5_000), false);
  await spillway.advance(2_000);
  calls = "";
  await upload("a", documentOf("U", 8, 5_000), true);
  await spillway.advance(5_000);
  assert.match(calls, /^b?U+b?U+b+$/);
});

test("a 429 pauses all tenants, and a trial keeps to its plan", async () => {
  const { startTrial, upload } = await recipe("ai");
  refusals = 1;
  await upload("paying", documentOf("p", 5, 5_000), false);
  await spillway.advance(1_000);
  await startTrial("trial");
  await upload("trial", documentOf("t", 20, 10_000), false);
  await spillway.advance(28_000);
  assert.equal(calls, "p");
  await spillway.advance(30_000);
  assert.deepEqual([countOf("p"), countOf("t")], [6, 3]);
});
