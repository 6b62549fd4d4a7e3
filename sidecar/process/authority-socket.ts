/**
 * A sidecar's connection to `spillway up`, which grants the terms of replicated queues. Both write
 * lines of protobuf JSON: the sidecar its `Member` and then each `QueueStatus`, and `up` each
 * `TermNotice`. A Demand's name stands for its uid. The socket is in a folder that only their user
 * can open, so they trust each other.
 *
 * `up` treats a closed connection as proof that the sidecar has exited. So the sidecar leaves it
 * open until it exits, and never reconnects: without `up`, it stops anyway.
 */
import { connect, type Socket } from "node:net";
import { createInterface } from "node:readline";
import { create, fromJsonString, toJsonString } from "@bufbuild/protobuf";
import {
  QueueStatusSchema,
  TermNoticeSchema,
} from "../../proto/gen/spillway/control/v1/control_pb.ts";
import { MemberSchema } from "../../proto/gen/spillway/queues/v1/replication_pb.ts";
import type { Member } from "../terms/queue-term.ts";
import type { AuthorityLink, PodStatus, TermNotice } from "../terms/term-authority.ts";
import { noticeFromMessage, statusToMessage } from "../terms/term-messages.ts";

export class AuthoritySocket implements AuthorityLink {
  readonly #path: string;
  readonly #listeners = new Map<string, (notice: TermNotice) => void>();
  readonly #notices = new Map<string, TermNotice | undefined>();
  readonly #unsent = new Map<string, PodStatus>();
  #socket: Socket | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  get hasEnded(): boolean {
    return this.#socket?.readable === false;
  }

  /**
   * Call it when the node has its incarnation. Statuses wait until then. A sidecar without a Demand
   * connects too, so that it can be named a standby.
   */
  open(self: Member): void {
    this.#socket = this.#connect(self);
    for (const [demand, status] of this.#unsent) this.send(demand, status);
    this.#unsent.clear();
  }

  send(demand: string, status: PodStatus): void {
    if (this.#socket === undefined) {
      this.#unsent.set(demand, status);
      return;
    }
    // Only interim pods depend on the state, and `up` starts none. It refuses unknown fields.
    const { hasState: _hasState, ...report } = status.report;
    const message = statusToMessage(demand, { ...status, report });
    this.#socket.write(`${toJsonString(QueueStatusSchema, message)}\n`);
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

  #connect(self: Member): Socket {
    const socket = connect(this.#path).unref();
    socket.write(`${toJsonString(MemberSchema, create(MemberSchema, self))}\n`);
    createInterface({ input: socket })
      .on("line", (text) => {
        const message = fromJsonString(TermNoticeSchema, text);
        this.#notices.set(message.demandUid, noticeFromMessage(message));
        this.#notify(message.demandUid);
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
