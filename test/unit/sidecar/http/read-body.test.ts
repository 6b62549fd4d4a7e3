/** Bodies that programs send, over a real socket. */
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { ByteBudget } from "../../../../runtime/byte-budget.ts";
import { apiLimits } from "../../../../sidecar/http/limits.ts";
import { apiFixture } from "../../../support/api-fixture.ts";
import { eventually } from "../../../support/eventually.ts";
import { FakeTime } from "../../../support/fake-time.ts";
import { socketCall } from "../../../support/socket-client.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const mebibyte = 1024 * 1024;
const path = "/v1/demands/pictures/items";
const jobOf = (sizeBytes: number) => JSON.stringify({ url: "x".repeat(sizeBytes) });

/** A sidecar with a budget of 1 MiB, whose time stands still. */
async function sidecar() {
  const [time, budget] = [new FakeTime(), new ByteBudget(mebibyte)];
  const { server, node } = await apiFixture({ timers: time, budget });
  const socketPath = `${temporaryFolder()}/app.sock`;
  await server.listen(socketPath);
  const add = (body: string | Uint8Array, more = {}) => {
    const headers = { "content-type": "application/json", ...more };
    return socketCall(socketPath, { method: "POST", path, headers, body });
  };
  /** Sends a body without `Content-Length`, all but its end. */
  const begin = (body: string) => {
    const socket = connect(socketPath).on("error", () => undefined);
    onTestFinished(() => void socket.destroy());
    const headers = "host: x\r\nconnection: close\r\ncontent-type: application/json";
    socket.write(`POST ${path} HTTP/1.1\r\n${headers}\r\ntransfer-encoding: chunked\r\n\r\n`);
    socket.write(`${body.length.toString(16)}\r\n${body}\r\n`);
    const response = text(socket).catch(() => "");
    return { socket, response, finish: () => void socket.write("0\r\n\r\n") };
  };
  return { time, budget, node, socketPath, add, begin };
}

test("many small bodies without a length are all accepted at once", async () => {
  const { begin, add } = await sidecar();
  const uploads = Array.from({ length: 50 }, () => begin(jobOf(3)));
  await add(jobOf(1));
  for (const { finish } of uploads) finish();
  for (const { response } of uploads) expect(await response).toMatch(/^HTTP\/1.1 202/);
});

test("a burst of uploads that are each larger than the budget is accepted", async () => {
  const { add, budget } = await sidecar();
  const all = await Promise.all(Array.from({ length: 12 }, () => add(jobOf(2 * mebibyte))));
  expect(all.map(({ status }) => status)).toEqual(Array(12).fill(202));
  expect(budget.usedBytes).toBe(0);
});

test("behind a stuck upload large ones wait until its timeout, and small ones pass", async () => {
  const { add, begin, budget, time, node } = await sidecar();
  const stuck = begin(jobOf(2 * mebibyte));
  await eventually(() => budget.usedBytes > 1.9 * mebibyte);
  const waiting = add(jobOf(mebibyte));
  for (let n = 0; n < 10; n++) expect((await add(jobOf(1))).status).toBe(202);
  expect(node.demands()[0]?.counts.ready).toBe(10);
  await time.elapse(apiLimits.requestTimeoutMs);
  expect(await stuck.response).toMatch(/^HTTP\/1.1 408 .*REQUEST_TIMEOUT/s);
  expect((await waiting).status).toBe(202);
});

test("a client that goes away in the middle of its body frees the budget", async () => {
  const { begin, budget } = await sidecar();
  const { socket } = begin(jobOf(mebibyte));
  await eventually(() => budget.usedBytes > 0);
  socket.destroy();
  await eventually(() => budget.usedBytes === 0);
});
