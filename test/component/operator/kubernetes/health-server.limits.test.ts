import { connect } from "node:net";
import { request } from "undici";
import { expect, onTestFinished, test, vi } from "vitest";
import { HealthServer } from "../../../../operator/kubernetes/index.ts";
import { eventually } from "../../../support/eventually.ts";
import { IdleConnections } from "../../../support/idle-connections.ts";

test("idle connections do not block the kubelet's probes", async () => {
  const health = new HealthServer({ host: "127.0.0.1", port: 0, metrics: [] });
  const port = await health.listen();
  onTestFinished(() => health.close());
  const crowd = await IdleConnections.open(port);
  expect((await fetch(`http://127.0.0.1:${port}/healthz`)).status).toBe(200);
  expect(crowd.openCount).toBeLessThan(crowd.size);
});

test("a client that pipelines metrics requests causes one collection and is disconnected", async () => {
  const expose = vi.fn(() => Promise.resolve("spillway_up 1"));
  const metrics = [{ contentType: "text/plain", expose }];
  const health = new HealthServer({ host: "127.0.0.1", port: 0, metrics });
  const port = await health.listen();
  onTestFinished(() => health.close());
  const socket = connect(port, "127.0.0.1");
  socket.on("error", () => undefined).resume();
  socket.write("GET /metrics HTTP/1.1\r\nhost: localhost\r\n\r\n".repeat(1_000));
  await eventually(() => socket.closed);
  expect((await fetch(`http://127.0.0.1:${port}/healthz`)).status).toBe(200);
  expect(expose).toHaveBeenCalledOnce();
});

test.each([
  [{ host: "rebound.example:17078" }, 403],
  [{ origin: "https://page.example" }, 403],
  [{ host: "localhost:17078" }, 200],
  [{ host: "[::1]:17078" }, 200],
])("web pages cannot read the metrics through a forwarded port: %j", async (headers, status) => {
  const health = new HealthServer({ host: "127.0.0.1", port: 0, metrics: [] });
  const port = await health.listen();
  onTestFinished(() => health.close());
  const { statusCode, body } = await request(`http://127.0.0.1:${port}/metrics`, { headers });
  await body.dump();
  expect(statusCode).toBe(status);
});
