/** Headers that a stranger sends to the control port. */
import { once } from "node:events";
import { connect } from "node:http2";
import { expect, onTestFinished, test, vi } from "vitest";
import { CertificateAuthority, ControlPlane } from "../../../operator/control/index.ts";
import {
  createMetrics,
  realClock,
  realTimers,
  realWallClock,
  silentLogger,
} from "../../../runtime/index.ts";
import { MemorySecret, FakeTokenReviews } from "../../unit/operator/control/control-rig.ts";

test("a huge timeout header causes no Node warning in the log", async () => {
  const wallClock = realWallClock;
  const ca = await CertificateAuthority.open(
    { secrets: new MemorySecret(), wallClock },
    { clusterId: "c1" },
  );
  const plane = await ControlPlane.start(
    {
      ca,
      reviews: new FakeTokenReviews(),
      clock: realClock,
      wallClock,
      timers: realTimers,
      log: silentLogger,
      metrics: createMetrics(),
      onSidecarChange: () => undefined,
      onBundleChange: () => undefined,
    },
    { listen: { host: "127.0.0.1", port: 0 } },
  );
  const warn = vi.spyOn(process, "emitWarning");
  const options = { ca: ca.bundlePem, servername: "control.spillway.dev" };
  const connection = connect(`https://127.0.0.1:${plane.port.toString()}`, options);
  onTestFinished(async () => {
    warn.mockRestore();
    connection.destroy();
    await plane.close();
  });
  const stream = connection.request({
    ":method": "POST",
    ":path": "/spillway.control.v1.ControlService/Attach",
    "content-type": "application/connect+proto",
    "connect-timeout-ms": "9999999999",
  });
  await once(stream.end(), "response");
  expect(warn).not.toHaveBeenCalled();
});
