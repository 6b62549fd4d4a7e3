/** Runs the operator's loops against a fake API server, with fake time and fake sidecars. */
import { create, toBinary } from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { InjectionSettingsCache, OperatorLoops } from "../../../operator/controller/index.ts";
import type { Sidecars, SidecarState } from "../../../operator/controller/ports.ts";
import type { PodAssignment } from "../../../operator/control/index.ts";
import { EventRecorder } from "../../../operator/kubernetes/index.ts";
import {
  AcknowledgedResourceSchema,
  Applied,
  type Report,
  ReportSchema,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import { createMetrics } from "../../../runtime/index.ts";
import type { TermNotice } from "../../../sidecar/terms/term-authority.ts";
import { eventually } from "../../support/eventually.ts";
import { FakeApiServer } from "../../support/fake-api-server.ts";
import {
  capabilityManifest,
  demandManifest,
  type Json,
  tierManifest,
} from "../../support/manifests.ts";
import { runtimeRig } from "./runtime-rig.ts";

const shop = "namespaces/shop";

/** Collections of namespace `shop`. */
export const shopPaths = {
  demands: `/apis/spillway.dev/v1alpha1/${shop}/demands`,
  capabilities: `/apis/spillway.dev/v1alpha1/${shop}/capabilities`,
  tiers: `/apis/spillway.dev/v1alpha1/${shop}/sessiontiers`,
  pods: `/api/v1/${shop}/pods`,
  configMaps: `/api/v1/${shop}/configmaps`,
} as const;

/** A fake control stream that records what the loops send to sidecars. */
export class RecordingSidecars implements Sidecars {
  /** The latest of each pod, by its name. */
  readonly assigned = new Map<string, PodAssignment>();
  /** The uids of the quiesced Capabilities, by pod uid. */
  readonly quiesced = new Map<string, readonly string[]>();
  /** The node ids that were reported as terminated, by the uid of the notified pod. */
  readonly terminatedNodes = new Map<string, readonly string[]>();
  /** Every notice of a replicated queue, until its Demand is deleted. */
  readonly notices: TermNotice[] = [];
  readonly states = new Map<string, SidecarState>();
  readonly #handlers: ((podUid: string) => void)[] = [];

  assign(assignment: PodAssignment): void {
    this.assigned.set(assignment.pod.name, assignment);
  }

  release(): void {}

  quiesce(podUid: string, capabilityUids: readonly string[]): void {
    this.quiesced.set(podUid, capabilityUids);
  }

  notifyTerminated(podUid: string, nodeIds: readonly string[]): void {
    this.terminatedNodes.set(podUid, nodeIds);
  }

  setTerm(_demandUid: string, notice: TermNotice | undefined, _podUids: readonly string[]): void {
    if (notice !== undefined) this.notices.push(notice);
    else this.notices.length = 0;
  }

  stateOf(podUid: string): SidecarState | undefined {
    return this.states.get(podUid);
  }

  onChange(handler: (podUid: string) => void): void {
    this.#handlers.push(handler);
  }

  /** Simulates a report from a connected sidecar that has applied generation 1 of a resource. */
  reports(podUid: string, uid: string, report: Report, more: Partial<SidecarState> = {}): void {
    const resource = { uid, generation: 1n };
    const it = create(AcknowledgedResourceSchema, { resource, applied: Applied.ACTIVE });
    const times = { attached: true, sinceMs: 0, reportedAtMs: 0 };
    const acknowledged = new Map([[uid, it]]);
    this.states.set(podUid, { ...times, report, acknowledged, quiesced: new Map(), ...more });
    for (const handler of this.#handlers) handler(podUid);
  }

  /** The resources last assigned to a pod: `name`, `name (retained)` if left as it is, or a uid. */
  assignedResources(pod: string): string[] | undefined {
    const found = this.assigned.get(pod);
    if (found === undefined) return undefined;
    const { demands, capabilities, tiers, unreadUids = [] } = found;
    const resources = [...demands, ...capabilities, ...tiers].map(({ name, part }) =>
      part.value.type === "retained" ? `${name} (retained)` : name,
    );
    return [...resources, ...unreadUids].toSorted();
  }
}

/**
 * Starts a server and loops that do not act yet.
 * @param watchNamespaces an empty list is every one.
 */
export async function controllerRig(
  watchNamespaces: readonly string[] = [],
  memoryBytes = 2 ** 29,
) {
  const server = await FakeApiServer.start();
  const rig = runtimeRig();
  const { dependencies, metrics, time } = rig;
  const client = rig.client(server);
  const acting = { client, dependencies, metrics };
  const sidecars = new RecordingSidecars();
  const reporter = { reportingController: "spillway.dev/operator", reportingInstance: "test" };
  const recorder = new EventRecorder(reporter, acting);
  const trust = { bundlePem: "" };
  const namespace = "spillway-system";
  const settings = new InjectionSettingsCache({ ...acting, namespace });
  const ownMetrics = createMetrics();
  const loops = new OperatorLoops({
    ...acting,
    ownMetrics,
    sidecars,
    settings,
    recorder,
    bundlePem: () => trust.bundlePem,
    operatorNamespace: namespace,
    watchNamespaces,
    namespaceQuotaBytes: memoryBytes / 8,
  });
  return {
    ...rig,
    server,
    client,
    sidecars,
    /** The operator's trust bundle. */
    trust,
    ownMetrics,
    loops,
    /** Lets time pass until something holds. */
    until: (condition: () => boolean, what: string): Promise<unknown> =>
      eventually(
        async () => {
          await time.elapse(50);
          return condition();
        },
        { intervalMs: 5, what },
      ),
    /** Becomes the leader. */
    async lead(this: void): Promise<void> {
      settings.start();
      loops.watch();
      const led = loops.lead();
      await eventually(
        async () => {
          await time.elapse(10);
          return loops.hasSynced;
        },
        { intervalMs: 5, what: "whole caches" },
      );
      await led;
    },
    async stop(): Promise<void> {
      const stopped = Promise.all([loops.stop(), settings.stop()]);
      await time.elapse(20_000);
      await stopped;
      await recorder.stop();
      await client.close();
      await server.stop();
    },
  };
}

/** The loops, their fake API server and the helpers for tests. */
export type ControllerRig = Awaited<ReturnType<typeof controllerRig>>;

const descriptors = toBinary(
  FileDescriptorSetSchema,
  create(FileDescriptorSetSchema, {
    file: [
      {
        name: "images.proto",
        package: "images.v1",
        syntax: "proto3",
        messageType: [{ name: "Thumbnail" }, { name: "ThumbnailRequest" }],
      },
    ],
  }),
);

const contract = {
  request: "images.v1.ThumbnailRequest",
  response: "images.v1.Thumbnail",
  schema: { descriptorSet: Buffer.from(descriptors).toString("base64") },
};

const stored = { generation: 1, creationTimestamp: "2025-12-31T00:00:00Z" };

/** A Demand with an inline contract. `change` edits the manifest. */
export function shopDemand(name: string, change: (it: Json) => void = () => {}) {
  return demandManifest((it) => {
    it.metadata = { ...stored, name, namespace: "shop" };
    it.spec.contract = structuredClone(contract);
    change(it);
  }) as { readonly metadata: { readonly name: string } };
}

/** Puts the Demand `thumbnails`, and the pod `web-0` as the primary of its queue. */
export function putQueue({ server, sidecars }: ControllerRig, spec: object = {}) {
  const web = server.put(shopPaths.pods, shopPod("web-0")).metadata.uid ?? "";
  const primary = { pod: "web-0", uid: web, incarnation: 1 };
  const demand = shopDemand("thumbnails", (it) => {
    Object.assign(it.spec, spec);
    it.status = { term: { number: 1, queueId: 1, primarySince: 1, primary } };
  });
  const { uid = "" } = server.put(shopPaths.demands, demand).metadata;
  const report = (queue: object = {}): void => {
    const demands = [{ ...queue, resource: { uid, generation: 1n }, primaryTerm: 1n }];
    sidecars.reports(web, uid, create(ReportSchema, { demands }), { incarnation: 1n });
  };
  return { web, report };
}

/** A Capability with an inline contract. `change` edits the manifest. */
export function shopCapability(name: string, change: (it: Json) => void = () => {}) {
  return capabilityManifest((it) => {
    it.metadata = { ...stored, name, namespace: "shop" };
    it.spec.contract = structuredClone(contract);
    change(it);
  }) as { readonly metadata: { readonly name: string } };
}

/** A SessionTier, changed in one place. */
export function shopTier(name: string, change: (it: Json) => void = () => {}) {
  return tierManifest((it) => {
    it.metadata = { ...stored, name, namespace: "shop" };
    change(it);
  }) as { readonly metadata: { readonly name: string } };
}

/** A running pod with a sidecar. */
export function shopPod(name: string, labels: Readonly<Record<string, string>> = { app: "web" }) {
  return {
    metadata: { ...stored, name, labels: { ...labels, "spillway.dev/injected": "true" } },
    status: { phase: "Running", podIPs: [{ ip: "10.0.0.8" }] },
  };
}
