/** Tests how a sidecar's HTTP listeners handle clients that only hold connections open. */
import { connect } from "node:net";
import { Client } from "undici";
import { expect, onTestFinished, test } from "vitest";
import { apiMetrics } from "../../../../../sidecar/http/metrics.ts";
import {
  closeServer,
  createServer,
  listenOn,
} from "../../../../../sidecar/http/server/http-server.ts";
import { apiLimits } from "../../../../../sidecar/http/limits.ts";
import { createMetrics, realTimers, silentLogger } from "../../../../../runtime/index.ts";
import { eventually } from "../../../../support/eventually.ts";
import { FakeTime } from "../../../../support/fake-time.ts";
import { IdleConnections } from "../../../../support/idle-connections.ts";

async function listening(timers = realTimers) {
  const metrics = createMetrics().register(apiMetrics);
  const components = { metrics, logger: silentLogger, timers };
  const app = createServer(components, { max: apiLimits.opsConnections });
  let asked = 0;
  let answers = 0;
  app.addHook("onSend", async () => void (answers += 1));
  app.get("/", async () => {
    asked += 1;
    return await Promise.resolve({});
  });
  onTestFinished(() => closeServer(app, realTimers, 0));
  const address = await listenOn(app, { host: "127.0.0.1", port: 0 });
  return { ...address, askedCount: () => asked, answerCount: () => answers };
}

test("idle connections neither block a probe nor evict a connection in use", async () => {
  const { host, port } = await listening();
  let dials = 0;
  const scraper = new Client(`http://${host}:${port}`).on("connect", () => (dials += 1));
  onTestFinished(() => scraper.destroy());
  const scrape = async () => {
    const { statusCode, body } = await scraper.request({ method: "GET", path: "/" });
    await body.dump();
    return statusCode;
  };
  expect(await scrape()).toBe(200);

  const crowd = await IdleConnections.open(port);

  expect((await fetch(`http://${host}:${port}/`)).status).toBe(200);
  expect(await scrape()).toBe(200);
  expect(dials).toBe(1);
  await eventually(() => crowd.openCount < apiLimits.opsConnections);
});

test("a client that pipelines thousands of requests is disconnected after at most 16", async () => {
  const { askedCount, host, port } = await listening();
  const socket = connect(port, host);
  socket.on("error", () => undefined).resume();
  socket.write("GET / HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n".repeat(5_000));
  await eventually(() => socket.closed);
  expect(askedCount()).toBeLessThanOrEqual(16);
});

test("a connection that closes in the middle of a body leaves no timer behind", async () => {
  const time = new FakeTime();
  const { host, port, answerCount } = await listening(time);
  const socket = connect(port, host).on("error", () => undefined);
  const headers = "host: a\r\ncontent-type: text/plain\r\ncontent-length: 9";
  socket.resume().end(`POST / HTTP/1.1\r\n${headers}\r\n\r\nx`);
  await eventually(() => socket.closed && answerCount() === 1);
  await eventually(() => time.timerCount === 0);
});
