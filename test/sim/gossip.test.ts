/** Gossip between many nodes that know one address, in simulated time. */
import { create, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { GossipSchema } from "../../proto/gen/spillway/discovery/v1/gossip_pb.ts";
import {
  Gossip,
  type GossipEffect,
  type GossipInput,
  gossipLimits,
  type NeighbourEffect,
  NeighbourList,
} from "../../sidecar/peers/discovery/index.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { World } from "./world.ts";

interface SimNode {
  readonly id: string;
  readonly gossip: Gossip;
  readonly list: NeighbourList;
  readonly connected: Set<SimNode>;
  wanted: ReadonlySet<string>;
  sentBytes: number;
}

/** A node's address is its id. Connections that neither side wants are closed. */
class Network {
  readonly world = new World();
  readonly nodes = new Map<string, SimNode>();
  canReach: (one: string, other: string) => boolean = () => true;
  readonly #random = new SeededRandom(1);

  start(id: string, seed: string, isPassive = false): SimNode {
    const gossip = new Gossip({ nodeId: id, incarnation: 1, port: 1, isPassive }, this.#random);
    const list = new NeighbourList(id);
    const node: SimNode = {
      id,
      gossip,
      list,
      connected: new Set(),
      wanted: new Set(),
      sentBytes: 0,
    };
    this.nodes.set(id, node);
    this.handle(node, { type: "describe", description: { addresses: [id] } });
    this.handle(node, { type: "seeds", seeds: [{ host: seed, port: 1 }] });
    return node;
  }

  startMany(count: number): void {
    for (let index = 0; index < count; index += 1) this.start(`n${index}`, "n0");
    this.run(10_000);
  }

  run(durationMs: number): void {
    for (let passedMs = 0; passedMs < durationMs; passedMs += 125) {
      this.world.run(this.world.nowMs + 125, () => false);
      for (const node of this.nodes.values()) this.#tick(node);
    }
  }

  /** The number of nodes that list this one. */
  knowing(id: string): number {
    return [...this.nodes.values()].filter(({ list }) => list.neighbour(id) !== undefined).length;
  }

  handle(node: SimNode, input: GossipInput): void {
    for (const effect of node.gossip.handle(input, this.world.nowMs)) this.#perform(node, effect);
  }

  #reachable(from: SimNode, id: string): SimNode | undefined {
    return this.canReach(from.id, id) ? this.nodes.get(id) : undefined;
  }

  #tick(node: SimNode): void {
    const { nowMs } = this.world;
    this.#listChanged(node, node.list.advance(nowMs));
    for (const other of node.connected) {
      const isWanted = node.wanted.has(other.id) || other.wanted.has(node.id);
      if (isWanted && this.#reachable(node, other.id) === other) continue;
      node.connected.delete(other);
      this.handle(node, { type: "disconnected", nodeId: other.id });
    }
    for (const nodeId of node.wanted) {
      const other = this.#reachable(node, nodeId);
      if (other === undefined) this.handle(node, { type: "dialFailed", nodeId });
      else if (!node.connected.has(other)) this.#connect(node, other);
    }
    if (nowMs < node.gossip.nextDeadlineMs()) return;
    for (const effect of node.gossip.advance(nowMs)) this.#perform(node, effect);
  }

  #connect(one: SimNode, other: SimNode): void {
    for (const [near, far] of [[one, other] as const, [other, one] as const]) {
      near.connected.add(far);
      this.handle(near, { type: "connected", nodeId: far.id });
    }
  }

  #listChanged(node: SimNode, effects: readonly NeighbourEffect[]): void {
    for (const it of effects) {
      if (it.type === "vanished") this.handle(node, { type: "neighbourGone", nodeId: it.nodeId });
      if (it.type !== "appeared") continue;
      this.handle(node, { type: "neighbour", nodeId: it.neighbour.nodeId });
    }
  }

  #perform(node: SimNode, effect: GossipEffect): void {
    if (effect.type === "want") node.wanted = effect.nodeIds;
    else if (effect.type === "report") {
      this.#listChanged(node, node.list.handle(effect.input, this.world.nowMs));
    } else if (effect.type === "probe") {
      const { endpoint } = effect;
      const nodeId = this.#reachable(node, endpoint.host)?.id;
      this.world.after(50, () => this.handle(node, { type: "probed", endpoint, nodeId }));
    } else if (effect.type === "send") {
      const { to, rumors } = effect;
      // Only the seed, which has the most connections, is measured.
      const measured = node.id === "n0" ? [...rumors] : [];
      node.sentBytes += toBinary(GossipSchema, create(GossipSchema, { rumors: measured })).length;
      this.world.after(20, () => {
        const peer = this.#reachable(node, to);
        if (peer !== undefined) this.handle(peer, { type: "received", from: node.id, rumors });
      });
    }
  }
}

test("200 nodes learn of a new one within 10 s, and forget a dead one within 30 s", () => {
  const network = new Network();
  network.startMany(200);
  const bytesPerSecond = (network.nodes.get("n0")?.sentBytes ?? Infinity) / 10;
  expect(bytesPerSecond).toBeLessThan((gossipLimits.roundBytes * 1_000) / gossipLimits.roundMs);
  network.start("new", "n7");
  network.run(10_000);
  expect(network.knowing("new")).toBe(200);
  network.nodes.delete("n50");
  network.run(30_000);
  expect(network.knowing("n50")).toBe(0);
  expect([...network.nodes.keys()].filter((id) => network.knowing(id) !== 199)).toEqual([]);
});

test("the two sides of a long partition find each other again", () => {
  const network = new Network();
  network.startMany(20);
  network.canReach = (one, other) => one.length === other.length;
  network.run(60_000);
  expect(network.knowing("n15")).toBe(9);
  network.canReach = () => true;
  network.run(15_000);
  expect(network.knowing("n15")).toBe(19);
});

test("a node that stops gracefully is removed at once, with its services", () => {
  const network = new Network();
  network.startMany(20);
  const leaving = network.start("leaving", "n3");
  network.handle(leaving, { type: "describe", description: { services: ["relief/web"] } });
  network.run(5_000);
  expect(network.nodes.get("n9")?.gossip.nodesWith("relief/web")).toEqual(["leaving"]);
  network.handle(leaving, { type: "stop" });
  network.nodes.delete("leaving");
  network.run(2_000);
  expect(network.knowing("leaving")).toBe(0);
  expect(network.nodes.get("n9")?.gossip.nodesWith("relief/web")).toEqual([]);
});

test("a passive node learns of all nodes through its seed, and no node learns of it", () => {
  const network = new Network();
  network.startMany(20);
  const passive = network.start("passive", "n3", true);
  network.run(40_000);
  expect(passive.list.neighbours()).toHaveLength(20);
  expect([...passive.connected].map(({ id }) => id)).toEqual(["n3"]);
  expect(network.knowing("passive")).toBe(0);
});
