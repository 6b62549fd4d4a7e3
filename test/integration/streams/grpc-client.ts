/** `Produce` and `Work` through grpc-js, which shares no code with the sidecar. */
import { create, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import {
  type ChannelOptions,
  Client,
  type ClientDuplexStream,
  credentials,
  Metadata,
  status,
} from "@grpc/grpc-js";
import { onTestFinished } from "vitest";
import {
  type ProduceCommandSchema,
  type ProduceEvent,
  ProduceRequestSchema,
  ProduceResponseSchema,
  type WorkCommandSchema,
  type WorkEvent,
  WorkRequestSchema,
  WorkResponseSchema,
} from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import { eventually } from "../../support/eventually.ts";

/** One command of a producer. */
export type ProduceKind = MessageInitShape<typeof ProduceCommandSchema>["kind"];
/** One command of a worker. */
export type WorkKind = MessageInitShape<typeof WorkCommandSchema>["kind"];

/** A stream of a producer. */
export type ProducerCall = GrpcCall<ProduceKind, ProduceEvent["kind"]>;
/** A stream of a worker. */
export type WorkerCall = GrpcCall<WorkKind, WorkEvent["kind"]>;

/** A method as a client sees it. */
export interface ClientMethod<Command, Event> {
  readonly path: string;
  encode(commands: readonly Command[]): Uint8Array;
  decode(message: Uint8Array): Event[];
}

/** `WorkService.Produce`. */
export const produce: ClientMethod<ProduceKind, ProduceEvent["kind"]> = {
  path: "/spillway.app.v1.WorkService/Produce",
  encode(kinds) {
    const commands = kinds.map((kind) => ({ kind }));
    return toBinary(ProduceRequestSchema, create(ProduceRequestSchema, { commands }));
  },
  decode: (message) => fromBinary(ProduceResponseSchema, message).events.map(({ kind }) => kind),
};

/** `WorkService.Work`. */
export const work: ClientMethod<WorkKind, WorkEvent["kind"]> = {
  path: "/spillway.app.v1.WorkService/Work",
  encode(kinds) {
    const commands = kinds.map((kind) => ({ kind }));
    return toBinary(WorkRequestSchema, create(WorkRequestSchema, { commands }));
  },
  decode: (message) => fromBinary(WorkResponseSchema, message).events.map(({ kind }) => kind),
};

/** How a stream has ended. */
export interface CallEnd {
  /** gRPC's name of the status, such as `OK`. */
  readonly status: string;
  /** The trailer `spillway-code`. */
  readonly code: string | undefined;
  readonly message: string;
}

/** Connects to `unix:PATH` or `HOST:PORT` until the test ends. Its calls share one connection. */
export function grpcClient(target: string, options: ChannelOptions = {}): Client {
  const client = new Client(target, credentials.createInsecure(), {
    "grpc.max_receive_message_length": 16 * 1_048_576,
    "grpc.use_local_subchannel_pool": 1,
    "grpc.enable_http_proxy": 0,
    "grpc.enable_retries": 0,
    ...options,
  });
  onTestFinished(() => client.close());
  return client;
}

type Tagged = { readonly case: string | undefined; readonly value?: unknown };
type ValueOf<Event, Case> = Event extends { case: Case; value: infer Value } ? Value : never;

/** One stream. Until `read` is called, it takes only the first message from its connection. */
export class GrpcCall<Command, Event extends Tagged> {
  /** All events so far. */
  readonly events: Event[] = [];
  /** Resolves after the last event has been read. */
  readonly ended: Promise<CallEnd>;
  readonly #method: ClientMethod<Command, Event>;
  readonly #call: ClientDuplexStream<Uint8Array, Buffer>;
  readonly #readNext: (size: number) => void;

  constructor(client: Client, method: ClientMethod<Command, Event>, token?: string) {
    const metadata = new Metadata();
    if (token !== undefined) metadata.set("authorization", `Bearer ${token}`);
    this.#method = method;
    this.#call = client.makeBidiStreamRequest(
      method.path,
      (message: Uint8Array) => Buffer.from(message),
      (message) => message,
      metadata,
    );
    this.#call.on("error", () => undefined);
    // grpc-js applies flow control only after a first read, and then reads 16 messages ahead.
    this.#readNext = this.#call._read.bind(this.#call);
    this.#readNext(1);
    this.#call._read = () => undefined;
    this.ended = new Promise((resolve) => {
      this.#call.on("status", ({ code, details, metadata: trailers }) => {
        const [own] = trailers.get("spillway-code");
        const end = { status: status[code] ?? "", code: own?.toString(), message: details };
        setImmediate(resolve, end);
      });
    });
    onTestFinished(() => this.cancel());
  }

  /** Reads all events from now on. */
  read(onEvent?: (event: Event) => void): this {
    this.#call._read = this.#readNext;
    if (this.#call.readableLength > 0) this.#readNext(1);
    this.#call.on("data", (message: Buffer) => {
      for (const event of this.#method.decode(message)) {
        this.events.push(event);
        onEvent?.(event);
      }
    });
    return this;
  }

  /** Sends one message. */
  send(...commands: Command[]): this {
    return this.sendBytes(this.#method.encode(commands));
  }

  sendBytes(message: Uint8Array): this {
    this.#call.write(message);
    return this;
  }

  halfClose(): Promise<CallEnd> {
    this.#call.end();
    return this.ended;
  }

  /** Resets the stream, as the death of the program would. */
  cancel(): void {
    this.#call.cancel();
  }

  /** The events of one kind so far. */
  all<Case extends Event["case"]>(name: Case): ValueOf<Event, Case>[] {
    const events = this.events.filter((event) => event.case === name);
    return events.map(({ value }) => value as ValueOf<Event, Case>);
  }

  /** Waits until at least `count` events of one kind have come. @returns all of them. */
  async take<Case extends Event["case"]>(name: Case, count: number) {
    const what = `the arrival of ${count} × ${name}`;
    await eventually(() => this.all(name).length >= count, { what, intervalMs: 2 });
    return this.all(name);
  }

  /** Waits for the event of one kind with this index, from 0. */
  async nth<Case extends Event["case"]>(name: Case, index = 0): Promise<ValueOf<Event, Case>> {
    return (await this.take(name, index + 1))[index] as ValueOf<Event, Case>;
  }
}
