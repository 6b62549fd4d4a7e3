/** A queue with durability Copy on one machine: another replica goes on with it. */
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { writeFolder } from "../../support/example-folder.ts";
import { demandManifest, type Json } from "../../support/manifests.ts";
import { freePort, startFolder } from "../../support/running-folder.ts";
import { socketCall } from "../../support/socket-client.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const program = `import { createServer } from "node:http";
createServer((request, response) => {
  request.resume();
  response.end("fine");
}).listen(Number(process.env.PORT), "127.0.0.1");
`;

test("items of a sidecar that was killed go on at another replica, under their tickets", async () => {
  const port = await freePort();
  const web = {
    name: "web",
    labels: { app: "web" },
    command: ["node", "program.mjs"],
    port,
    replicas: 2,
  };
  const folder = writeFolder(temporaryFolder(), {
    demand: demandManifest((it) => (it.spec.queue = { durability: "Copy" })),
    apps: [web],
    files: { "program.mjs": program },
  });
  const running = await startFolder(folder, port);
  onTestFinished(() => running.remove());
  const sidecars = running
    .status()
    .programs.flatMap(({ name, sidecar }) => (name === "web" ? [sidecar] : []));
  const call = async (replica: number, path: string, method = "GET"): Promise<Json> => {
    const socketPath = sidecars[replica]?.socketPath ?? "";
    const headers = { "content-type": "application/json" };
    const added = method === "GET" ? {} : { headers, body: "{}" };
    return JSON.parse((await socketCall(socketPath, { path, method, ...added })).text);
  };
  const add = async (): Promise<string> => {
    const { ticket } = await call(0, "/v1/demands/thumbnails/items", "POST");
    return String(ticket);
  };
  const tickets = [await add()];
  await eventually(
    async () => {
      const { copy } = await call(0, "/v1/demands/thumbnails");
      expect(copy).toMatchObject({ isWhole: true });
      return true;
    },
    { intervalMs: 200, what: "a copy at the other replica" },
  );
  for (let count = 1; count < 10; count += 1) tickets.push(await add());

  // By real clocks: what is left of such a wait is no whole number of milliseconds.
  const [first] = tickets;
  expect(await call(1, `/v1/items/${String(first)}?wait=1s`)).toMatchObject({ state: "ready" });

  process.kill(sidecars[0]?.pid ?? 0, "SIGKILL");
  await eventually(
    async () => {
      const { counts } = await call(1, "/v1/demands/thumbnails");
      expect(counts).toMatchObject({ ready: 10 });
      return true;
    },
    { intervalMs: 200, timeoutMs: 30_000, what: "the items at the other replica" },
  );
  for (const ticket of tickets) {
    expect(await call(1, `/v1/items/${ticket}`)).toMatchObject({ ticket, state: "ready" });
  }
});
