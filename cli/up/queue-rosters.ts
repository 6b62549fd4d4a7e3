/**
 * The roster of a Demand lists all nodes that can have its items. A sidecar reports an item as lost
 * only after all of them have said that they do not have it.
 *
 * A queue is *stranded* if an earlier run left it on a disk that no sidecar of this run reads: its
 * replica was removed or renamed, or the Demand no longer selects it or no longer says `Disk`.
 */
import { existsSync, readdirSync } from "node:fs";
import { fromBinary } from "@bufbuild/protobuf";
import { ItemSchema } from "../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { readQueues } from "../../sidecar/store/write-ahead-log.ts";
import { persistentStateFolder } from "./folder-name.ts";
import type { LoadedManifests } from "./load-folder.ts";
import { hasDemand, isOnDisk, type Roster } from "./node-config.ts";
import type { ReplicaPlan } from "./replica.ts";
import { dedicatedSuffix, type RunContext } from "./run-plan.ts";

type Replica = Pick<ReplicaPlan, "name" | "nodeId" | "labels" | "isRelief" | "dedicatedTo">;
type Manifests = Pick<LoadedManifests, "demands">;

interface StrandedQueue {
  /** `PROGRAM-REPLICA`. */
  readonly replica: string;
  readonly nodeId: string;
  readonly demand: string;
  readonly folder: string;
  /** Items that can still run: those without an outcome, and dead ones. */
  readonly unfinished: number;
}

/** The rosters of one run. */
export class QueueRosters {
  readonly #replicas: readonly Replica[];
  readonly #leftBehind: readonly StrandedQueue[];
  /** Nodes are never removed: a sidecar retains its items for a while after it loses the Demand. */
  readonly #nodes = new Map<string, Set<string>>();

  /** Reads the disks, so call it before any sidecar starts. */
  constructor(
    { persistentFolder, folder }: Pick<RunContext, "persistentFolder" | "folder">,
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
      const queues = readQueues(path, (demand) => !this.#isRead({ replica, demand }, manifests));
      return [...queues].flatMap(([demand, items]) => {
        if (items.size === 0) return [];
        const unfinished = [...items.values()].filter(canStillRun).length;
        return { replica, nodeId: `${replica}.${folder.hash8}`, demand, folder: path, unfinished };
      });
    });
  }

  /** Applies new manifests, and returns the roster of each Demand. */
  update(manifests: Manifests): ReadonlyMap<string, Roster> {
    const stranded = this.#stranded(manifests);
    const rosters = manifests.demands.map(({ resource }) => {
      const { metadata } = resource;
      const nodes = this.#nodes.get(metadata.name) ?? new Set<string>();
      this.#nodes.set(metadata.name, nodes);
      for (const replica of this.#replicas) {
        if (hasDemand(replica, resource)) nodes.add(replica.nodeId);
      }
      const own = stranded.filter(({ demand }) => demand === metadata.name);
      const roster = { nodes: [...nodes], stranded: own.map(({ nodeId }) => nodeId) };
      return [metadata.name, roster] as const;
    });
    return new Map(rosters);
  }

  /** A warning for each stranded queue with unfinished items. */
  warnings(manifests: Manifests): string[] {
    return this.#stranded(manifests)
      .filter(({ unfinished }) => unfinished > 0)
      .map(
        ({ replica, demand, folder, unfinished }) =>
          `The queue of the Demand ${demand} at ${replica} is stranded: no sidecar reads its ` +
          `unfinished items (${unfinished}) from the disk. They continue when ${replica} runs ` +
          "with this Demand and `durability: Disk` again. To give up all queues of " +
          `${replica}, stop spillway up and delete "${folder}".`,
      );
  }

  #stranded(manifests: Manifests): readonly StrandedQueue[] {
    return this.#leftBehind.filter((queue) => !this.#isRead(queue, manifests));
  }

  #isRead(queue: Pick<StrandedQueue, "replica" | "demand">, { demands }: Manifests): boolean {
    const replica = this.#replicas.find(({ name }) => name === queue.replica);
    const demand = demands.find(({ resource }) => resource.metadata.name === queue.demand);
    if (replica === undefined || demand === undefined) return false;
    return isOnDisk(demand) && hasDemand(replica, demand.resource);
  }
}

function canStillRun(record: Uint8Array): boolean {
  const { outcome, state } = fromBinary(ItemSchema, record);
  return outcome === undefined || state === "dead";
}
