/** Tests how a sidecar starts without a configuration, receives one, and stores it. */
import { readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { Applied, RefusalCode } from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import { ControlledPod, echoConfig } from "./controlled-pod.ts";
import { eventually } from "../../support/eventually.ts";
import { FakeOperator, type FakeOperatorOptions, notLeader } from "./fake-operator.ts";
import { reservePort } from "../../support/ports.ts";
import { controlResource } from "../../unit/sidecar/control/control-resource.ts";

const both = { demand: true, capability: true };

async function startOperator(options?: FakeOperatorOptions): Promise<FakeOperator> {
  const operator = await FakeOperator.start(options);
  onTestFinished(() => operator.stop());
  return operator;
}

/** A pod that is configured and works. */
async function configured(operator: FakeOperator): Promise<ControlledPod> {
  operator.setConfig("pod-a", echoConfig(both));
  const pod = new ControlledPod("pod-a", operator);
  await pod.start();
  await pod.sidecar.ready();
  await works(pod);
  return pod;
}

async function works(pod: ControlledPod): Promise<void> {
  const id = await pod.add(21);
  await pod.work();
  await expect(pod.result(id)).resolves.toMatchObject({ size: 42 });
}

describe("a sidecar configured by an operator", () => {
  it("returns NOT_CONFIGURED until it is configured, then processes and reports jobs", async () => {
    const operator = await startOperator();
    const pod = new ControlledPod("pod-a", operator);
    await pod.start();
    const early = await pod.call({ path: "/v1/demands" });
    expect([early.status, early.headers["retry-after"]]).toEqual([503, "1"]);
    expect(JSON.parse(early.text)).toMatchObject({ code: "NOT_CONFIGURED" });
    await eventually(() => operator.stream("pod-a"), { what: "the stream" });
    operator.setConfig("pod-a", echoConfig(both));
    await pod.sidecar.ready();
    expect(pod.sidecar.addresses.peer?.port).toBeGreaterThan(0);
    await works(pod);
    const stream = await eventually(() => operator.stream("pod-a"));
    await eventually(() => stream.report?.demands[0]?.counts?.done === 1, { what: "a report" });
    expect(stream.report?.demands[0]?.resource).toMatchObject({ uid: "demand-uid" });
    expect(stream.report?.peerAddress).toMatchObject({ addresses: ["127.0.0.1"] });
  });

  it("completes its startup after 5 s if no configuration arrives", async () => {
    const operator = await startOperator();
    const pod = new ControlledPod("pod-a", operator);
    const beganMs = performance.now();
    await pod.start();
    expect(pod.sidecar.addresses.admin).toBeUndefined();
    await pod.sidecar.ready();
    expect(performance.now() - beganMs).toBeGreaterThan(4_900);
    expect(pod.sidecar.addresses.admin?.port).toBeGreaterThan(0);
    expect((await pod.call({ path: "/v1/demands" })).status).toBe(503);
  });

  it("acknowledges each resource, refuses an invalid one and keeps its previous version", async () => {
    const operator = await startOperator();
    const pod = await configured(operator);
    operator.setConfig("pod-a", echoConfig({ ...both, maxProviders: 5_000 }, 2));
    const stream = await eventually(() => operator.stream("pod-a"));
    const acknowledged = await eventually(() => {
      const last = stream.all("acknowledgement").at(-1);
      return last?.resources.some(({ resource }) => resource?.generation === 2n) && last;
    });
    const applied = new Map(acknowledged.resources.map((each) => [each.resource?.uid, each]));
    expect(applied.get("demand-uid")?.applied).toBe(Applied.REFUSED);
    expect(applied.get("demand-uid")?.message).toMatch(/maxProviders.*5000/);
    expect(applied.get("capability-uid")?.applied).toBe(Applied.ACTIVE);
    await works(pod);
  });

  it("refuses a Capability that delivers jobs to its ops port", async () => {
    const operator = await startOperator();
    const { resources: [{ descriptorSet } = expect.fail("none")] = [], ...others } =
      echoConfig(both);
    const port = await reservePort();
    const spec = { deliver: { port, path: "/v1/drain" } };
    const evil = controlResource({ kind: "Capability", uid: "evil", descriptorSet, spec });
    operator.setConfig("pod-a", { ...others, resources: [evil] });
    await new ControlledPod("pod-a", operator).start({ ops: { host: "127.0.0.1", port } });
    const refused = await eventually(
      () => operator.stream("pod-a")?.all("acknowledgement")[0]?.resources[0],
    );
    expect(refused.applied).toBe(Applied.REFUSED);
    expect(refused.message).toContain(String(port));
  });

  it("serves queues but refuses tiers, with a reason, if shared memory is unavailable", async () => {
    const operator = await startOperator();
    const tier = controlResource({ name: "web", uid: "tier-uid", kind: "SessionTier" });
    const { resources, ...others } = echoConfig(both);
    operator.setConfig("pod-a", { ...others, resources: [...(resources ?? []), tier] });
    const pod = new ControlledPod("pod-a", operator);
    // As where a program that runs as root was first in a volume with the sticky bit.
    await pod.start({ shmFolder: join(pod.folder, "token", "memory") });
    await pod.sidecar.ready();
    await works(pod);
    const stream = await eventually(() => operator.stream("pod-a"));
    const [acknowledged] = stream.all("acknowledgement");
    const refused = acknowledged?.resources.find(({ resource }) => resource?.uid === "tier-uid");
    expect(refused).toMatchObject({ applied: Applied.REFUSED });
    expect(refused?.message).toContain("no shared memory");
  });

  it("follows NOT_LEADER to the leader", async () => {
    const leader = await startOperator();
    const follower = await startOperator({ ca: leader.ca });
    follower.refusal = notLeader(leader.address);
    leader.setConfig("pod-a", echoConfig(both));
    const pod = new ControlledPod("pod-a", follower);
    await pod.start();
    await pod.sidecar.ready();
    await works(pod);
    expect(leader.stream("pod-a")).toBeDefined();
  });

  it("sends a fresh token before the token of its stream expires", async () => {
    const operator = await startOperator({ tokenExpiresInMs: 1_000 });
    const pod = await configured(operator);
    pod.writeToken(2);
    const stream = await eventually(() => operator.stream("pod-a"));
    expect(stream.token).toBe("test/pod-a/1");
    const shown = () => stream.all("authenticate").map(({ token }) => token);
    await eventually(() => shown().length > 0, { what: "a fresh token" });
    expect(shown()).toEqual(["test/pod-a/2"]);
    // Nobody could review it: the stream goes on, and the same token is shown again after 5 s.
    const { REVIEW_UNAVAILABLE: code } = RefusalCode;
    stream.send({ case: "refusal", value: { code, message: "The API server is away." } });
    await eventually(() => shown().length > 1, { what: "the token again" });
    expect(shown()).toEqual(["test/pod-a/2", "test/pod-a/2"]);
    expect(operator.stream("pod-a")).toBe(stream);
  });
});

describe("a sidecar that restarts while the operator is down", () => {
  it("runs from its cached state, which other users cannot read", async () => {
    const operator = await startOperator();
    const pod = await configured(operator);
    const folder = join(pod.stateFolder, "control");
    const files = (): string[] => readdirSync(folder).toSorted();
    const descriptors: unknown = expect.stringMatching(/^descriptors-[0-9a-f]{64}$/);
    await eventually(() => expect(files()).toEqual(["configuration", descriptors, "identity"]));
    expect(statSync(folder).mode & 0o777).toBe(0o700);
    for (const file of files()) expect(statSync(join(folder, file)).mode & 0o777).toBe(0o600);
    await pod.stop();
    await operator.stop();
    await pod.start();
    await pod.sidecar.ready();
    // Only the operator can name a primary, and the sidecar does not fall back to an own queue.
    const { demands } = JSON.parse((await pod.call({ path: "/v1/demands" })).text);
    expect(demands).toMatchObject([{ name: "echo", replication: { role: "forwarder" } }]);
  });

  it("is configured again if its cached state is corrupt", async () => {
    const operator = await startOperator();
    const pod = await configured(operator);
    await pod.stop();
    for (const file of ["configuration", "identity"]) {
      writeFileSync(join(pod.stateFolder, "control", file), "damaged");
    }
    await pod.start();
    await pod.sidecar.ready();
    await works(pod);
    expect(operator.issued).toBe(2);
  });

  it("resumes with the operator from its cached configuration and certificate", async () => {
    const operator = await startOperator({ port: await reservePort() });
    const pod = await configured(operator);
    const { port, ca } = operator;
    await operator.stop();
    await works(pod);
    const again = await startOperator({ port, ca });
    const stream = await eventually(() => again.stream("pod-a"));
    const [hello] = await eventually(() => stream.all("hello"));
    expect(hello?.configVersion?.number).toBeGreaterThan(0n);
    expect(hello?.descriptorSets).toHaveLength(1);
    await eventually(() => stream.all("acknowledgement").length === 1);
    await works(pod);
    expect(again.issued).toBe(0);
  });
});
