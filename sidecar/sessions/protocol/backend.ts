/** The port through which a relief pod reaches the records of its tier. */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { RingResponse, View } from "../ring/index.ts";
import type { Entry, SessionRecord } from "../store/records/index.ts";
import type { CallResult, KeysResult, SearchCall } from "./messages.ts";

/** A request of the primary. Each gets one `loaded` or `stored`, but never during its own call. */
export type BackendRequest = LoadRequest | StoreRequest;

/** Reads the record of a key. */
export interface LoadRequest {
  readonly type: "load";
  readonly key: string;
  readonly term: number;
}

/** Writes a record. */
export interface StoreRequest {
  readonly type: "store";
  readonly entry: Entry;
  readonly term: number;
  /** The record that was loaded, and is to be replaced. */
  readonly over: SessionRecord | undefined;
}

/** The result of a load. Undefined: the backend is unavailable. */
export type Loaded = { readonly record?: SessionRecord | undefined } | undefined;

/**
 * The result of a write. After `unknown` the record may be there, or may appear later. After the
 * other failures nothing has been written, and nothing will be. `slow`: the disks are too slow.
 */
export type Stored = "stored" | "rejected" | "full" | "slow" | "unknown";

/** Receives the results of a backend. */
export interface BackendClient {
  loaded(key: string, result: Loaded, nowMs: number): void;
  stored(key: string, result: Stored, nowMs: number): void;
}

/** A request to an external server. */
export type ServerRequest =
  | { readonly type: "load"; readonly key: string }
  /** Writes only if the server still has `over`: the same term, version and expiry, or nothing. */
  | Pick<StoreRequest, "type" | "entry" | "over">
  | SearchCall;

/** The response of an external server. */
export type ServerResponse =
  | { readonly type: "loaded"; readonly record: SessionRecord | undefined }
  | { readonly type: "stored"; readonly result: Stored }
  | KeysResult
  /** There was no response in time, or an error. */
  | { readonly type: "failed" };

/** The inputs about an external server. */
export type ServerInput =
  /** `runId` names the server's current process. Undefined: this pod cannot use the server. */
  | { readonly type: "server"; readonly runId: string | undefined }
  | { readonly type: "serverResponse"; readonly id: number; readonly response: ServerResponse };

/** Each gets one `serverResponse` with its `id`, within a few seconds. */
export interface ServerEffect {
  readonly type: "serverRequest";
  readonly id: number;
  readonly request: ServerRequest;
}

/** A backend ignores the inputs that are meant for the other one. */
export type BackendInput =
  | { readonly type: "view"; readonly view: View }
  | { readonly type: "response"; readonly from: NodeId; readonly response: RingResponse }
  | ServerInput;

/** Stores records: the ring of relief pods (ring-backend.ts), or a Valkey (server-backend.ts). */
export interface Backend {
  load(request: LoadRequest, nowMs: number): void;
  store(request: StoreRequest, nowMs: number): void;
  search(call: SearchCall, onResult: OnSearched, nowMs: number): void;
  /** A new term must be above this. Infinity: this pod cannot be a primary now. */
  termFloor(nowMs: number): number;
  handle(input: BackendInput, nowMs: number): void;
  nextDeadlineMs(): number;
  advance(nowMs: number): void;
}

/** Called once, with `keys` or `moved`. */
export type OnSearched = (result: CallResult, nowMs: number) => void;
