import { create } from "@bufbuild/protobuf";
import { describe, expect, it } from "vitest";
import {
  Applied,
  ConfigDeltaSchema,
  RefusalCode,
} from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { ControlEngineRig, version } from "../control-engine-rig.ts";
import { capabilityStatus, nodeStatus, tierState } from "../node-status.ts";
import { controlResource } from "../control-resource.ts";

const work = {
  resources: [
    controlResource({
      kind: "Capability",
      uid: "uid-work",
      name: "work",
      generation: 2,
      descriptorSet: "set",
    }),
  ],
};
const identity = { clusterId: "test", namespace: "shop", nodeId: "uid-1" };

/** What an earlier start kept. */
function kept(renewInMs = 60_000) {
  const config = create(ConfigDeltaSchema, {
    version: version(4),
    trustBundle: { pem: "CA" },
    ...work,
  });
  return { stored: { config }, storedIdentity: { ...identity, renewInMs } };
}

describe("a sidecar's first start", () => {
  it("sends Hello, requests a certificate, and configures the node once it has one", () => {
    const rig = new ControlEngineRig();
    rig.handle({ type: "start" });
    const { hello } = rig.last("connect");
    expect(hello.kind).toMatchObject({ case: "hello", value: { incarnation: 3n } });
    rig.welcome();
    expect(rig.all("createRequest")).toHaveLength(1);
    rig.handle({ type: "requestCreated", request: new Uint8Array([1]) });
    expect(rig.sent("certificateRequest")).toHaveLength(1);
    rig.config(1, work);
    expect(rig.all("configure")).toEqual([]);
    rig.issueCertificate();
    expect(rig.last("useCertificate")).toMatchObject({ identity, trustBundlePem: "CA" });
    expect(rig.last("configure").config).toMatchObject({ version: version(1), identity });
    rig.configured();
    expect(rig.sent("acknowledgement")).toMatchObject([{ configVersion: version(1) }]);
    expect(rig.last("store").what).toBe("config");
  });

  it("holds an early certificate until the trust bundle arrives", () => {
    const rig = new ControlEngineRig();
    rig.handle({ type: "start" });
    rig.welcome();
    rig.receive({ case: "certificate", value: { certificatePem: "LEAF", renewAfter: {} } });
    expect(rig.all("useCertificate")).toEqual([]);
    rig.config(1);
    expect(rig.last("useCertificate")).toMatchObject({
      certificatePem: "LEAF",
      trustBundlePem: "CA",
    });
  });

  it("requests another certificate if one is unusable, and configures nothing", () => {
    const rig = new ControlEngineRig();
    rig.handle({ type: "start" });
    rig.welcome();
    rig.config(1, work);
    rig.receive({ case: "certificate", value: { certificatePem: "LEAF", renewAfter: {} } });
    rig.certificateUsed("its key is another");
    expect(rig.all("configure")).toEqual([]);
    rig.elapse(5_000);
    expect(rig.all("createRequest")).toHaveLength(2);
  });

  it("passes on the Kubernetes node name from the operator's Welcome", () => {
    const rig = new ControlEngineRig();
    rig.handle({ type: "start" });
    rig.welcome({ kubeNode: "machine-1" });
    expect(rig.last("kubeNode").kubeNode).toBe("machine-1");
  });

  it("abandons a connection attempt that gets no response in 10 s", () => {
    const rig = new ControlEngineRig();
    rig.handle({ type: "start" });
    rig.elapse(9_999);
    expect(rig.all("disconnect")).toEqual([]);
    rig.elapse(1);
    expect(rig.all("disconnect")).toHaveLength(1);
    rig.elapse(30_000);
    expect(rig.all("connect").length).toBeGreaterThan(1);
  });
});

describe("a sidecar's restart with stored state", () => {
  it("configures the node before the operator responds, and sends its stored version", () => {
    const rig = new ControlEngineRig(kept());
    rig.handle({ type: "start" });
    expect(rig.last("useCertificate")).toMatchObject({ certificatePem: undefined, identity });
    rig.certificateUsed();
    expect(rig.last("configure").config.resources).toHaveLength(1);
    rig.configured();
    const { hello } = rig.last("connect");
    expect(hello.kind).toMatchObject({ value: { configVersion: version(4) } });
    rig.welcome();
    expect(rig.sent("acknowledgement")).toMatchObject([{ configVersion: version(4) }]);
    expect(rig.all("createRequest")).toEqual([]);
    rig.elapse(60_000);
    expect(rig.all("createRequest")).toHaveLength(1);
  });

  it("requests a certificate at once if the stored one is due for renewal", () => {
    const rig = new ControlEngineRig(kept(-1));
    rig.handle({ type: "start" });
    rig.certificateUsed();
    rig.welcome();
    expect(rig.all("createRequest")).toHaveLength(1);
    expect(rig.all("configure")).toHaveLength(1);
  });

  it("disconnects if the operator identifies it as another node", () => {
    const rig = new ControlEngineRig(kept());
    rig.handle({ type: "start" });
    rig.welcome({ nodeId: "uid-2" });
    expect(rig.engine.attached).toBe(false);
    expect(rig.all("disconnect")).toHaveLength(1);
    rig.config(9);
    expect(rig.engine.cache.configVersion).toEqual(version(4));
  });
});

describe("a running control stream", () => {
  it("applies each change as a full configuration, and peers only after the first one", () => {
    const rig = new ControlEngineRig();
    rig.handle({ type: "start" });
    rig.welcome();
    rig.receive({ case: "peersDelta", value: { version: version(1), peers: [{ nodeId: "n" }] } });
    expect(rig.all("peers")).toEqual([]);
    rig.config(1, work);
    rig.issueCertificate();
    rig.configured();
    expect(rig.last("peers").peers).toMatchObject([{ nodeId: "n" }]);
    rig.config(2, { base: version(1), removed: ["uid-work"] });
    expect(rig.last("configure").config.resources).toEqual([]);
  });

  it("reconnects for a snapshot after a version gap, and keeps the applied configuration", () => {
    const rig = new ControlEngineRig().running(work);
    rig.config(7, { base: version(6), removed: ["uid-work"] });
    expect(rig.all("configure")).toHaveLength(1);
    expect(rig.all("disconnect")).toHaveLength(1);
    rig.elapse(5_000);
    const { hello } = rig.last("connect");
    expect(hello.kind.value).not.toHaveProperty("configVersion", expect.anything());
  });

  it("acknowledges a tier once its table is created, and again when its state changes", () => {
    const rig = new ControlEngineRig();
    const carts = controlResource({ kind: "SessionTier", uid: "uid-carts", name: "carts" });
    rig.running({ resources: [carts] });
    const told = () =>
      rig.sent("acknowledgement").map(({ resources }) => resources.map(({ applied }) => applied));
    expect(told()).toEqual([[]]);
    const refused = { code: "VOLUME_TOO_SMALL", message: "80 MiB are needed" } as const;
    rig.status = nodeStatus({ ...rig.status, tiers: [tierState({ refused })] });
    rig.elapse(250);
    expect(told()).toEqual([[], [Applied.VOLUME_TOO_SMALL]]);
    const again = { ...refused, message: "81 MiB are needed" };
    rig.status = nodeStatus({ ...rig.status, tiers: [tierState({ refused: again })] });
    rig.elapse(1_000);
    expect(told()).toHaveLength(2);
    rig.status = nodeStatus({ ...rig.status, tiers: [tierState()] });
    rig.elapse(250);
    expect(told().slice(2)).toEqual([[Applied.ACTIVE]]);
  });

  it("ignores a stale configuration", () => {
    const rig = new ControlEngineRig().running(work);
    rig.config(1);
    expect(rig.all("configure")).toHaveLength(1);
    expect(rig.all("disconnect")).toEqual([]);
  });

  it("renews its certificate when due or requested, and retries later after a refusal", () => {
    const rig = new ControlEngineRig().running();
    expect(rig.all("createRequest")).toHaveLength(1);
    rig.elapse(28_800_000);
    expect(rig.all("createRequest")).toHaveLength(2);
    const retryAfter = { seconds: 60n };
    rig.receive({ case: "refusal", value: { code: RefusalCode.CERTIFICATE_LIMIT, retryAfter } });
    rig.elapse(59_999);
    expect(rig.all("createRequest")).toHaveLength(2);
    rig.elapse(1);
    expect(rig.all("createRequest")).toHaveLength(3);
    rig.issueCertificate();
    rig.receive({ case: "certificateWanted", value: {} });
    expect(rig.all("createRequest")).toHaveLength(4);
  });

  it("applies a changed trust bundle without requesting a new certificate", () => {
    const rig = new ControlEngineRig().running();
    rig.config(2, { base: version(1), trustBundle: { pem: "CA + NEW" } });
    expect(rig.last("useCertificate")).toMatchObject({
      certificatePem: undefined,
      trustBundlePem: "CA + NEW",
      renewAfterMs: undefined,
    });
    rig.certificateUsed();
    expect(rig.all("createRequest")).toHaveLength(1);
  });

  it("sends a fresh token, and polls until there is one", () => {
    const rig = new ControlEngineRig();
    rig.handle({ type: "start" });
    rig.welcome({ tokenSeconds: 100 });
    rig.elapse(79_999);
    expect(rig.all("readToken")).toEqual([]);
    rig.elapse(1);
    rig.handle({ type: "token", fresh: undefined });
    rig.elapse(5_000);
    expect(rig.all("readToken")).toHaveLength(2);
    rig.handle({ type: "token", fresh: { token: "t2", expiresInMs: 100_000 } });
    expect(rig.sent("authenticate")).toMatchObject([{ token: "t2" }]);
    rig.elapse(79_999);
    expect(rig.all("readToken")).toHaveLength(2);
  });

  it("resends a token that could not be reviewed, and stays open", () => {
    const rig = new ControlEngineRig();
    rig.handle({ type: "start" });
    rig.welcome({ tokenSeconds: 100 });
    rig.elapse(80_000);
    expect(rig.last("readToken").resend).toBe(false);
    const fresh = { token: "t2", expiresInMs: 100_000 };
    rig.handle({ type: "token", fresh });
    rig.receive({ case: "refusal", value: { code: RefusalCode.REVIEW_UNAVAILABLE } });
    expect(rig.engine.attached).toBe(true);
    rig.elapse(4_999);
    expect(rig.all("readToken")).toHaveLength(1);
    rig.elapse(1);
    expect(rig.last("readToken").resend).toBe(true);
    rig.handle({ type: "token", fresh });
    expect(rig.sent("authenticate")).toMatchObject([{ token: "t2" }, { token: "t2" }]);
    rig.elapse(79_999);
    expect(rig.all("readToken")).toHaveLength(2);
  });

  it("sends a report as soon as its configuration is applied", () => {
    const rig = new ControlEngineRig();
    rig.status = nodeStatus({ demands: [] });
    rig.running(work);
    rig.elapse(250);
    expect(rig.sent("report").at(-1)?.capabilities).toMatchObject([
      { resource: { uid: "uid-work", generation: 2n } },
    ]);
  });

  it("quiesces capabilities on request, confirms it, and resumes them after the TTL", () => {
    const rig = new ControlEngineRig();
    rig.status = nodeStatus({ demands: [], capabilities: [capabilityStatus({ credit: 0 })] });
    rig.running(work);
    const ttl = { seconds: 30n };
    rig.receive({ case: "quiesce", value: { sequence: 5n, capabilityUids: ["uid-work"], ttl } });
    expect([...rig.last("quiesce").capabilities]).toEqual(["work"]);
    expect(rig.sent("quiesceConfirmation")).toMatchObject([{ sequence: 5n }]);
    rig.closeStream();
    rig.elapse(29_999);
    expect(rig.all("quiesce")).toHaveLength(1);
    rig.elapse(1);
    expect([...rig.last("quiesce").capabilities]).toEqual([]);
  });

  it("also quiesces a requested capability that is applied later", () => {
    const rig = new ControlEngineRig().running();
    const ttl = { seconds: 30n };
    rig.receive({ case: "quiesce", value: { sequence: 5n, capabilityUids: ["uid-work"], ttl } });
    expect([...rig.last("quiesce").capabilities]).toEqual([]);
    rig.config(2, { base: version(1), ...work });
    rig.configured();
    expect([...rig.last("quiesce").capabilities]).toEqual(["work"]);
  });

  it("closes if the operator sends Welcome twice, or another message first", () => {
    const twice = new ControlEngineRig().running();
    twice.welcome();
    expect(twice.engine.attached).toBe(false);
    const first = new ControlEngineRig();
    first.handle({ type: "start" });
    first.config(1);
    expect(first.all("disconnect")).toHaveLength(1);
    expect(first.engine.cache.configVersion).toBeUndefined();
  });
});

describe("a control stream that closes", () => {
  it("is reopened, and leaves the applied configuration unchanged", () => {
    const rig = new ControlEngineRig().running(work);
    rig.closeStream();
    expect(rig.all("configure")).toHaveLength(1);
    expect(rig.all("connect")).toHaveLength(1);
    rig.elapse(5_000);
    expect(rig.all("connect")).toHaveLength(2);
    rig.welcome();
    expect(rig.sent("acknowledgement")).toHaveLength(2);
  });

  it("with NOT_LEADER is reopened to the leader at once", () => {
    const rig = new ControlEngineRig();
    rig.handle({ type: "start" });
    rig.closeStream({ code: RefusalCode.NOT_LEADER, leaderAddress: "10.0.0.7:17079" });
    rig.elapse(0);
    expect(rig.last("connect").address).toBe("10.0.0.7:17079");
    rig.closeStream();
    rig.elapse(30_000);
    expect(rig.last("connect").address).toBeUndefined();
  });

  it("because the sidecar stops is not reopened", () => {
    const rig = new ControlEngineRig().running();
    rig.handle({ type: "stop" });
    rig.closeStream();
    rig.elapse(100_000);
    expect(rig.all("connect")).toHaveLength(1);
    expect(rig.engine.nextDeadlineMs()).toBe(Infinity);
  });

  it("twice is logged as lost only once", () => {
    const rig = new ControlEngineRig().running();
    rig.closeStream();
    rig.closeStream();
    expect(rig.all("log").filter(({ event }) => event === "lost")).toHaveLength(1);
  });
});

describe("a sidecar that has lost the operator", () => {
  function attemptsIn(seconds: number, waitsForTerm: boolean, retryAfter?: { seconds: bigint }) {
    const rig = new ControlEngineRig().running();
    rig.status = { ...rig.status, waitsForTerm };
    for (let second = 0; second < seconds; second++) {
      rig.closeStream(retryAfter && { code: RefusalCode.STREAM_LIMIT, retryAfter });
      rig.elapse(1_000);
    }
    return rig.all("connect").length - 1;
  }

  it("tries again every second while it waits for a term, and otherwise backs off", () => {
    expect(attemptsIn(60, true)).toBe(60);
    expect(attemptsIn(60, false)).toBeLessThan(10);
  });

  it("waits as long as the operator asks, also for a term", () => {
    expect(attemptsIn(60, true, { seconds: 10n })).toBe(6);
  });
});
