import type { WorkContract } from "../../../sidecar/contract/work-contract.ts";
import type { Charge } from "../../../sidecar/work/core/memory-charge.ts";
import type { DemandOptions } from "../../../sidecar/work/jobs/demand-options.ts";
import type {
  CapabilityReply,
  PulledJob,
  Settlement,
} from "../../../sidecar/work/worker/capability-events.ts";
import type { CapabilityOptions } from "../../../sidecar/work/worker/capability-options.ts";
import type { SavedQueue } from "../../../sidecar/work/replication/index.ts";
import type { SeededRandom } from "../../support/seeded-random.ts";
import type { SidecarComponents, SimSidecar } from "../sim-sidecar.ts";
import type { CutNetwork } from "./partitioned-network.ts";
import type { Promises } from "./checkers.ts";

/** What all processes of one run share. */
export interface Dependencies extends SidecarComponents {
  readonly random: SeededRandom;
  readonly network: CutNetwork;
  readonly promises: Promises;
  readonly options: DemandOptions;
  /** @default three slots */
  readonly workerOptions?: CapabilityOptions;
  readonly gatherMs: number;
  /** Large requests spread the changes of one tick over several messages. */
  readonly requestBytes: number;
  /** Most callers go away at once, so a backup lacks requests that it has forwarded. */
  readonly cancelsAdds?: boolean;
  /** Whether programs ask for an outcome only when they have the job id. */
  readonly watchesLate: boolean;
  /** Each primary believes that its pair has many other queues, and soon moves this one. */
  readonly isCrowded: boolean;
  /** The size of a slice at a change of role, and the time from one to the next. */
  readonly slice: { readonly records: number | undefined; readonly ms: number };
  /** With `on`, workers' sidecars stand by, stop and die. With `edited`, settings change too. */
  readonly standbys: "none" | "on" | "edited";
  /** How long one record of a fill takes to arrive. */
  readonly recordMs: number;
  /** Most jobs take a few ms and come in bursts, so workers lease ahead. */
  readonly hasShortJobs?: boolean;
  /** What other Demands take of each pod's 1 GB. Without it, memory has no limit. */
  readonly others?: Charge | undefined;
  /** Each rollout also changes the labels, and the selector with them. @default false */
  readonly changesSelector?: boolean;
  /** Other Demands keep a pod that has left alive for this long. @default 0 */
  readonly lingerMs?: number;
  /** Whether interim pods start once no pod of the application stays. @default false */
  readonly startsInterimPods?: boolean;
  /** The file of `spillway up`. */
  readonly saved?: SavedQueue | undefined;
  /** It runs the jobs that have a kind. Each worker adds itself to `workers`. */
  readonly program?: {
    readonly workers: JobWorker[];
    run(worker: JobWorker, job: PulledJob): void;
  };
}

/** No message of a fill takes longer, or the primary would take the pod for dead. */
export const maxFillMessageMs = 2_000;

export const demandName = "mails";

export const contract: WorkContract = {
  request: "sim.Request",
  response: "sim.Response",
  contractHash: new Uint8Array(32),
  descriptorSet: new Uint8Array(1),
};

/** A worker, as the program that runs on it sees it. */
export interface JobWorker extends SimSidecar {
  readonly primaryId: string | undefined;
  act(lease: string, action: Settlement, onReply?: (reply: CapabilityReply) => void): void;
}
