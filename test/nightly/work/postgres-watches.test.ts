/** A sidecar awaits a limited number of outcomes of a Demand in PostgreSQL. */
import { expect, onTestFinished, test } from "vitest";
import { apiLimits } from "../../../sidecar/http/limits.ts";
import { maxWatches } from "../../../sidecar/work/window/index.ts";
import { eventually } from "../../support/eventually.ts";
import { PostgresNodes } from "../../support/postgres-nodes.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { open, openStream } from "../../support/socket-client.ts";

const path = "/v1/demands/mails/items";

skipUnless(hasPostgres(), needsPostgres)("the limit of watches", () => {
  test("counts no request that has timed out or closed, and no reader that has left", async () => {
    const server = await PostgresServer.start();
    onTestFinished(() => server.remove());
    const web = server.uriOf(await server.createDatabase("shop"));
    const nodes = await PostgresNodes.start({
      demands: { mails: {} },
      concurrency: 1,
      nodes: { web },
    });
    onTestFinished(() => nodes.remove());
    await nodes.primaryOf("mails");
    const addAndWait = () => nodes.call("web", `POST ${path}`, {}, { prefer: "wait=1" });

    const headers = { "content-type": "application/json", prefer: "wait=300" };
    const waiting = open(nodes.socketOf("web"), { method: "POST", path, headers, body: "{}" });
    await eventually(async () => (await nodes.call("web", `GET ${path}`)).items?.length === 1);
    waiting.abort();
    await expect(waiting.response).rejects.toThrow();
    await addAndWait();

    const reader = await openStream(nodes.socketOf("web"), "/v1/demands/mails/outcomes");
    for (let left = maxWatches - 1; left > 0; left -= apiLimits.batchItems) {
      const items = Array.from({ length: Math.min(left, apiLimits.batchItems) }, () => ({
        request: {},
      }));
      await nodes.call("web", `POST ${path}/batch`, { items });
    }
    expect(await addAndWait()).toHaveProperty("ticket");
    expect(await addAndWait()).toMatchObject({ code: "TOO_MANY_WAITERS" });
    reader.close();
    await eventually(async () => "ticket" in (await addAndWait()));
  }, 300_000);
});
