/**
 * A sidecar's link to `spillway up`, which grants the terms of replicated queues. Both write lines
 * of JSON. The socket is in a folder that only their user can open, so they trust each other.
 *
 * `up` takes the end of the connection as proof that the sidecar has ended. So only the end of the
 * process closes it, and it is never made again: without `up`, the sidecar stops anyway.
 */
import { connect, type Socket } from "node:net";
import { createInterface } from "node:readline";
import type { Member } from "../../runtime/pure/queue-term.ts";
import type {
  AuthorityLink,
  NoticeLine,
  PodStatus,
  StatusLine,
  TermNotice,
} from "../../runtime/pure/term-authority.ts";

export class AuthoritySocket implements AuthorityLink {
  readonly #path: string;
  readonly #listeners = new Map<string, (notice: TermNotice) => void>();
  readonly #notices = new Map<string, TermNotice>();
  readonly #unsent = new Map<string, PodStatus>();
  #self: Member | undefined;
  #socket: Socket | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  /** Call it when the node has its incarnation. Statuses wait until then. */
  open(self: Member): void {
    this.#self = self;
    for (const [demand, status] of this.#unsent) this.send(demand, status);
    this.#unsent.clear();
  }

  send(demand: string, status: PodStatus): void {
    if (this.#self === undefined) {
      this.#unsent.set(demand, status);
      return;
    }
    const line: StatusLine = { from: this.#self, demand, status };
    this.#socket ??= this.#connect();
    this.#socket.write(`${JSON.stringify(line)}\n`);
  }

  watch(demand: string, listener: (notice: TermNotice) => void): () => void {
    this.#listeners.set(demand, listener);
    queueMicrotask(() => {
      this.#notify(demand);
    });
    return () => {
      if (this.#listeners.get(demand) === listener) this.#listeners.delete(demand);
    };
  }

  #connect(): Socket {
    const socket = connect(this.#path).unref();
    createInterface({ input: socket })
      .on("line", (text) => {
        const { demand, notice }: NoticeLine = JSON.parse(text);
        this.#notices.set(demand, notice);
        this.#notify(demand);
      })
      .on("error", () => {
        // `up` has ended. The parent pipe reports that, and the sidecar stops.
      });
    return socket;
  }

  #notify(demand: string): void {
    const notice = this.#notices.get(demand);
    if (notice !== undefined) this.#listeners.get(demand)?.(notice);
  }
}
