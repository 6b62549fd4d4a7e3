/**
 * Pods can still be created while other clients attack the webhook's port. The attackers have the
 * API server's own address, which is the harder case.
 */
import { afterEach, beforeEach, expect, test } from "vitest";
import { webhookLimits } from "../../../../../operator/injection/webhook/webhook-limits.ts";
import { eventually } from "../../../../support/eventually.ts";
import { IdleConnections } from "../../../../support/idle-connections.ts";
import { podReview, webhookRig } from "./webhook-rig.ts";

let rig: Awaited<ReturnType<typeof webhookRig>>;

beforeEach(async () => {
  rig = await webhookRig();
});

afterEach(async () => {
  await rig.end();
});

/** Several at a time, as a handshake costs both ends. */
async function dialAll(count: number): Promise<void> {
  for (let left = count; left > 0; left -= 20) {
    const wave = Array.from({ length: Math.min(left, 20) }, () => rig.dial());
    await Promise.all(wave);
  }
}

/** Reviews over connections of their own, one after the other. @returns their statuses. */
async function freshReviews(count: number): Promise<number[]> {
  const statuses: number[] = [];
  for (let round = 0; round < count; round++) {
    const { status } = await rig.send(JSON.stringify(podReview()), { over: rig.freshAgent() });
    statuses.push(status);
  }
  return statuses;
}

async function rejected(reason: string): Promise<number> {
  const line = new RegExp(`webhook_rejected_total\\{reason="${reason}"\\} ([0-9]+)`);
  return Number(line.exec(await rig.metrics.expose())?.[1] ?? 0);
}

const slowRequest = "POST /inject HTTP/1.1\r\nhost: webhook\r\ncontent-length: 1000\r\n\r\n{";

test("140 clients that send one byte of a body block no review, and are disconnected", async () => {
  await dialAll(140);
  for (const socket of rig.dialled) socket.write(slowRequest);
  expect(await freshReviews(52)).toEqual(Array(52).fill(200));
  for (const socket of rig.dialled) socket.resume();
  // On a busy machine, the timeout for headers ends the first ones while the last still connect.
  await eventually(() => rig.dialled.size === 0, { what: "the end of the slow ones" });
});

test("a client whose body does not come is disconnected, and counted as late", async () => {
  (await rig.dial()).resume().write(slowRequest);
  await eventually(() => rig.dialled.size === 0, { what: "the end of the connection" });
  expect(await rejected("late")).toBe(1);
});

test("a client that pipelines reviews is disconnected after the first", async () => {
  let judged = 0;
  rig.decision.of = () => {
    judged += 1;
    return { type: "allowed", patch: [] };
  };
  const body = JSON.stringify(podReview());
  const head = `POST /inject HTTP/1.1\r\nhost: webhook\r\ncontent-length: ${body.length}\r\n\r\n`;
  const socket = await rig.dial();
  socket.on("error", () => undefined).resume();
  socket.write(`${head}${body}`.repeat(1_000));
  await eventually(() => rig.dialled.size === 0, { what: "the end of the connection" });
  expect(await freshReviews(1)).toEqual([200]);
  expect(judged).toBeLessThanOrEqual(2);
});

test("silent connections block no review, and evict no keep-alive connection", async () => {
  const { serial } = await rig.review();
  rig.server.updateCertificate(await rig.certificate());
  // Without the handshake, which a busy machine would spread over more time than they are given.
  const { size } = await IdleConnections.open(rig.port);
  const places = webhookLimits.maxConnections;
  await eventually(async () => (await rejected("connections")) >= size - places);
  expect(await freshReviews(11)).toEqual(Array(11).fill(200));
  // The connection of before was never ended: it shows the certificate of before.
  expect(await rig.review()).toMatchObject({ status: 200, serial });
});

test("reviews that arrive together are processed in separate ticks of the event loop", async () => {
  const startedMs: number[] = [];
  rig.decision.of = () => {
    startedMs.push(performance.now());
    while (performance.now() - (startedMs.at(-1) ?? 0) < 20);
    return { type: "allowed", patch: [] };
  };
  await dialAll(20);
  let turns = 0;
  const body = JSON.stringify(podReview());
  const head = `POST /inject HTTP/1.1\r\nhost: webhook\r\ncontent-length: ${body.length}\r\n\r\n`;
  for (const socket of rig.dialled) socket.write(head + body);
  const counting = setInterval(() => (turns += 1), 1);
  await eventually(() => startedMs.length === 20);
  clearInterval(counting);
  expect(turns).toBeGreaterThanOrEqual(19);
});
