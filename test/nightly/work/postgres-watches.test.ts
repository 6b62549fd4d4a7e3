/** A sidecar awaits a limited number of outcomes of a Demand in PostgreSQL. */
import { expect, onTestFinished, test } from "vitest";
import { maxWatches } from "../../../sidecar/work/window/index.ts";
import { eventually } from "../../support/eventually.ts";
import { PostgresNodes } from "../../integration/postgres/postgres-nodes.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { open } from "../../support/socket-client.ts";
import { GrpcCall, grpcClient, produce } from "../../integration/streams/grpc-client.ts";
import { adds } from "../../integration/streams/stream-rig.ts";

const path = "/v1/demands/mails/jobs";

skipUnless(hasPostgres(), needsPostgres)("the limit of watches", () => {
  test("counts no request that has timed out or closed, and no stream that has ended", async () => {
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
    await eventually(async () => (await nodes.call("web", `GET ${path}`)).jobs?.length === 1);
    waiting.abort();
    await expect(waiting.response).rejects.toThrow();
    await addAndWait();

    const stream = new GrpcCall(grpcClient(`unix:${nodes.socketOf("web")}`), produce).read();
    stream.send({ case: "open", value: { demand: "mails" } });
    const { windowCommands } = await stream.nth("opened");
    for (let sent = 0; sent < maxWatches - 1; sent += windowCommands) {
      const count = Math.min(maxWatches - 1 - sent, windowCommands);
      await stream.send(...adds(sent + 1, count)).take("added", sent + count);
    }
    expect(await addAndWait()).toHaveProperty("id");
    await stream.send(...adds(maxWatches, 1)).take("added", maxWatches);
    expect(await addAndWait()).toMatchObject({ code: "TOO_MANY_WAITERS" });
    stream.cancel();
    await eventually(async () => "id" in (await addAndWait()));
  }, 300_000);
});
