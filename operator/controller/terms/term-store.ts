/**
 * Stores the term of a replicated queue in `status.term` of its Demand.
 *
 * Each write is a patch with the `resourceVersion` at which the previous term was read, so the API
 * server refuses it if anything was written since. That also stops a deposed leader whose request
 * was already on its way. Ordinary status writes are applies of another field manager that never
 * contain the term, so they neither change nor remove it.
 */
import type { StoredTerm } from "../../../resources/index.ts";
import type { Member, Term } from "../../../sidecar/terms/queue-term.ts";
import {
  type ApiClient,
  ApiError,
  type ApiObject,
  type ResourceType,
} from "../../kubernetes/index.ts";
import { fieldManagers, labels } from "../../manifests/index.ts";
import { deepEqual, formatTime } from "../../reconcile/index.ts";
import { type CachedDemand, demands, transformDemand } from "../cache/cached-resource.ts";
import { pods } from "../cache/cluster-objects.ts";

/** The term of a Demand at one of its versions. */
export interface TermVersion {
  readonly term: StoredTerm | undefined;
  readonly resourceVersion: string;
}

/** Pods wait for these requests, and repeat their own. */
const timeoutMs = 5_000;
/** Only ordinary status writes compete, and there are at most two of them in a second. */
const maxAttempts = 5;

/** A field that a merge patch leaves out would keep the value of an earlier term. */
type EveryField = Record<keyof StoredTerm, unknown>;

export class TermStore {
  readonly #client: ApiClient;

  /** @param client a guarded client. */
  constructor(client: ApiClient) {
    this.#client = client;
  }

  /**
   * Stores `term` if the stored one is still that of `known`.
   * @returns what is stored now, or undefined if the Demand is gone.
   * @throws {ApiError} The term may then have been stored or not.
   */
  async compareAndSet(
    demand: CachedDemand,
    { known, term }: { readonly known: TermVersion; readonly term: StoredTerm },
    signal: AbortSignal,
  ): Promise<TermVersion | undefined> {
    const { namespace, name, uid } = demand.metadata;
    const locator = { namespace, name, subresource: "status" };
    const options = { type: "merge", fieldManager: fieldManagers.demandTerm, timeoutMs } as const;
    // In a merge patch, only null removes a field.
    const { backup = null, closed = null, finishedSince = null, standbys = null } = term;
    const optional = { backup, closed, finishedSince, standbys, eviction: term.eviction ?? null };
    const status = { term: { ...term, ...optional } satisfies EveryField };
    let { resourceVersion } = known;
    for (let attempt = 1; ; attempt += 1) {
      try {
        const patch = { metadata: { resourceVersion }, status };
        const written = await this.#client.patch(demands, locator, { ...options, patch, signal });
        const stored = versionOf(transformDemand(written, demand));
        if (deepEqual(stored.term, term)) return stored;
        throw new Error(
          "the API server has dropped fields of status.term. Upgrade the CRD of Demands",
        );
      } catch (error) {
        const code = error instanceof ApiError ? error.code : undefined;
        if (code === "NOT_FOUND") return undefined;
        if (code !== "CONFLICT" || attempt === maxAttempts) throw error;
      }
      const live = await this.#read(demands, { namespace, name }, signal);
      if (live?.metadata.uid !== uid) return undefined;
      const found = versionOf(transformDemand(live, demand));
      if (!deepEqual(found.term, known.term)) return found;
      resourceVersion = found.resourceVersion;
    }
  }

  /** Reads a member's whole pod from the API server itself, if it exists. @throws {ApiError} */
  async readPod(
    namespace: string,
    { pod: name, uid }: StoredTerm["primary"],
    signal: AbortSignal,
  ): Promise<ApiObject | undefined> {
    const labelSelector = `${labels.injected}=true`;
    const pod = await this.#read(pods, { namespace, name, labelSelector }, signal);
    return pod?.metadata.uid === uid ? pod : undefined;
  }

  /** A list without a version is as current as a get, and needs no further permission. */
  async #read<T extends ApiObject>(
    type: ResourceType<T>,
    { name, ...selection }: Record<"namespace" | "name", string> & { labelSelector?: string },
    signal: AbortSignal,
  ): Promise<T | undefined> {
    const query = { ...selection, fieldSelector: `metadata.name=${name}` };
    return (await this.#client.list(type, query, { signal, timeoutMs })).items[0];
  }
}

export function versionOf({ term, metadata }: CachedDemand): TermVersion {
  return { term, resourceVersion: metadata.resourceVersion };
}

export function termFromStored(stored: StoredTerm): Term {
  const { primary, backup, closed, standbys, eviction, ...numbers } = stored;
  const memberOf = ({ uid, incarnation }: StoredTerm["primary"]) => ({ nodeId: uid, incarnation });
  const members = { primary: memberOf(primary), backup: backup && memberOf(backup) };
  const workers = standbys && { standbys: standbys.map(({ uid }) => uid) };
  const waiting = eviction && {
    eviction: { nodeId: eviction.uid, sinceEpochMs: Date.parse(eviction.since) },
  };
  return { ...numbers, ...members, ...workers, ...waiting, ...(closed && { isClosed: true }) };
}

export function termToStored(
  { primary, backup, isClosed, standbys, eviction, ...numbers }: Term,
  nameOf: (podUid: string) => string,
): StoredTerm {
  const of = ({ nodeId: uid, incarnation }: Member) => ({ pod: nameOf(uid), uid, incarnation });
  const members = { primary: of(primary), ...(backup && { backup: of(backup) }) };
  const workers = standbys && { standbys: standbys.map((uid) => ({ pod: nameOf(uid), uid })) };
  const { nodeId: uid = "", sinceEpochMs = 0 } = eviction ?? {};
  const waiting = eviction && {
    eviction: { pod: nameOf(uid), uid, since: formatTime(sinceEpochMs) },
  };
  return { ...numbers, ...members, ...workers, ...waiting, ...(isClosed && { closed: true }) };
}
