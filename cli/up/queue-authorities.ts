/**
 * `spillway up` as the authority of replicated queues (runtime/pure/term-authority.ts). The other
 * end of its socket is sidecar/process/authority-socket.ts.
 */
import { createServer, type Server, type Socket } from "node:net";
import { selects } from "../../resources/index.ts";
import type { DemandPod, Member, TermDecision } from "../../runtime/pure/queue-term.ts";
import {
  type NoticeLine,
  type StatusLine,
  TermAuthority,
} from "../../runtime/pure/term-authority.ts";
import { LineSplitter } from "./line-splitter.ts";
import type { LoadedManifests } from "./load-folder.ts";
import type { Output } from "./output.ts";
import type { ReplicaPlan } from "./replica.ts";

type Replica = Pick<ReplicaPlan, "name" | "nodeId" | "labels" | "isRelief">;

interface Queue {
  readonly authority: TermAuthority;
  /** The replicas that have the Demand. */
  replicas: readonly Replica[];
  /** The notice that each sidecar got last. */
  readonly sent: WeakMap<Socket, string>;
}

/** The latest start of a sidecar. It has ended if its socket is closed. */
interface Sidecar extends Member {
  readonly socket: Socket;
  readonly startedAtMs: number;
}

/** How often an authority that waits for reports is asked again. */
const reviewPeriodMs = 250;

export class QueueAuthorities {
  readonly #output: Pick<Output, "event">;
  readonly #queues = new Map<string, Queue>();
  readonly #sidecars = new Map<string, Sidecar>();
  readonly #server: Server = createServer((socket) => this.#accept(socket));
  #timer: NodeJS.Timeout | undefined;

  constructor(output: Pick<Output, "event">) {
    this.#output = output;
  }

  /** Call it before any sidecar starts. */
  listen(socketPath: string): void {
    this.#server.listen(socketPath);
    this.#timer = setInterval(() => this.#decide(), reviewPeriodMs).unref();
  }

  /** Call it before the sidecars get their configuration. */
  configure({ demands }: Pick<LoadedManifests, "demands">, replicas: readonly Replica[]): void {
    // A Demand that was removed keeps its term, because its sidecars keep the queue for a while.
    for (const { resource } of demands) {
      const { metadata, spec } = resource;
      if (spec.queue.durability !== "Replicated") continue;
      const selected = replicas.filter((it) => !it.isRelief && selects(spec.selector, it.labels));
      const known = this.#queues.get(metadata.name);
      const queue = known ?? { authority: new TermAuthority(), sent: new WeakMap() };
      this.#queues.set(metadata.name, { ...queue, replicas: selected });
    }
    this.#decide();
  }

  close(): void {
    clearInterval(this.#timer);
    this.#queues.clear();
    this.#server.close();
    for (const { socket } of this.#sidecars.values()) socket.destroy();
  }

  #accept(socket: Socket): void {
    const lines = new LineSplitter((text) => {
      const { from, demand, status }: StatusLine = JSON.parse(text);
      if (this.#sidecars.get(from.nodeId)?.socket !== socket) {
        this.#sidecars.set(from.nodeId, { ...from, socket, startedAtMs: Date.now() });
      }
      this.#queues.get(demand)?.authority.heard(from, status);
      this.#decide();
    });
    socket.on("data", (chunk: Buffer) => lines.push(chunk));
    socket.on("error", () => {
      // The sidecar was killed. The event `close` follows.
    });
    socket.on("close", () => this.#decide());
  }

  #decide(): void {
    for (const [demand, { authority, replicas, sent }] of this.#queues) {
      authority.setPods(replicas.flatMap((it) => this.#podOf(it) ?? []));
      const decision = authority.decide(performance.now(), Date.now());
      if (decision !== undefined) {
        authority.stored(decision.term);
        this.#report(demand, decision, replicas);
      }
      const notice = authority.notice();
      if (notice === undefined) continue;
      const line = `${JSON.stringify({ demand, notice } satisfies NoticeLine)}\n`;
      for (const { nodeId } of replicas) {
        const socket = this.#sidecars.get(nodeId)?.socket;
        if (socket?.writable !== true || sent.get(socket) === line) continue;
        sent.set(socket, line);
        socket.write(line);
      }
    }
  }

  #podOf({ nodeId }: Replica): DemandPod | undefined {
    const sidecar = this.#sidecars.get(nodeId);
    if (sidecar === undefined) return undefined;
    const { incarnation, startedAtMs, socket } = sidecar;
    const state = socket.destroyed ? "ended" : "running";
    return { nodeId, incarnation, startedAtMs, state, canKeep: true, host: "" };
  }

  #report(demand: string, { term, cause }: TermDecision, replicas: readonly Replica[]): void {
    if (cause !== "oldReplica" && cause !== "empty") return;
    const name = replicas.find(({ nodeId }) => nodeId === term.primary.nodeId)?.name;
    const how = cause === "empty" ? "an empty queue" : "an older replica, without the last changes";
    const text = `the Demand ${demand} lost its primary and backup. ${name} continues with ${how}`;
    this.#output.event("warn", text);
  }
}
