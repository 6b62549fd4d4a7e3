/** A replicated queue under `spillway up`, whose sidecars get a tenth of a core each. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Capability, Demand } from "../../../clients/typescript/index.ts";
import { limitCpu } from "../../support/cpu-limit.ts";
import { eventually } from "../../support/eventually.ts";
import { capabilityManifest, demandManifest, type Json } from "../../support/manifests.ts";
import { sidecarHost } from "../../support/sdk-host.ts";
import { isRoot, skipUnless } from "../../support/skip-unless.ts";
import { socketCall } from "../../support/socket-client.ts";
import { prepareUp } from "../../integration/up/up-folder.ts";
import { UpProcess } from "../../support/up-process.ts";
import { top } from "../../tidy/tree.ts";

const pods = ["web-0", "web-1", "worker-0"];

async function startQueue() {
  const inJson = (manifest: Json) => {
    manifest.metadata.name = "mails";
    manifest.spec.contract = { json: "mails" };
  };
  const app = (name: string) => ({ name, labels: { app: name }, command: ["sleep", "900"] });
  const folders = prepareUp({
    demand: demandManifest(inJson),
    capability: capabilityManifest((it) => {
      inJson(it);
      it.spec.concurrency = 64;
    }),
    apps: [{ ...app("web"), replicas: 2 }, app("worker")],
  });
  const sidecar = [process.execPath, join(top, "dist/sidecar/main.js")];
  const up = new UpProcess({ ...folders, sidecar });
  await up.ready();
  const socketOf = (pod: string) => up.program(pod).sidecar.socketPath;
  const atPod = <T extends Pick<Demand, "close">>(pod: string, make: () => T): T => {
    const made = sidecarHost(socketOf(pod)).run(make);
    onTestFinished(() => made.close({ graceMs: 0 }));
    return made;
  };
  const replication = async (): Promise<Json> => {
    const { text } = await socketCall(socketOf("web-0"), { path: "/v1/demands/mails" });
    return JSON.parse(text).replication;
  };
  const producer = expect.stringMatching(/^web/);
  const settled = { isRedundant: true, primary: producer, backup: producer };
  await eventually(async () => expect(await replication()).toMatchObject(settled));
  return { pids: pods.map((pod) => up.sidecarPidOf(pod)), atPod, replication };
}

skipUnless(isRoot(), "it needs root for cgroups")("at a tenth of a core", () => {
  test("a burst of 1,500 adds in flight causes no failover, and each job runs once", {
    timeout: 300_000,
  }, async () => {
    const { pids, atPod, replication } = await startQueue();
    const ran: number[] = [];
    atPod("worker-0", () => new Capability("mails", ([n = 0]: number[]) => void ran.push(n)));
    const demands = pods.slice(0, 2).map((pod) => atPod(pod, () => new Demand("mails")));
    let added = 0;
    const addUntil = (goal: number, inFlight: number) =>
      Promise.all(
        Array.from({ length: inFlight }, async (_, at) => {
          while (added < goal) await demands[at % 2]?.add([added++, "x".repeat(400)]);
        }),
      );
    await addUntil(3_000, 32);
    const { term } = await replication();
    {
      using _limit = limitCpu(pids, 100);
      await addUntil(18_000, 1_500);
    }
    await eventually(() => ran.length >= added);
    expect([new Set(ran).size, ran.length]).toEqual([added, added]);
    expect(await replication()).toMatchObject({ term, isRedundant: true });
  });
});
