import { once } from "node:events";
import { type AddressInfo, connect as connectTcp } from "node:net";
import { setImmediate as turnOver } from "node:timers/promises";
import { connect as connectTls, createServer, type TLSSocket } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { guardListener } from "../../../runtime/listener/index.ts";
import { selfSignedLeaf } from "../../support/certificates.ts";

test.each([true, false])(
  "a malformed TLS record closes its connection (public: %s)",
  async (isPublic) => {
    const { privateKeyPem: key, certificatePem: cert } = await selfSignedLeaf("a");
    const server = createServer({ key, cert });
    const connections = guardListener(server, { max: 1, isPublic });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => {
      connections.destroyAll();
      server.close();
    });
    const socket = connectTcp((server.address() as AddressInfo).port, "127.0.0.1");
    connectTls({ socket, rejectUnauthorized: false }).on("error", () => undefined);
    const [accepted] = (await once(server, "secureConnection")) as [TLSSocket];

    socket.write("this is not a TLS record");
    await once(accepted, "error");
    await turnOver();
    expect(accepted.destroyed).toBe(true);
  },
);
