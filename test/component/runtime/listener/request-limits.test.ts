import { once } from "node:events";
import { connect, constants, createSecureServer, createServer } from "node:http2";
import type { AddressInfo, Server } from "node:net";
import { connect as connectTls } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { ReadScheduler } from "../../../../runtime/listener/read-scheduler.ts";
import { limitHttp2Requests } from "../../../../runtime/listener/request-limits.ts";
import { countResponses } from "../../../support/count-responses.ts";
import { createTestCluster } from "../../../support/certificates.ts";
import { eventually } from "../../../support/eventually.ts";

test("an HTTP/2 connection over its request limit is closed, even if all requests are cancelled", async () => {
  const server = createServer();
  let requests = 0;
  server.on("stream", () => {
    requests += 1;
  });
  limitHttp2Requests(server);
  const client = connect(`http://127.0.0.1:${await portOf(server)}`);
  client.on("error", () => undefined);
  await once(client, "remoteSettings");
  const closed = once(client, "close");
  for (let asked = 0; asked < 500; asked += 1) {
    client
      .request()
      .on("error", () => undefined)
      .close(constants.NGHTTP2_CANCEL);
  }
  await closed;
  expect(requests).toBe(4);
});

test("a request that expects 100-continue and is reset at once does not crash the process", async () => {
  const { certificatePem: cert, privateKeyPem: key } = await (await createTestCluster()).leaf("a");
  const server = createSecureServer({ cert, key }, (_request, response) => response.end());
  limitHttp2Requests(server);
  // Like the control port: all frames of one read are parsed before a request is handled.
  new ReadScheduler(server);
  const options = { ALPNProtocols: ["h2"], rejectUnauthorized: false };
  const socket = connectTls(await portOf(server), "127.0.0.1", options).resume();
  onTestFinished(() => {
    socket.destroy();
  });
  const frame = (type: number, flags: number, id: number, body: readonly number[]) =>
    Buffer.from([0, 0, body.length, type, flags, 0, 0, 0, id, ...body]);
  // Source: RFC 7541, appendix A. POST http://a/, and the header `expect`.
  const post = [0x83, 0x86, 0x84, 1, 1, 0x61];
  const expects = [15, 20, 12, ...Buffer.from("100-continue")];
  await once(socket, "data");
  const handled = once(server, "request");
  socket.write(
    Buffer.concat([
      Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
      frame(4, 0, 0, []),
      frame(1, 4, 1, [...post, ...expects]),
      frame(3, 0, 1, [0, 0, 0, constants.NGHTTP2_INTERNAL_ERROR]),
      frame(1, 4, 3, post),
    ]),
  );
  expect((await handled)[0].headers.expect).toBeUndefined();
});

test("requests that Node responds to by itself count toward the request limit", async () => {
  const server = createServer((_request, response) => response.end());
  limitHttp2Requests(server);
  const client = connect(`http://127.0.0.1:${await portOf(server)}`);
  expect(await countResponses(client, { expect: "nonsense" })).toBe(4);
});

test("a header that is repeated past the size limit closes the connection", async () => {
  const server = createServer((_request, response) => response.end());
  limitHttp2Requests(server);
  const client = connect(`http://127.0.0.1:${await portOf(server)}`);
  expect(await countResponses(client, { cookie: Array(20).fill("a".repeat(2_000)) })).toBe(0);
});

test("trailers close the connection, because they could bypass the header size limit", async () => {
  const server = createServer((request) => request.resume());
  limitHttp2Requests(server);
  const client = connect(`http://127.0.0.1:${await portOf(server)}`).on("error", () => undefined);
  const stream = client.request({ ":method": "POST" }, { waitForTrailers: true });
  stream.on("error", () => undefined).on("wantTrailers", () => stream.sendTrailers({ a: "b" }));
  stream.resume().end();
  await eventually(() => client.destroyed);
});

async function portOf(server: Server): Promise<number> {
  onTestFinished(() => {
    server.close();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}
