/**
 * The port-forward protocol over a WebSocket. Each message begins with a channel number: 0 carries
 * data in both directions, and 1 carries errors. The pod's first message on each channel begins
 * with the port, in two bytes.
 *
 * Source: k8s.io/kubelet, `portforward/websocket.go` (v4.channel.k8s.io).
 */
import { Duplex } from "node:stream";

/** The WebSocket subprotocols, in order of preference. */
export const forwardProtocols = ["v4.channel.k8s.io"] as const;

/** The part of a WebSocket that is used here. */
export interface MessageSocket {
  send(data: Uint8Array, sent: (error?: Error | null) => void): void;
  /** Pauses reading. */
  pause(): void;
  resume(): void;
  close(): void;
  /** Closes without the closing handshake. */
  terminate(): void;
  onMessage(listener: (message: Uint8Array) => void): void;
  onClose(listener: (reason: string) => void): void;
}

const dataChannel = 0;
const errorChannel = 1;
const portBytes = 2;
/** A longer error message is truncated. */
const maxErrorLength = 2_000;

/** One forwarded connection as a byte stream. A message on the error channel destroys it. */
export class ForwardStream extends Duplex {
  readonly #socket: MessageSocket;
  /** The channels whose port prefix has been received. */
  readonly #openedChannels = new Set<number>();
  #errorMessage = "";

  /** @param toError Converts the pod's error message, or the reason for an abnormal close. */
  constructor(socket: MessageSocket, toError: (message: string) => Error) {
    super();
    this.#socket = socket;
    socket.onMessage((message) => {
      this.#onMessage(message);
    });
    socket.onClose((reason) => {
      if (this.#errorMessage !== "") this.destroy(toError(this.#errorMessage));
      else if (reason !== "") this.destroy(toError(reason));
      else this.push(null);
    });
  }

  override _read(): void {
    this.#socket.resume();
  }

  override _write(
    chunk: Uint8Array,
    _encoding: BufferEncoding,
    done: (error?: Error | null) => void,
  ): void {
    const message = new Uint8Array(chunk.length + 1);
    message[0] = dataChannel;
    message.set(chunk, 1);
    this.#socket.send(message, done);
  }

  /** The protocol has no half-close. */
  override _final(done: (error?: Error | null) => void): void {
    this.#socket.close();
    done();
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    this.#socket.terminate();
    done(error);
  }

  #onMessage(message: Uint8Array): void {
    const [channel] = message;
    if (channel !== dataChannel && channel !== errorChannel) return;
    const skip = this.#openedChannels.has(channel) ? 0 : portBytes;
    this.#openedChannels.add(channel);
    const rest = message.subarray(1 + skip);
    if (rest.length === 0) return;
    if (channel === dataChannel) {
      if (!this.push(rest)) this.#socket.pause();
      return;
    }
    this.#errorMessage = (this.#errorMessage + new TextDecoder().decode(rest)).slice(
      0,
      maxErrorLength,
    );
    // The kubelet sends one error and then leaves the connection open.
    this.#socket.close();
  }
}
