import { once } from "node:events";
import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { apiFixture } from "../../api-fixture.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const add =
  "POST /v1/demands/pictures/jobs HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n" +
  "content-length: 2\r\n\r\n{}";

test("adds that arrive together on several connections reach the queue in one tick", async () => {
  const socketPath = `${temporaryFolder()}/app.sock`;
  const { server, node } = await apiFixture();
  await server.listen(socketPath);
  const sockets = Array.from({ length: 8 }, () => connect(socketPath));
  onTestFinished(() => sockets.forEach((socket) => socket.destroy()));
  const addOnAll = () => {
    for (const socket of sockets) socket.write(add);
    return Promise.all(sockets.map((socket) => once(socket, "data")));
  };
  // After this the server has accepted every connection.
  await addOnAll();

  let tick = 0;
  const ticks: number[] = [];
  const addNow = node.work.add.bind(node.work);
  node.work.add = (...args) => {
    ticks.push(tick);
    process.nextTick(() => (tick += 1));
    return addNow(...args);
  };
  await addOnAll();
  expect(ticks).toEqual(sockets.map(() => 0));
});
