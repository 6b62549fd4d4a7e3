/**
 * Bodies of requests, within bounds: of one, of all at once, and of the time that one takes. A body
 * that has come whole takes nobody's place; one that is still on its way gives it up, the oldest
 * of the network with most bytes first, so that who sends slowly or much keeps nobody out.
 */
import type { IncomingMessage } from "node:http";
import { setImmediate as nextTurn, setTimeout as rest } from "node:timers/promises";
import type { Timers } from "../../../runtime/index.ts";
import { networkOf } from "../../../runtime/pure/client-network.ts";
import { JoinedBytes } from "../../../runtime/pure/joined-bytes.ts";
import { FairLines } from "../../../runtime/pure/fair-lines.ts";

/** An ordinary pod is judged in less, ms. */
const longMs = 2;

/** Bounds of a reader. How many bodies there are is bounded by the listener's connections. */
export interface BodyBounds {
  /** Of one body. */
  readonly maxBodyBytes: number;
  /** Of all the bodies that are on their way. */
  readonly maxBytesAtOnce: number;
  /** From a request's headers to its last byte. */
  readonly bodyTimeoutMs: number;
}

/** What became of a body. */
export type ReadBody =
  | { readonly type: "whole"; readonly bytes: Uint8Array }
  | { readonly type: "tooLong" | "late" | "busy"; readonly sentence: string }
  /** The connection ended first: nobody waits for an answer. */
  | { readonly type: "broken" };

/** A body on its way. */
interface Arriving {
  readonly bytes: JoinedBytes;
  readonly network: string;
  /** Only the first call counts. */
  readonly end: (read: ReadBody) => void;
}

/** A place in the line. It is empty once its body has ended, and so keeps no request. */
interface Place {
  body?: Arriving;
}

/** Reads bodies. */
export class BodyReader {
  readonly #bounds: BodyBounds;
  readonly #timers: Timers;
  /** In the order in which they began. */
  readonly #arriving = new Set<Arriving>();
  #heldBytes = 0;
  /** Whole bodies that have not been handed out. */
  readonly #whole = new FairLines<Place>();
  #isHandingOut = false;

  constructor(bounds: BodyBounds, timers: Timers) {
    this.#bounds = bounds;
    this.#timers = timers;
  }

  /**
   * Reads one to its end, or says why not. Never rejects. Hundreds may be whole at once, and each
   * takes a while to judge: they are handed out a turn each, so that all else goes on in between,
   * and those of one network wait for each other.
   * @param address whose it is.
   */
  async read(request: IncomingMessage, address = ""): Promise<ReadBody> {
    return await new Promise((resolve) => {
      // It holds the promise, and so the body. Node keeps the last request of an idle connection.
      let settle: typeof resolve | undefined = resolve;
      const place: Place = {};
      const { socket } = request;
      const take = (chunk: Uint8Array): void => {
        this.#take(body, chunk);
      };
      const body: Arriving = {
        bytes: new JoinedBytes(),
        network: networkOf(address),
        end: (read) => {
          if (!this.#arriving.delete(body)) return;
          place.body = undefined;
          socket.off("close", broken);
          this.#heldBytes -= body.bytes.length;
          // Whoever listens for the connection's end keeps the body until then.
          body.bytes.clear();
          cancel();
          // What still comes is dropped: kept unread, it would take a hundred times its size.
          request.off("data", take).resume();
          settle?.(read);
          settle = undefined;
        },
      };
      this.#arriving.add(body);
      const cancel = this.#limitTime(body);
      const broken = (): void => {
        body.end({ type: "broken" });
      };
      // Without an encoding set, a request gives bytes.
      request.on("data", take);
      request.once("end", () => {
        if (!this.#arriving.delete(body)) return;
        // Behind those that are still on their way: they give up their places first.
        this.#arriving.add(body);
        cancel();
        request.off("close", broken);
        place.body = body;
        this.#whole.add(body.network, place);
        if (!this.#isHandingOut) void this.#handOut();
      });
      // Without a listener the error of a connection that breaks later would end the process.
      request.on("error", broken).on("close", broken);
      // A whole request does not hear of the end of its connection.
      socket.on("close", broken);
    });
  }

  async #handOut(): Promise<void> {
    this.#isHandingOut = true;
    while (!this.#whole.isEmpty) {
      await nextTurn();
      const beganMs = performance.now();
      this.#handOutNext();
      // By then it is judged. Node accepts one connection in a turn, so there must be short turns.
      await new Promise((resolve) => process.nextTick(resolve));
      const tookMs = performance.now() - beganMs;
      if (tookMs > longMs) await rest(tookMs);
    }
    this.#isHandingOut = false;
  }

  #handOutNext(): void {
    let body: Arriving | undefined;
    while (body === undefined && !this.#whole.isEmpty) body = this.#whole.next()?.body;
    body?.end({ type: "whole", bytes: body.bytes.all });
  }

  #take(body: Arriving, chunk: Uint8Array): void {
    const { maxBodyBytes, maxBytesAtOnce } = this.#bounds;
    body.bytes.add(chunk);
    this.#heldBytes += chunk.length;
    if (body.bytes.length > maxBodyBytes) {
      body.end({ type: "tooLong", sentence: `the review is over ${maxBodyBytes} bytes` });
    }
    while (this.#heldBytes > maxBytesAtOnce) {
      const oldest = this.#firstToGo() ?? body;
      const what = `${maxBytesAtOnce} bytes of reviews are on their way, this one for the longest time`;
      oldest.end({ type: "busy", sentence: `${what}; ask again in a second` });
    }
  }

  #firstToGo(): Arriving | undefined {
    const held = new Map<string, number>();
    for (const { network, bytes } of this.#arriving) {
      held.set(network, (held.get(network) ?? 0) + bytes.length);
    }
    const most = Math.max(...held.values());
    return [...this.#arriving].find(({ network }) => held.get(network) === most);
  }

  /**
   * In two halves: after a moment in which this process stood still, what has come meanwhile is
   * read before the second half is over.
   */
  #limitTime(body: Arriving): () => void {
    const { bodyTimeoutMs } = this.#bounds;
    const halfMs = bodyTimeoutMs / 2;
    let cancel = this.#timers.after(halfMs, () => {
      cancel = this.#timers.after(halfMs, () => {
        body.end({ type: "late", sentence: `the review took over ${bodyTimeoutMs} ms to come` });
      });
    });
    return () => {
      cancel();
    };
  }
}
