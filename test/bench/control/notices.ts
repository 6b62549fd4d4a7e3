/**
 * Question: do the notices of replicated queues grow linearly with the pods of a rollout?
 * Method: the operator's loops against the tests' API server, and its hub without sockets, on fake
 * time. The pods are replaced five at a time. Their sidecars are scripted: a primary asks for the
 * newest pod in place of a stopping backup, and changes places when it stops itself.
 * Not measured: the peers and the configuration that the same streams carry.
 */
import { create, toBinary } from "@bufbuild/protobuf";
import {
  ReportSchema,
  TermNoticeSchema,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { TermRequest } from "../../../sidecar/terms/queue-term.ts";
import type { PodStatus, TermNotice } from "../../../sidecar/terms/term-authority.ts";
import {
  type ControllerRig,
  controllerRig,
  shopDemand,
  shopPaths,
  shopPod,
} from "../../component/operator/controller-rig.ts";
import { HubRig } from "../../unit/operator/control/hub-rig.ts";
import { type BenchOutcome, type BenchSize, ratio, summarise } from "../report.ts";

const plans = { small: { pods: 10, demands: 5 }, real: { pods: 100, demands: 50 } } as const;
const podsPerStep = 5;

export async function measureNotices(
  size: BenchSize,
  progress: (line: string) => void,
): Promise<BenchOutcome> {
  const { pods, demands } = plans[size];
  const nameOf = (count: number) => `notices in a rollout of ${count} pods with ${demands} Demands`;
  const rows = [];
  for (const count of [pods, 2 * pods]) {
    progress(nameOf(count));
    const rig = await controllerRig();
    const bytes = await new Rollout(rig).run(count, demands).finally(() => rig.stop());
    rows.push(summarise({ case: nameOf(count), system: "operator", unit: "MB" }, [bytes / 1e6]));
  }
  const growth = (rows[1]?.median ?? Number.NaN) / (rows[0]?.median ?? Number.NaN);
  return { rows, ratios: [ratio(`${nameOf(2 * pods)} ÷ with ${pods} pods`, growth, "<= 2.5")] };
}

class Rollout {
  readonly #rig: ControllerRig;
  readonly #hub = HubRig.leading();
  /** By the uid of the pod. */
  readonly #streams = new Map<string, number>();
  /** By the uid of the Demand. */
  readonly #notices = new Map<string, TermNotice>();
  readonly #demandUids: string[] = [];
  #started = 0;
  #bytes = 0;

  constructor(rig: ControllerRig) {
    this.#rig = rig;
    rig.sidecars.assign = (assignment) => {
      const { pod } = assignment;
      this.#hub.handle({ type: "assigned", assignment });
      if (!this.#streams.has(pod.uid)) this.#streams.set(pod.uid, this.#hub.attach(pod));
    };
    rig.sidecars.setTerm = (demandUid, notice, podUids) => {
      if (notice !== undefined) this.#notices.set(demandUid, notice);
      for (const effect of this.#hub.handle({ type: "term", demandUid, notice, podUids })) {
        if (effect.type === "wake") this.#read(effect.stream);
      }
    };
  }

  /** @returns the bytes of all notices from the first new pod on. */
  async run(podCount: number, demandCount: number): Promise<number> {
    const { server } = this.#rig;
    const old = Array.from({ length: podCount }, () => this.#create());
    for (let index = 0; index < demandCount; index += 1) {
      const at = Math.floor((index * podCount) / demandCount);
      const primary = old[at];
      const backup = old[(at + podCount / 2) % podCount];
      const demand = shopDemand(`d${index}`, (it) => {
        it.status = { term: { number: 1, queueId: 1, primarySince: 1, primary, backup } };
      });
      this.#demandUids.push(server.put(shopPaths.demands, demand).metadata.uid ?? "");
    }
    await this.#rig.lead();
    await this.#start(old);
    this.#bytes = 0;
    while (old.length > 0) {
      const leaving = old.splice(0, podsPerStep);
      await this.#start(leaving.map(() => this.#create()));
      await this.#stop(leaving);
    }
    return this.#bytes;
  }

  #create() {
    const pod = `p${this.#started++}`;
    const { metadata, status } = shopPod(pod);
    const creationTimestamp = new Date(1_000 * this.#started).toISOString();
    const object = { metadata: { ...metadata, creationTimestamp }, status };
    const { uid = "" } = this.#rig.server.put(shopPaths.pods, object).metadata;
    return { pod, uid, incarnation: 1 };
  }

  async #start(pods: readonly { readonly uid: string }[]): Promise<void> {
    const isAttached = () => pods.every(({ uid }) => this.#streams.has(uid));
    await this.#rig.until(isAttached, "the assignments");
    for (const { uid } of pods) this.#report(uid);
    const isListed = ({ pods: listed }: TermNotice): boolean =>
      listed.some((it) => it.nodeId === pods.at(-1)?.uid && it.isEligible);
    const areListed = () => [...this.#notices.values()].filter(isListed).length;
    await this.#rig.until(() => areListed() === this.#demandUids.length, "the new pods");
    for (const stream of this.#streams.values()) this.#read(stream);
  }

  async #stop(pods: readonly { readonly pod: string; readonly uid: string }[]): Promise<void> {
    const stopping = new Set(pods.map(({ uid }) => uid));
    for (const uid of stopping) this.#report(uid, { isStopping: true });
    await this.#rig.time.elapse(200);
    await this.#rig.until(() => {
      const requests = [...this.#notices].flatMap(([uid, notice]) => {
        const request = requestOf(notice, stopping);
        return request === undefined ? [] : [{ uid, request, from: notice.term.primary.nodeId }];
      });
      for (const [from, own] of Map.groupBy(requests, (it) => it.from)) {
        const byDemand = new Map(own.map(({ uid, request }) => [uid, request]));
        this.#report(from, { isStopping: stopping.has(from), requests: byDemand });
      }
      return requests.length === 0;
    }, "terms without the old pods");
    for (const { pod, uid } of pods) {
      this.#rig.server.remove(`${shopPaths.pods}/${pod}`);
      this.#hub.handle({ type: "released", podUid: uid });
    }
  }

  #report(
    podUid: string,
    { isStopping = false, requests = new Map<string, TermRequest>() } = {},
  ): void {
    const report = { term: undefined, replica: undefined, isCurrent: false, isStopping };
    const queues = new Map<string, PodStatus>(
      this.#demandUids.map((uid) => [uid, { report, request: requests.get(uid) }]),
    );
    this.#rig.sidecars.reports(podUid, "", create(ReportSchema), { incarnation: 1n, queues });
  }

  #read(stream: number): void {
    for (const it of this.#hub.takeAll(stream)) {
      if (it.case === "termNotice") this.#bytes += toBinary(TermNoticeSchema, it.value).length;
    }
  }
}

function requestOf(
  { term, pods }: TermNotice,
  stopping: ReadonlySet<string>,
): TermRequest | undefined {
  const { primary, backup = primary } = term;
  if (!stopping.has(backup.nodeId)) {
    if (!stopping.has(primary.nodeId)) return undefined;
    return { after: term, primary: backup, backup: primary };
  }
  // The members come first, and then the newest pod.
  return { after: term, primary, backup: { nodeId: pods[2]?.nodeId ?? "", incarnation: 1 } };
}
