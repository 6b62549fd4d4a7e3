/** A simulated Valkey, and the connections of the relief pods to it. */
import type { SessionRecord } from "../../../sidecar/sessions/store/records/index.ts";
import type {
  ServerEffect,
  ServerInput,
  ServerRequest,
  ServerResponse,
} from "../../../sidecar/sessions/protocol/backend.ts";
import type { SeededRandom } from "../../support/seeded-random.ts";
import type { World } from "../world.ts";
import { type Network, SimProcess } from "./network.ts";

/** A relief process, as the server's model needs it. */
export interface ServerClient {
  readonly process: SimProcess;
  handle(input: ServerInput): void;
}

/** The records, and each key with each tag that it has had. */
interface Data {
  readonly records: ReadonlyMap<string, SessionRecord>;
  readonly index: readonly (readonly [tag: string, key: string])[];
}

/** As in the real connection. */
const times = { checkPeriodMs: 500, commandMs: 2_000 };
const empty: Data = { records: new Map(), index: [] };

/**
 * A request may be delayed for any time, and still runs after its sender has given up or died. It
 * runs at whichever process serves then, as behind a proxy, so only a check shows a failover.
 */
export class SimServer {
  readonly process: SimProcess;
  /** Until then, writes that create a key are refused. */
  fullUntilMs = 0;
  /** Until then, requests fail. */
  downUntilMs = 0;
  /** Called when the next write is sent. It returns the time until which that write is held up. */
  onNextWrite: ((sender: SimProcess) => number) | undefined;
  readonly #world: World;
  readonly #network: Network;
  /** All states since the last loss, for a replica that lags. */
  #states: { readonly sinceMs: number; readonly data: Data }[] = [{ sinceMs: 0, data: empty }];
  #runs = 1;

  constructor(world: World, random: SeededRandom, network: Network) {
    this.process = new SimProcess("server", world, random);
    this.#world = world;
    this.#network = network;
  }

  get #data(): Data {
    return this.#states.at(-1)?.data ?? empty;
  }

  recordOf(key: string): SessionRecord | undefined {
    return this.#data.records.get(key);
  }

  /** Checks the server for a process that has just started, until it dies. */
  connect(client: ServerClient): void {
    const onChecked = (runId: string | undefined): void => {
      client.handle({ type: "server", runId });
      client.process.at(this.#world.nowMs + times.checkPeriodMs, () => this.connect(client));
    };
    this.#send(client, { run: () => `run-${this.#runs}`, onDone: onChecked });
  }

  request(client: ServerClient, { id, request }: ServerEffect): void {
    const onWrite = request.type === "store" ? this.onNextWrite : undefined;
    if (onWrite !== undefined) this.onNextWrite = undefined;
    this.#send<ServerResponse>(client, {
      run: () => this.#run(request),
      onDone: (response = { type: "failed" }) =>
        client.handle({ type: "serverResponse", id, response }),
      heldUntilMs: onWrite?.(client.process),
    });
  }

  /** A replica takes over, which lacks the latest writes. */
  failOver(lagMs: number): void {
    const atMs = this.#world.nowMs - lagMs;
    const state = this.#states.findLast(({ sinceMs }) => sinceMs <= atMs);
    this.#states = [{ sinceMs: 0, data: state?.data ?? empty }];
    this.#runs += 1;
  }

  /** FLUSHALL, which leaves no sign. */
  empty(): void {
    this.#states = [{ sinceMs: 0, data: empty }];
  }

  #send<T>(
    { process }: ServerClient,
    command: {
      readonly run: () => T;
      readonly onDone: (result?: T) => void;
      readonly heldUntilMs?: number | undefined;
    },
  ): void {
    const world = this.#world;
    const network = this.#network;
    const { life } = process;
    let isDone = false;
    const finish = (result?: T): void => {
      if (isDone) return;
      isDone = true;
      command.onDone(result);
    };
    process.at(world.nowMs + times.commandMs, finish);
    const arrivalMs = Math.max(network.arrivalMs(process, this.process), command.heldUntilMs ?? 0);
    world.at(arrivalMs, () => {
      const result = world.nowMs < this.downUntilMs ? undefined : command.run();
      process.at(network.arrivalMs(this.process, process), () => finish(result), life);
    });
  }

  #run(request: ServerRequest): ServerResponse {
    const { records, index } = this.#data;
    if (request.type === "load") return { type: "loaded", record: records.get(request.key) };
    if (request.type === "search") {
      const keys = index.filter(([tag]) => tag === request.tag).map(([, key]) => key);
      return { type: "keys", keys: [...new Set(keys)], next: undefined };
    }
    const { entry, over } = request;
    const [key, record] = entry;
    const found = records.get(key);
    if (!isSame(found, over)) return { type: "stored", result: "rejected" };
    const isFull = found === undefined && this.#world.nowMs < this.fullUntilMs;
    if (isFull) return { type: "stored", result: "full" };
    const data = {
      records: new Map(records).set(key, { ...record, formerTags: undefined }),
      index: [...index, ...(record.tags ?? []).map((tag) => [tag, key] as const)],
    };
    this.#states.push({ sinceMs: this.#world.nowMs, data });
    return { type: "stored", result: "stored" };
  }
}

function isSame(one: SessionRecord | undefined, other: SessionRecord | undefined): boolean {
  const [first, second] = [one, other].map((it) => [it?.term, it?.version, it?.expiresAtMs]);
  return JSON.stringify(first) === JSON.stringify(second);
}
