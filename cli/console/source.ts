/** What the console reads from: a folder, a node or a namespace, for as long as it runs. */
import type {
  CapabilityStatus,
  DemandStatus,
  ObservedSidecar,
  Problem,
  SidecarEndpoint,
  TierStatus,
} from "../inspect/index.ts";
import type { Coverage, TargetView } from "./api.ts";

/**
 * Its methods may be called as often as requests come. They throw a ClusterError or a LocalError
 * while the target cannot be read, and work again when it can.
 */
export interface ConsoleSource {
  readonly target: Omit<TargetView, "isReadOnly">;
  /** @param demand Only the pods of this Demand are asked, and their numbers are fresher. */
  status(demand?: string): Promise<SourceStatus>;
  /**
   * The sidecars that are worth a request, at most 100, and the others as `silent`.
   * @param demand Only those that should have its queue. None if there is no such Demand.
   */
  endpoints(demand?: string): Promise<SourceEndpoints>;
  close(): Promise<void>;
}

export interface SourceEndpoints extends Pick<Coverage, "silent"> {
  readonly endpoints: readonly SidecarEndpoint[];
}

export interface SourceStatus extends Coverage {
  /** Those of `spillway status`. `NOT_LIVE` names the right that is missing to ask the pods. */
  readonly problems: readonly Problem[];
  readonly demands: readonly SourceDemand[];
  readonly capabilities: readonly CapabilityStatus[];
  readonly tiers: readonly (TierStatus & { readonly live?: boolean })[];
  /** Every pod. The report of one that was not asked is a failure that says why. */
  readonly sidecars: readonly ObservedSidecar[];
}

export interface SourceDemand extends DemandStatus {
  /**
   * Where its numbers are from: the reports of at least one of its pods, or the status of its
   * resource. If `unknown`, they must not be shown.
   */
  readonly numbers: "live" | "stored" | "unknown";
  /** The names of the pods that should have its queue, the silent ones too. */
  readonly pods: readonly string[];
  readonly isPaused: boolean;
  /** The full names of its messages. Empty if unknown. */
  readonly request: string;
  readonly response: string;
}
