/** A watch whose events come faster than they are handled. */
import { Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../../support/eventually.ts";
import { FakeApiServer } from "../../../support/fake-api-server.ts";
import { runtimeRig, widget, widgets, widgetsPath } from "../runtime-rig.ts";

test.each(["end", "reset", "abort"] as const)(
  "a busy watch yields to the event loop until its %s",
  async (how) => {
    const server = await FakeApiServer.start();
    const client = runtimeRig().client(server);
    onTestFinished(async () => {
      await client.close();
      await server.stop();
    });
    const request = new AbortController();
    let count = 0;
    let countAtTurn: number | undefined;
    const onEvent = (): void => {
      const endMs = performance.now() + 2;
      while (performance.now() < endMs);
      count += 1;
      setImmediate(() => {
        countAtTurn ??= count;
        if (how === "abort") request.abort();
        else server.endWatches(how);
      });
    };
    const query = { resourceVersion: "1", initialEvents: false, timeoutSeconds: 300 };
    const watched = client.watch(widgets, query, { signal: request.signal, onEvent });
    await eventually(() => server.watchCount === 1);
    for (let at = 0; at < 100; at++) server.put(widgetsPath, widget(`w${at}`));
    await watched.catch(() => undefined);
    expect(countAtTurn).toBeLessThan(20);
    if (how === "end") expect(count).toBe(100);
  },
);

test("a slow watch handler causes backpressure, so events do not pile up in memory", async () => {
  const server = await FakeApiServer.start();
  const client = runtimeRig().client(server);
  onTestFinished(async () => {
    await client.close();
    await server.stop();
  });
  const read = vi.spyOn(Socket.prototype, "unshift");
  onTestFinished(() => read.mockRestore());
  const all = 3_000;
  const slow = 200;
  let count = 0;
  let mostBytes = 0;
  const onEvent = (): void => {
    count += 1;
    const endMs = performance.now() + (count <= slow ? 11 : 0);
    while (performance.now() < endMs);
    // What undici has read and not parsed yet, it gives back to its socket.
    for (const [bytes] of read.mock.calls) mostBytes = Math.max(mostBytes, bytes.length);
    read.mockClear();
  };
  const query = { resourceVersion: "1", initialEvents: false, timeoutSeconds: 300 };
  const watched = client.watch(widgets, query, { signal: new AbortController().signal, onEvent });
  await eventually(() => server.watchCount === 1);
  for (let at = 0; at < all; at++) server.put(widgetsPath, widget(`w${at}`.padEnd(4_000, "x")));
  server.endWatches("end");
  await watched;
  expect(count).toBe(all);
  expect(mostBytes).toBeLessThan(2 ** 20);
});
