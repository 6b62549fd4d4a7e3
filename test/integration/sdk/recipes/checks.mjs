// Runs beside the files of docs/jobs/recipes.md, with the real engine on a clock that it moves.
import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Demand, RejectError, RetryableError } from "spillway";
import { useTestEnvironment } from "spillway/testing";

const spillway = useTestEnvironment();
beforeEach(() => spillway.reset());
const recipe = (name) => import(`./${name}.ts`);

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

for (const [faults, expected] of [
  [{ ship: ["away"] }, "charge reserve pack ship"],
  [{ reserve: ["refused"], refund: ["away", "away"] }, "charge pack refund"],
  [{ reserve: ["refused"], pack: ["away"] }, "charge pack refund"],
]) {
  test(`a saga with the faults ${JSON.stringify(faults)} does: ${expected}`, async () => {
    const { shop } = await recipe("saga");
    const done = [];
    shop.call = async (action) => {
      if (action === "pack") for (let turn = 0; turn < 20; turn++) await nextTurn();
      const fault = faults[action]?.shift();
      if (fault) throw new (fault === "away" ? RetryableError : RejectError)("NO", "No.");
      done.push(action);
    };
    const orders = new Demand("orders");
    await orders.add({});
    await spillway.advance(600_000);
    await orders.redriveMany({ all: true });
    await spillway.advance(600_000);
    assert.equal(done.join(" "), expected);
  });
}

test("an approval wakes its expense at once", async () => {
  const { decide, paid, submit } = await recipe("approvals");
  for (const id of ["train", "yacht"]) await submit(id);
  await spillway.advance(60_000);
  await decide("train", true);
  await decide("yacht", false);
  await spillway.runDue();
  assert.deepEqual(paid, ["train"]);
  assert.ok((await spillway.added("expenses")).every(({ outcome }) => outcome !== undefined));
});
