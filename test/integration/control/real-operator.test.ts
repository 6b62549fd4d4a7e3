/** Sidecars and the operator's real end of the control stream, in one process. */
import { createHash, randomUUID } from "node:crypto";
import { isIPv6 } from "node:net";
import { describe, expect, it, onTestFinished } from "vitest";
import {
  CertificateAuthority,
  ControlPlane,
  type ControlPlaneOptions,
  defaultRotationPolicy,
  type DesiredCapability,
  type DesiredDemand,
  desiredCapability,
  desiredDemand,
  type DesiredTier,
  type Hold,
} from "../../../operator/control/index.ts";
import { check, schemas } from "../../../resources/index.ts";
import { Applied } from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import {
  createMetrics,
  type Metrics,
  realClock,
  realTimers,
  realWallClock,
  silentLogger,
} from "../../../runtime/index.ts";
import type { DemandPod } from "../../../sidecar/terms/queue-term.ts";
import { TermAuthority } from "../../../sidecar/terms/term-authority.ts";
import {
  MemorySecret,
  type TestPod,
  testPod,
  testTier,
  tokenOf,
  FakeTokenReviews,
} from "../../unit/operator/control/control-rig.ts";
import { ControlledPod } from "./controlled-pod.ts";
import { eventually } from "../../support/eventually.ts";
import { capabilityManifest, demandManifest, type Json } from "../../support/manifests.ts";
import { echoDescriptorSet } from "../../support/node-cluster.ts";
import { reservePort } from "../../support/ports.ts";

const content = echoDescriptorSet();
const descriptorSet = { hash: createHash("sha256").update(content).digest("hex"), content };

function useEcho(manifest: Json): void {
  Object.assign(manifest.spec.contract, { request: "echo.v1.Ask", response: "echo.v1.Answer" });
}

function resource(uid: string) {
  return { uid, generation: 1, namespace: "shop", name: "echo", descriptorSet };
}

function echoDemand(): DesiredDemand {
  const checked = check(schemas.Demand, demandManifest(useEcho));
  if (!checked.ok) throw new Error(JSON.stringify(checked.refusals));
  return desiredDemand({ ...resource("demand-uid"), spec: checked.value.spec });
}

function echoCapability(): DesiredCapability {
  const checked = check(schemas.Capability, capabilityManifest(useEcho));
  if (!checked.ok) throw new Error(JSON.stringify(checked.refusals));
  return desiredCapability({ ...resource("capability-uid"), spec: checked.value.spec });
}

/** Stands in for the operator's loop of terms, which needs an API server. */
class EchoTerms {
  readonly #authority = new TermAuthority();
  /** The pods that the Demand selects. */
  readonly podUids = new Set<string>();

  review(plane: ControlPlane): void {
    const states = [...this.podUids].flatMap((uid) => plane.sidecar(uid) ?? []);
    const pods = states.map(({ podUid, incarnation = 0n }): DemandPod => {
      const member = { nodeId: podUid, incarnation: Number(incarnation) };
      return { ...member, state: "running", isEligible: true, startedAtMs: 0, host: "" };
    });
    this.#authority.setPods(pods);
    for (const pod of pods) {
      const status = plane.sidecar(pod.nodeId)?.queues?.get("demand-uid");
      if (status !== undefined) this.#authority.heard(pod, status);
    }
    const decision = this.#authority.decide(realClock.nowMs(), realWallClock.nowEpochMs());
    if (decision === undefined) return;
    this.#authority.stored(decision.term);
    plane.setTerm("demand-uid", this.#authority.notice(), [...this.podUids]);
  }
}

interface Operator {
  readonly terms: EchoTerms;
  readonly plane: ControlPlane;
  readonly authority: CertificateAuthority;
  /** Its pods have this address too. */
  readonly host: string;
  readonly address: string;
  readonly trustBundlePem: string;
  readonly metrics: Metrics;
}

/** As the default, but days are moments. */
const quickRotation = { ...defaultRotationPolicy, overlapMs: 300, trustPreviousMs: 1_500 };

async function startOperator(
  over: Partial<ControlPlaneOptions> = {},
  secrets = new MemorySecret(),
): Promise<Operator> {
  const ca = await CertificateAuthority.open(
    { secrets, wallClock: realWallClock },
    { clusterId: "test", rotation: quickRotation },
  );
  const metrics = createMetrics();
  const terms = new EchoTerms();
  const plane: ControlPlane = await ControlPlane.start(
    {
      ca,
      reviews: new FakeTokenReviews(),
      clock: realClock,
      wallClock: realWallClock,
      timers: realTimers,
      log: silentLogger,
      metrics,
      onSidecarChange: () => queueMicrotask(() => terms.review(plane)),
      onBundleChange: () => undefined,
    },
    { listen: { host: "127.0.0.1", port: 0 }, ...over },
  );
  onTestFinished(() => plane.close());
  plane.lead();
  const host = over.listen?.host ?? "127.0.0.1";
  const address = `${isIPv6(host) ? `[${host}]` : host}:${String(plane.port)}`;
  return { plane, terms, authority: ca, host, address, trustBundlePem: ca.bundlePem, metrics };
}

interface Selected {
  readonly demand?: true;
  readonly capability?: true;
  readonly tiers?: readonly DesiredTier[];
  readonly hold?: Hold;
}

function assign({ plane, terms, host }: Operator, pod: TestPod, selected: Selected): void {
  if (selected.demand === true) terms.podUids.add(pod.uid);
  plane.assign({
    pod: { ...pod, ips: [host], roles: [] },
    demands: selected.demand === true ? [echoDemand()] : [],
    capabilities: selected.capability === true ? [echoCapability()] : [],
    tiers: selected.tiers ?? [],
    hold: selected.hold,
  });
}

/** A pod that the operator knows, selected by these. */
async function startPod(
  operator: Operator,
  selectedBy: Selected,
  pod: TestPod = testPod(`pod-${randomUUID().slice(0, 8)}`),
): Promise<ControlledPod> {
  assign(operator, pod, selectedBy);
  const controlled = new ControlledPod(pod.uid, operator);
  controlled.writeToken(tokenOf(pod, Date.now() + 3_600_000));
  await controlled.start({ podIps: [operator.host] });
  await controlled.sidecar.ready();
  return controlled;
}

async function works(producer: ControlledPod, worker: ControlledPod): Promise<void> {
  const id = await producer.add(4);
  await worker.work();
  await expect(producer.result(id)).resolves.toMatchObject({ size: 8 });
}

describe("sidecars of a real operator", () => {
  it("receive their resources and peers, exchange jobs and report them", async () => {
    const operator = await startOperator();
    const producer = await startPod(operator, { demand: true });
    const worker = await startPod(operator, { capability: true });
    await works(producer, worker);
    const state = await eventually(
      () => {
        const known = operator.plane.sidecar(producer.nodeId);
        return known?.report?.demands[0]?.counts?.done === 1 && known;
      },
      { what: "a report of the job" },
    );
    expect(state.acknowledged?.get("demand-uid")?.applied).toBe(Applied.ACTIVE);
    expect(state.report?.demands[0]?.connectedWorkers).toEqual([worker.nodeId]);
  });

  it("keep a new pod unready while it is held, but not once it was ready or has restarted", async () => {
    const operator = await startOperator();
    const isReady = async ({ sidecar }: ControlledPod): Promise<boolean> => {
      const url = `http://127.0.0.1:${String(sidecar.addresses.admin?.port)}/readyz?configured`;
      return (await fetch(url)).ok;
    };
    const hold = { renewal: 0, testedNodes: [] };
    const released = testPod("released");
    const restarted = testPod("restarted");
    const first = await startPod(operator, { demand: true, hold }, released);
    const second = await startPod(operator, { demand: true, hold }, restarted);
    expect([await isReady(first), await isReady(second)]).toEqual([false, false]);
    assign(operator, released, { demand: true });
    await eventually(() => isReady(first));
    assign(operator, released, { demand: true, capability: true, hold });
    await eventually(() => operator.plane.sidecar(first.nodeId)?.acknowledged?.size === 2);
    await second.stop();
    await (await second.start({ podIps: [operator.host] })).ready();
    expect([await isReady(first), await isReady(second)]).toEqual([true, true]);
    await eventually(() => operator.plane.sidecar(second.nodeId)?.report?.isReleased);
  });

  it("test a connection for which they have no use while they are held, and report it", async () => {
    const operator = await startOperator();
    // Two producers with their own queues know each other, but never connect.
    const { nodeId } = await startPod(operator, { demand: true });
    const held = testPod("held");
    await startPod(operator, { demand: true, hold: { renewal: 0, testedNodes: [] } }, held);
    const connected = () => operator.plane.sidecar(held.uid)?.report?.connectedNodes;
    expect(await eventually(connected)).toEqual([]);
    assign(operator, held, { demand: true, hold: { renewal: 0, testedNodes: [nodeId] } });
    await eventually(() => connected()?.includes(nodeId));
  });

  it("reach the operator and each other over IPv6", async () => {
    const operator = await startOperator({ listen: { host: "::1", port: 0 } });
    const producer = await startPod(operator, { demand: true });
    await works(producer, await startPod(operator, { capability: true }));
  });

  it("serve a SessionTier, report its sessions, and report a tier that does not fit", async () => {
    const operator = await startOperator();
    const carts = testTier();
    const large = testTier({
      name: "large",
      spec: { table: { entryCount: 67_108_864, entrySizeBytes: 1_048_576 } },
    });
    const pod = await startPod(operator, { tiers: [carts, large] });
    const path = "/v1/tiers/carts/sessions/ann";
    expect(await pod.call({ method: "PUT", path, body: "a cart" })).toMatchObject({ status: 201 });
    const state = await eventually(
      () => {
        const known = operator.plane.sidecar(pod.nodeId);
        return known?.report?.tiers[0]?.entries === 1n && known;
      },
      { what: "a report of the session" },
    );
    expect(state.report?.tiers[0]?.resource?.uid).toBe(carts.uid);
    expect(state.acknowledged?.get(carts.uid)?.applied).toBe(Applied.ACTIVE);
    const refused = state.acknowledged?.get(large.uid);
    expect(refused?.applied).toBe(Applied.VOLUME_TOO_SMALL);
    expect(refused?.message).toMatch(/needs [\d.]+ MiB .* [\d.]+ MiB are free/);
  });

  it("confirm a QUIESCE, and take jobs again when it is over", async () => {
    const operator = await startOperator();
    const producer = await startPod(operator, { demand: true });
    const worker = await startPod(operator, { capability: true });
    await works(producer, worker);
    operator.plane.quiesce(worker.nodeId, ["capability-uid"], 1_000);
    await eventually(
      () => operator.plane.sidecar(worker.nodeId)?.quiesced.get("capability-uid")?.idle,
      { what: "the confirmation" },
    );
    await works(producer, worker);
  });

  it("export their certificate's expiry time, and the operator exports the CA's", async () => {
    const operator = await startOperator();
    const pod = await startPod(operator, { demand: true });
    const { host, port } = pod.sidecar.addresses.admin ?? { host: "", port: 0 };
    const told = await (await fetch(`http://${host}:${String(port)}/metrics`)).text();
    const certificateEnd = valueOf(told, "spillway_control_certificate_expiry_timestamp_seconds");
    const hoursUntil = (seconds: number) => Math.round((seconds - Date.now() / 1_000) / 3_600);
    expect(hoursUntil(certificateEnd)).toBe(24);
    const authorityEnd = valueOf(
      await operator.metrics.expose(),
      "spillway_operator_authority_expiry_timestamp_seconds",
    );
    expect(hoursUntil(authorityEnd)).toBe(365 * 24);
  });

  it("keep their connection through a CA rotation", async () => {
    const operator = await startOperator();
    const producer = await startPod(operator, { demand: true });
    const worker = await startPod(operator, { capability: true });
    for (let job = 0; job < 5; job++) await works(producer, worker);
    const before = await sentBytes(worker);
    const { signerPem } = operator.authority;
    await operator.plane.rotate();
    await eventually(
      async () => {
        await operator.plane.maintainCa();
        return !operator.authority.bundlePem.includes(signerPem);
      },
      { what: "the end of the old authority", intervalMs: 100 },
    );
    await works(producer, worker);
    expect(await sentBytes(worker)).toBeGreaterThan(before);
    // A new handshake is proven and checked by the new authority alone.
    await producer.stop();
    await producer.start();
    await producer.sidecar.ready();
    await works(producer, worker);
  });

  it("adopt a CA that a user wrote into the Secret, even if they start later", async () => {
    const secrets = new MemorySecret();
    const operator = await startOperator({}, secrets);
    const producer = await startPod(operator, { demand: true });
    const worker = await startPod(operator, { capability: true });
    await works(producer, worker);
    const { signerPem } = operator.authority;
    await secrets.write(await anotherAuthority(), secrets.stored?.version);
    await operator.plane.maintainCa();
    expect(operator.authority.bundlePem).not.toContain(signerPem);
    await works(producer, worker);
    await worker.stop();
    // Its pod was given the authority of before.
    const later = await startPod(operator, { capability: true });
    await works(producer, later);
  });

  it("keep working and can restart while the operator is down, then connect to the next", async () => {
    const secrets = new MemorySecret();
    const listen = { host: "127.0.0.1", port: await reservePort() };
    const first = await startOperator({ listen }, secrets);
    const web = testPod("web");
    const mailer = testPod("mailer");
    const producer = await startPod(first, { demand: true }, web);
    const worker = await startPod(first, { capability: true }, mailer);
    await works(producer, worker);
    await first.plane.close();
    await worker.stop();
    await worker.start({ podIps: [first.host] });
    await worker.sidecar.ready();
    await works(producer, worker);
    const next = await startOperator({ listen }, secrets);
    assign(next, web, { demand: true });
    assign(next, mailer, { capability: true });
    await eventually(() => next.plane.sidecar(web.uid)?.acknowledged?.has("demand-uid"), {
      what: "the sidecar at the next operator",
    });
    await works(producer, worker);
  });
});

/** What the Secret of another installation of the same cluster holds. */
async function anotherAuthority(): Promise<Readonly<Record<string, string>>> {
  const secrets = new MemorySecret();
  await CertificateAuthority.open({ secrets, wallClock: realWallClock }, { clusterId: "test" });
  return secrets.stored?.data ?? {};
}

function valueOf(exposed: string, metric: string): number {
  const line = exposed.split("\n").find((it) => it.startsWith(`${metric} `));
  return Number(line?.split(" ")[1]);
}

async function sentBytes(pod: ControlledPod): Promise<number> {
  const { host, port } = pod.sidecar.addresses.ops ?? { host: "", port: 0 };
  const answer = await fetch(`http://${host}:${String(port)}/v1/peers`);
  const { peers } = (await answer.json()) as { peers: { sentBytes?: number }[] };
  return peers[0]?.sentBytes ?? 0;
}
