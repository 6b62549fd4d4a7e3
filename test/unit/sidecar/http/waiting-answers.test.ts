/** Clients that ask for large answers and do not read them. */
import { expect, onTestFinished, test, vi } from "vitest";
import { processMemory } from "../../../../runtime/process-memory.ts";
import { apiLimits } from "../../../../sidecar/http/limits.ts";
import { apiFixture } from "../../../support/api-fixture.ts";
import { eventually } from "../../../support/eventually.ts";
import { FakeTime } from "../../../support/fake-time.ts";
import { open, openStream, socketCall, type SocketCall } from "../../../support/socket-client.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const mebibyte = 1024 * 1024;
const outcomes = "/v1/demands/pictures/outcomes";

/** A sidecar with room for 8 MiB of answers. Its time stands still, so nobody is too late. */
async function smallSidecar() {
  const memory = vi.spyOn(process, "constrainedMemory");
  memory.mockReturnValue((8 * mebibyte) / apiLimits.waitingAnswersShare);
  const time = new FakeTime();
  const { node, server, metrics } = await apiFixture({ timers: time, clock: time });
  memory.mockRestore();
  const socketPath = `${temporaryFolder()}/app.sock`;
  await server.listen(socketPath);
  return {
    node,
    socketPath,
    async addResult(): Promise<void> {
      await node.add("pictures", new Uint8Array(), {});
      const pulled = await node.pull("resizer", { max: 1, waitMs: 0 });
      const lease = pulled.ok ? (pulled.value[0]?.lease ?? "") : "";
      const result = Buffer.concat([Buffer.from([0x0a, 0x80, 0x80, 0x40]), Buffer.alloc(mebibyte)]);
      await node.settle(lease, { verb: "complete", result });
    },
    async askWithoutReading(call: SocketCall): Promise<void> {
      const { response, abort } = open(socketPath, call);
      onTestFinished(abort);
      (await response).on("error", () => undefined);
    },
    async cutOffCount(): Promise<number> {
      return Number(
        /^spillway_api_clients_cut_off_total\S+ (\d+)/m.exec(await metrics.expose())?.[1] ?? 0,
      );
    },
  };
}

test("the oldest unread answers give way, and a client that reads gets its own", async () => {
  const sidecar = await smallSidecar();
  for (let n = 1; n <= 12; n++) {
    await sidecar.addResult();
    await sidecar.askWithoutReading({ path: `/v1/items/t${n}` });
  }
  expect(await sidecar.cutOffCount()).toBe(7);
  const { text } = await socketCall(sidecar.socketPath, { path: "/v1/items/t1" });
  expect(JSON.parse(text)).toMatchObject({ state: "done" });
});

test("they give way sooner when the process has little memory to spare", async () => {
  const sidecar = await smallSidecar();
  const spare = vi.spyOn(processMemory, "spareBytes", "get").mockReturnValue(0);
  onTestFinished(() => spare.mockRestore());
  for (let n = 1; n <= 3; n++) {
    await sidecar.addResult();
    await sidecar.askWithoutReading({ path: `/v1/items/t${n}` });
  }
  expect(await sidecar.cutOffCount()).toBe(2);
});

test("a result that many clients wait for counts once", async () => {
  const sidecar = await smallSidecar();
  await sidecar.addResult();
  const call = { path: "/v1/items/t1", headers: { accept: "application/x-protobuf" } };
  for (let n = 0; n < 20; n++) await sidecar.askWithoutReading(call);
  expect(await sidecar.cutOffCount()).toBe(0);
});

test("a stream that falls behind with large results ends, and one that keeps up goes on", async () => {
  const sidecar = await smallSidecar();
  await sidecar.askWithoutReading({ path: outcomes });
  const { events } = await openStream(sidecar.socketPath, outcomes);
  for (let n = 1; n <= 12; n++) {
    await sidecar.addResult();
    await eventually(() => events.length === n);
  }
  expect(await sidecar.cutOffCount()).toBe(1);
});

test("the queue hears of each reader that waits for a result, and of its end", async () => {
  const sidecar = await smallSidecar();
  const changes: number[] = [];
  sidecar.node.countReader = (_item, change) => void changes.push(change);
  await sidecar.askWithoutReading({ path: outcomes });
  for (let n = 0; n < 12; n++) await sidecar.addResult();
  expect(await sidecar.cutOffCount()).toBe(1);
  expect(changes.length).toBeGreaterThan(10);
  expect(changes.reduce((sum, change) => sum + change)).toBe(0);
});

test("a client that continues gets all kept results, also more than may wait", async () => {
  const sidecar = await smallSidecar();
  for (let n = 0; n < 12; n++) await sidecar.addResult();
  const { events } = await openStream(sidecar.socketPath, outcomes, { "last-event-id": "0" });
  await eventually(() => events.length === 12);
});

test("the queue hears of kept results that wait for a client that continues", async () => {
  const sidecar = await smallSidecar();
  for (let n = 0; n < 12; n++) await sidecar.addResult();
  let waiting = 0;
  sidecar.node.countReader = (_item, change) => void (waiting += change);
  const headers = { "last-event-id": "0" };
  const { response, abort } = open(sidecar.socketPath, { path: outcomes, headers });
  (await response).on("error", () => undefined);
  expect(waiting).toBeGreaterThan(6);
  abort();
  await eventually(() => waiting === 0);
});
