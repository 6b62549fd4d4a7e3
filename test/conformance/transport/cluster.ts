/** Runs a few nodes on one harness, and records the events of their connections. */
import { silentLogger } from "../../../runtime/index.ts";
import {
  type RawConnection,
  ConnectionManager,
  type DialTarget,
  type DataStream,
  type PeerConnection,
  type ConnectionEnd,
  type TransportOptions,
} from "../../../sidecar/peers/transport/index.ts";
import type { HarnessNode, TransportHarness } from "./harness.ts";

/** A node that listens. */
export interface TestNode {
  readonly nodeId: string;
  readonly transport: ConnectionManager;
  /** Sessions that others dialled, oldest first. */
  readonly accepted: PeerConnection[];
  /** Ends of all connections, accepted and dialled through `Cluster.dial`. */
  readonly ends: ConnectionEnd[];
  readonly address: { readonly host: string; readonly port: number };
}

/** Differences of a node from the usual one. */
export type NodeOptions = Partial<Omit<TransportOptions, "local">> & {
  readonly clusterId?: string;
  readonly namespace?: string;
  readonly incarnation?: number;
  /** What it says in HELLO, where that differs from its certificate. */
  readonly claims?: Partial<HarnessNode>;
};

export class Cluster {
  readonly harness: TransportHarness;
  readonly nodes: TestNode[] = [];
  readonly #strangers: RawConnection[] = [];

  constructor(harness: TransportHarness) {
    this.harness = harness;
  }

  async node(nodeId: string, options: NodeOptions = {}): Promise<TestNode> {
    const { clusterId = "test", namespace = "default", incarnation = 1, claims, ...rest } = options;
    const { clock, timers, ticks, listenHost } = this.harness;
    const name = { clusterId, namespace, nodeId };
    const factory = await this.harness.factoryOf(name);
    const transport = new ConnectionManager(
      { factory, clock, timers, ticks, logger: silentLogger },
      { ...rest, local: { ...name, incarnation, ...claims } },
    );
    const accepted: PeerConnection[] = [];
    const ends: ConnectionEnd[] = [];
    transport.onConnection((connection) => {
      accepted.push(connection);
      connection.onClosed((end) => ends.push(end));
    });
    const address = await transport.listen({ host: listenHost, port: 0 });
    const node = { nodeId, transport, accepted, ends, address };
    this.nodes.push(node);
    return node;
  }

  /** Dials and waits for the connection. */
  async dial(from: TestNode, to: TestNode, nodeId = to.nodeId): Promise<PeerConnection> {
    const target = await this.target(from, to, nodeId);
    const connection = await this.settle(from.transport.dial(target));
    connection.onClosed((end) => from.ends.push(end));
    return connection;
  }

  async target(from: TestNode, to: TestNode, nodeId = to.nodeId): Promise<DialTarget> {
    return this.harness.route(from.nodeId, { nodeId, ...to.address });
  }

  /** Lets time pass until a promise is settled. */
  async settle<T>(promise: Promise<T>, withinMs = 8_000): Promise<T> {
    let done = false;
    const mark = (): void => {
      done = true;
    };
    promise.then(mark, mark);
    await this.harness.until(() => done, withinMs, "the promise is settled");
    return promise;
  }

  /** @returns the code of the rejection. */
  async refusal(promise: Promise<unknown>): Promise<string> {
    try {
      await this.settle(promise);
    } catch (error) {
      const typed = error instanceof Error && "code" in error;
      return typed ? String(error.code) : `not typed: ${String(error)}`;
    }
    return "no refusal";
  }

  /** Two nodes with an open connection, and one data stream that both sides have. */
  async pair(options: NodeOptions = {}): Promise<Pair> {
    const a = await this.node("a", options);
    const b = await this.node("b", options);
    const dialled = await this.dial(a, b);
    await this.harness.until(() => b.accepted.length === 1, 5_000, "b accepts");
    return this.openStreams(a, b, dialled);
  }

  /** Opens a stream on a connection of a to b. */
  async openStreams(a: TestNode, b: TestNode, dialled: PeerConnection): Promise<Pair> {
    const accepted = b.accepted.at(-1);
    if (accepted === undefined) throw new Error("b has accepted nothing");
    const arrived: DataStream[] = [];
    accepted.onStream((stream) => arrived.push(stream));
    const stream = dialled.openStream();
    // A stream may show only once something was written on it.
    stream.send(0, new Uint8Array(0));
    await this.harness.until(() => arrived.length === 1, 5_000, "the stream arrives");
    const [other] = arrived;
    if (other === undefined) throw new Error("no stream");
    return { a, b, dialled, accepted, near: stream, far: other };
  }

  /** A bare raw connection to a node, for what no PeerConnection would send. */
  async stranger(to: TestNode, nodeId = "z"): Promise<RawConnection> {
    const factory = await this.harness.factoryOf({
      clusterId: "test",
      namespace: "default",
      nodeId,
    });
    const target = await this.harness.route(nodeId, { nodeId: to.nodeId, ...to.address });
    const raw = await this.settle(factory.dial(target, new AbortController().signal));
    this.#strangers.push(raw);
    return raw;
  }

  async close(): Promise<void> {
    // They know no GOODBYE: a node would wait for each until it cuts the connection.
    for (const stranger of this.#strangers) stranger.close("test over");
    await this.settle(Promise.all(this.nodes.map((node) => node.transport.close("test over"))));
    await this.harness.close();
  }
}

/** Two nodes, their connection and a stream of it. */
export interface Pair {
  readonly a: TestNode;
  readonly b: TestNode;
  /** The connection as a has it; a dialled. */
  readonly dialled: PeerConnection;
  readonly accepted: PeerConnection;
  /** The stream at a. */
  readonly near: DataStream;
  /** The stream at b. */
  readonly far: DataStream;
}

/** What a stream received: channel and bytes, copied. */
export function record(stream: DataStream): { channel: number; message: Uint8Array }[] {
  const messages: { channel: number; message: Uint8Array }[] = [];
  stream.onMessage((channel, message) => {
    messages.push({ channel, message: message.slice() });
  });
  return messages;
}

/** Bytes that can be told apart from any others: a pattern that starts at `seed`. */
export function patterned(sizeBytes: number, seed: number): Uint8Array {
  const bytes = new Uint8Array(sizeBytes);
  for (let i = 0; i < sizeBytes; i++) bytes[i] = (seed + i * 7 + (i >>> 8)) & 0xff;
  return bytes;
}
