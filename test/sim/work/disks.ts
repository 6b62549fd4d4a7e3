/** What simulated nodes have on their disks, by tickets: it is there after a crash. */
import type { HandOverEffect, HandOverInput } from "../../../sidecar/work/engine/index.ts";
import type { World } from "../world.ts";
import type { SimNode } from "./sim-node.ts";

type RestoredItem = Extract<HandOverInput, { readonly type: "restored" }>["items"][number];

export class Disks {
  readonly #disks = new Map<string, Map<string, RestoredItem>>();
  /** Tickets by the numbers that a start has for them. */
  readonly #names = new WeakMap<SimNode, Map<string, string>>();

  readonly #world: World;
  /** When the last write of a node ends. */
  readonly #endsAtMs = new WeakMap<SimNode, number>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Acts after a while, and after what was asked for before. */
  inOrder(node: SimNode, afterMs: number, act: () => void): void {
    const atMs = Math.max(this.#world.nowMs + afterMs, this.#endsAtMs.get(node) ?? 0);
    this.#endsAtMs.set(node, atMs);
    this.#world.at(atMs, act);
  }

  write(
    node: SimNode,
    demand: string,
    { records, isSnapshot }: Extract<HandOverEffect, { readonly type: "writeLog" }>,
    nowMs: number,
  ): void {
    const disk = this.#diskOf(node, demand);
    if (isSnapshot) disk.clear();
    const names = this.#names.get(node) ?? new Map<string, string>();
    this.#names.set(node, names);
    for (const { sequence, item: record } of records) {
      const name = `${demand} ${String(sequence)}`;
      const ticket = record?.ticket ?? names.get(name) ?? "";
      names.set(name, ticket);
      disk.delete(ticket);
      if (record !== undefined) disk.set(ticket, { record, recordedAtMs: nowMs, lease: undefined });
    }
  }

  /** Gives a queue what an earlier start left. Like the log, it does not sort the items. */
  restore(node: SimNode, demand: string): void {
    const items = [...this.#diskOf(node, demand).values()];
    const { pump, observed } = node.demands.get(demand) ?? {};
    if (items.length > 0) pump?.handle({ type: "restored", items });
    const names = items.map(({ record: { ticket } }) => {
      const name = `${demand} ${String(observed?.queue.adoptedRecordSequence(ticket))}`;
      return [name, ticket] as const;
    });
    this.#names.set(node, new Map(names));
  }

  #diskOf(node: SimNode, demand: string): Map<string, RestoredItem> {
    const key = `${node.self.nodeId}/${demand}`;
    const disk = this.#disks.get(key) ?? new Map<string, RestoredItem>();
    this.#disks.set(key, disk);
    return disk;
  }
}
