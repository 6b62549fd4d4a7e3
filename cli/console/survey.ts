/** Finds the sidecars of a folder, a node or a namespace, without asking them for reports. */
import { basename, resolve } from "node:path";
import type { KubeconfigOptions } from "../../operator/kubernetes/index.ts";
import { labels } from "../../operator/manifests/index.ts";
import { contractNames } from "../../runtime/pure/contract-names.ts";
import {
  type ClusterError,
  ClusterNamespace,
  clusterStatus,
  type ListedNamespace,
  whyUnreachable,
  hasFinished,
  isPodOfDemand,
} from "../cluster/index.ts";
import type { HostEnvironment } from "../host-environment.ts";
import type {
  OpsEndpoint,
  ProblemLists,
  SidecarReport,
  StatusSections,
  WorkStatus,
} from "../inspect/index.ts";
import { nodeEndpoint, reportedNodeStatus } from "../run/node-status.ts";
import type { Target } from "../target.ts";
import { localEndpoint, requireRun, runStatus } from "../up/index.ts";
import type { TargetView } from "./api.ts";

export interface Surveyor {
  readonly target: Omit<TargetView, "isReadOnly">;
  /** The kubeconfig file and the context that printed commands name. */
  readonly kubeconfig?: KubeconfigOptions;
  /** @throws {ClusterError | LocalError} */
  survey(): Promise<Survey>;
  close(): Promise<void>;
}

export interface Survey {
  readonly sidecars: readonly FoundSidecar[];
  /** By name. Only a cluster has resources to read them from. */
  readonly demands?: ReadonlyMap<string, DeclaredDemand>;
  readonly reliefs: readonly FoundRelief[];
  /** The sessions of each tier, as the operator has counted them. */
  readonly storedSessions?: ReadonlyMap<string, number | undefined>;
  /** The status that `spillway status` derives from the reports, which are keyed by pod name. */
  status(
    reports: ReadonlyMap<string, SidecarReport>,
    queryError: ClusterError | undefined,
  ): Promise<Omit<WorkStatus, "problems"> & ProblemLists & Pick<StatusSections, "interimPods">>;
}

/** A pod that is meant to store shared sessions. */
export interface FoundRelief {
  readonly pod: string;
  /** Absent if it stores those of every shared tier. */
  readonly tier?: string;
  /** Its readiness in Kubernetes. */
  readonly isReady?: boolean;
}

export interface FoundSidecar {
  readonly endpoint: OpsEndpoint;
  /** While it is the same, the endpoint of an earlier survey is as good as this one. */
  readonly address: string;
  /** Why it cannot respond, as a clause. */
  readonly unreachableReason?: string;
}

export interface DeclaredDemand {
  readonly pods: readonly string[];
  /** Whether the operator has written counts into its status. */
  readonly hasCounts: boolean;
  readonly isPaused: boolean;
  readonly request: string;
  readonly response: string;
}

export const noResponseYet: SidecarReport & { ok: false } = {
  ok: false,
  reason: "there is no response yet",
};

/** @throws {ClusterError} `NO_KUBECONFIG`, `KUBECONFIG_INVALID`. */
export async function openSurveyor(target: Target, host: HostEnvironment): Promise<Surveyor> {
  if (target.kind === "cluster") {
    const namespace = await ClusterNamespace.open(target);
    return {
      target: { kind: "cluster", name: target.namespace, context: namespace.kubeconfig.context },
      kubeconfig: namespace.kubeconfig,
      survey: async () => namespaceSurvey(namespace, await namespace.list(Date.now())),
      close: () => namespace.close(),
    };
  }
  const path = target.kind === "folder" ? target.folder : target.file;
  const survey = target.kind === "folder" ? folderSurvey : nodeSurvey;
  return {
    target: { kind: target.kind, name: /^[./]*$/.test(path) ? basename(resolve(path)) : path },
    survey: () => survey(path, host),
    close: async () => undefined,
  };
}

async function folderSurvey(folder: string, host: HostEnvironment): Promise<Survey> {
  const record = { ...requireRun(folder, host), folder };
  return {
    sidecars: record.programs.map((program) => ({
      endpoint: localEndpoint(program),
      address: `${record.runId} ${program.nodeId} ${program.sidecar.opsSocketPath ?? ""}`,
    })),
    reliefs: record.programs
      .filter(({ role }) => role === "relief")
      .map(({ name, replica }) => ({ pod: `${name}-${replica}` })),
    status: (reports) =>
      runStatus(record, ({ name, replica }) => reports.get(`${name}-${replica}`) ?? noResponseYet),
  };
}

async function nodeSurvey(file: string, host: HostEnvironment): Promise<Survey> {
  const endpoint = await nodeEndpoint(file, host.ownCommand);
  return {
    sidecars: [{ endpoint, address: file }],
    reliefs: [{ pod: endpoint.name }],
    status: (reports) =>
      reportedNodeStatus(file, endpoint, reports.get(endpoint.name) ?? noResponseYet),
  };
}

function namespaceSurvey(namespace: ClusterNamespace, listed: ListedNamespace): Survey {
  const pods = listed.pods.filter((pod) => !hasFinished(pod));
  const demands = listed.demands.map((read): [string, DeclaredDemand] => {
    const spec = read.ok ? read.resource.spec : undefined;
    const { request = "", response = "" } = spec === undefined ? {} : contractNames(spec.contract);
    // The sidecars still run the last valid spec, whose selector is unknown.
    const own = pods.filter((pod) => !read.ok || isPodOfDemand(read.resource, pod));
    const declared = {
      pods: own.map(({ metadata }) => metadata.name),
      hasCounts: read.resource.status?.jobs !== undefined,
      isPaused: spec?.paused === true,
      request,
      response,
    };
    return [read.resource.metadata.name, declared];
  });
  return {
    sidecars: pods.map((pod) => ({
      endpoint: namespace.endpointOf(pod),
      address: pod.metadata.uid ?? "",
      unreachableReason: whyUnreachable(pod),
    })),
    demands: new Map(demands),
    reliefs: pods.flatMap(({ metadata, status }) => {
      const tier = metadata.labels?.[labels.relief];
      const ready = status?.conditions?.find(({ type }) => type === "Ready");
      return tier === undefined
        ? []
        : { pod: metadata.name, tier, isReady: ready?.status === "True" };
    }),
    storedSessions: new Map(
      listed.tiers.map(({ resource }) => [resource.metadata.name, resource.status?.entries]),
    ),
    status: async (reports, queryError) => {
      const observed = listed.pods.map((pod) => ({ pod, report: reports.get(pod.metadata.name) }));
      return clusterStatus({ ...listed, pods: observed, queryError, nowEpochMs: Date.now() });
    },
  };
}
