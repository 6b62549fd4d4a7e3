/**
 * A queue is *stranded* if an earlier run left it on a disk that no sidecar of this run reads: its
 * replica was removed or renamed, or the Demand no longer selects it or no longer says `Disk`.
 */
import { existsSync, readdirSync } from "node:fs";
import { fromBinary } from "@bufbuild/protobuf";
import { JobSchema } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { readQueues, unknownFormatIn } from "../../../sidecar/work/log/write-ahead-log.ts";
import { persistentStateFolder } from "../folder-name.ts";
import type { LoadedManifests } from "../load/load-folder.ts";
import { hasDemand, isOnDisk } from "../supervise/node-config.ts";
import type { ReplicaPlan } from "../supervise/replica.ts";
import { dedicatedSuffix, type RunContext } from "../supervise/run-plan.ts";

type Replica = Pick<ReplicaPlan, "name" | "labels" | "isRelief" | "dedicatedTo">;
type Manifests = Pick<LoadedManifests, "demands">;

interface StrandedQueue {
  /** `PROGRAM-REPLICA`. */
  readonly replica: string;
  readonly demand: string;
  readonly folder: string;
  /** Jobs that can still run: those without an outcome, and dead ones. */
  readonly unfinished: number;
}

export class StrandedQueues {
  readonly #replicas: readonly Replica[];
  readonly #leftBehind: readonly StrandedQueue[];

  /** Reads the disks, so call it before any sidecar starts. */
  constructor(
    { persistentFolder }: Pick<RunContext, "persistentFolder">,
    replicas: readonly Replica[],
    manifests: Manifests,
  ) {
    this.#replicas = replicas;
    const names =
      persistentFolder !== undefined && existsSync(persistentFolder)
        ? readdirSync(persistentFolder)
        : [];
    this.#leftBehind = names.flatMap((replica) => {
      const path = persistentStateFolder(persistentFolder ?? "", replica);
      if (!existsSync(path) || replica.includes(dedicatedSuffix)) return [];
      // Its own sidecar reports that.
      if (unknownFormatIn(path) !== undefined) return [];
      const isUnread = (slot: string) =>
        !this.#isRead({ replica, demand: demandOf(slot) }, manifests);
      return [...readQueues(path, isUnread)].flatMap(([slot, entries]) => {
        const unfinished = [...entries].filter(canStillRun).length;
        return unfinished === 0
          ? []
          : { replica, demand: demandOf(slot), folder: path, unfinished };
      });
    });
  }

  /** A warning for each stranded queue with unfinished jobs. */
  warnings(manifests: Manifests): string[] {
    return this.#leftBehind
      .filter((queue) => !this.#isRead(queue, manifests))
      .map(
        ({ replica, demand, folder, unfinished }) =>
          `The queue of the Demand ${demand} at ${replica} is stranded: no sidecar reads its ` +
          `unfinished jobs (${unfinished}) from the disk. They continue when ${replica} runs ` +
          "with this Demand and `durability: Disk` again. To give up all queues of " +
          `${replica}, stop spillway up and delete "${folder}".`,
      );
  }

  #isRead(queue: Pick<StrandedQueue, "replica" | "demand">, { demands }: Manifests): boolean {
    const replica = this.#replicas.find(({ name }) => name === queue.replica);
    const demand = demands.find(({ resource }) => resource.metadata.name === queue.demand);
    if (replica === undefined || demand === undefined) return false;
    return isOnDisk(demand) && hasDemand(replica, demand.resource);
  }
}

/** sidecar/work/host/log-slots.ts has the layout of slots and keys. */
function demandOf(slot: string): string {
  return slot.split("/")[0] ?? "";
}

function canStillRun([key, record]: readonly [string, Uint8Array]): boolean {
  const states = ["ready", "delayed", "running", "dead"];
  return key !== "header" && states.includes(fromBinary(JobSchema, record).state);
}
