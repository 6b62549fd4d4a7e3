import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { setImmediate as turnOver } from "node:timers/promises";
import { connect, TLSSocket } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { DialTurns } from "../../../runtime/dial-turns.ts";
import { createTestCluster } from "../../support/certificates.ts";
import { eventually } from "../../support/eventually.ts";

test("of those who answer at once, two are checked in a turn; silent ones stop nobody", async () => {
  const { privateKeyPem: key, certificatePem: cert } = await (await createTestCluster()).leaf("a");
  const accepted: Socket[] = [];
  const server = createServer({ pauseOnConnect: true }, (socket) => accepted.push(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const turns = new DialTurns();
  let refused = 0;
  const dialled = Array.from({ length: 16 }, () => connect({ host: "127.0.0.1", port }));
  onTestFinished(() => {
    for (const socket of [...dialled, ...accepted]) socket.destroy();
    server.close();
  });
  for (const socket of dialled) turns.add(socket.once("error", () => (refused += 1)));
  await eventually(() => accepted.length === dialled.length);
  const answering = accepted.slice(4);
  for (const socket of answering) {
    new TLSSocket(socket, { isServer: true, key, cert }).on("error", () => undefined);
  }
  while (refused < answering.length) {
    const before = refused;
    await turnOver();
    expect(refused - before).toBeLessThanOrEqual(2);
  }
});
