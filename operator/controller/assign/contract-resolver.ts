/**
 * Resolves the message descriptors of a contract, which are inline in the resource or in a
 * ConfigMap. Both are fetched by name. ConfigMaps with the label `spillway.dev/contract` are
 * watched, and fetched again when their version changes. Others are polled. The informer caches
 * hold no descriptors, because anyone who may write them could then fill the operator's memory.
 */
import { createHash } from "node:crypto";
import { LRUCache } from "lru-cache";
import type { DescriptorSetBytes } from "../../control/index.ts";
import { labels } from "../../manifests/index.ts";
import { type ApiClient, ApiError, type ApiObject, resourceType } from "../../kubernetes/index.ts";
import {
  type Demand,
  maxDescriptorSetBytes,
  nearestName,
  type ProtobufContract,
} from "../../../resources/index.ts";
import { readDescriptorSet } from "../../../sidecar/contract/contract-descriptors.ts";
import { resolveContract } from "../../../sidecar/contract/contract.ts";
import { encodeSchedules } from "../../../sidecar/contract/encode-schedules.ts";
import { contractNames } from "../../../runtime/pure/contract-names.ts";
import { capabilities, demands } from "../cache/cached-resource.ts";
import type { ContractMap } from "../cache/cluster-objects.ts";
import type { DecodingTime } from "../quota/decoding-time.ts";
import { maxServedBytes, type ServedSets } from "../quota/served-sets.ts";

/** Where the resolver gets its data. */
export interface ContractSources {
  /** The `resourceVersion` of the ConfigMap `namespace/name`, or undefined if it is not watched. */
  watched(key: string): string | undefined;
  /** Fetches any ConfigMap. @throws {ApiError} `NOT_FOUND`, `FORBIDDEN` among others. */
  read(locator: NamespacedName, signal: AbortSignal): Promise<ContractMap>;
  /**
   * Fetches the current `spec.contract.schema.descriptorSet` of a resource.
   * @throws {ApiError} `NOT_FOUND` if it has none any more, among others.
   */
  readInline(owner: ContractOwner, signal: AbortSignal): Promise<string>;
  nowMs(): number;
}

export interface NamespacedName {
  readonly namespace: string;
  readonly name: string;
}

/** A resource that has a contract. */
export interface ContractOwner extends NamespacedName {
  readonly kind: string;
}

export type ResolvedContract = {
  /** When to resolve it again. Infinity if a watch reports changes. */
  readonly recheckAfterMs: number;
} & (
  | { readonly ok: true; readonly descriptorSet: DescriptorSetBytes }
  | { readonly ok: false; readonly problem: string; readonly reason?: undefined }
  | ({
      readonly ok: false;
      readonly reason: "ScheduleInvalid";
      readonly descriptorSet: DescriptorSetBytes;
    } & InvalidSchedules)
);

interface InvalidSchedules {
  /** The first field that is refused, and what to do. */
  readonly problem: string;
  /** The names of all invalid schedules. The Demand is served without them. */
  readonly invalidSchedules: readonly string[];
}

/** The poll interval for a ConfigMap that is not watched. */
const unwatchedReadMs = 300_000;
/** The poll interval for a ConfigMap that does not exist or may not be read. */
const missingReadMs = 30_000;
/** The size of the lookup cache, and of the validation cache. About 10,000 usual entries fit. */
const maxCacheBytes = 8 * 1_024 * 1_024;
/** The size of the cache of recent descriptor sets. `ServedSets` holds those that are served. */
const maxRecentSetBytes = 4 * 1_024 * 1_024;
/** The overhead of a cache entry besides its strings. */
const entryBytes = 512;
/** The overhead of a message name besides its string. */
const nameBytes = 64;
/** The number of whole ConfigMaps that are cached. */
const maxRecentMaps = 4;
/** When to retry a contract that exceeded the limit of served bytes. */
const overLimitRetryMs = 60_000;

/** The descriptor sets that resources of one kind are already served with. */
export type ServedContracts = Pick<ServedSets, "setOf" | "hasCapacityFor">;

/** Descriptors in base64, or why there are none. */
type EncodedSet =
  | { readonly ok: true; readonly text: string; readonly where: string }
  | { readonly ok: false; readonly problem: string };

/** The result of looking up a contract's descriptors. */
interface Lookup {
  /** Their hash, or why there are none. */
  readonly found: Hashed | { readonly ok: false; readonly problem: string };
  /** When the result expires, on the monotonic clock. */
  readonly untilMs: number;
}

interface Hashed {
  readonly ok: true;
  readonly hash: string;
  readonly where: string;
}

interface CachedLookup extends Lookup {
  /** The watched version before the ConfigMap was fetched. Undefined if it was not watched. */
  readonly version: string | undefined;
}

/** A descriptor set, with its messages or why sidecars could not read it. */
interface DecodedSet {
  readonly descriptorSet: DescriptorSetBytes;
  readonly messages: readonly string[];
  /** Why it is unusable, as a clause. */
  readonly problem: string | undefined;
}

/** The result of validating a contract, without its descriptors. */
type Validation =
  | { readonly ok: true; readonly hash: string; readonly sizeBytes: number }
  | { readonly ok: false; readonly problem: string };

/** A whole ConfigMap, which has at most 1 MiB. */
interface CachedConfigMap {
  readonly version: string;
  readonly map: Promise<ContractMap>;
}

/** A key of a ConfigMap. */
interface MapKey {
  readonly name: string;
  readonly key: string;
}

const inline = "spec.contract.schema.descriptorSet";

/**
 * Resolves contracts. All loops share one instance, because many resources share a descriptor set.
 * A served contract is resolved again with each report of its pods. So the results are cached
 * without the descriptors, and this needs no request or decoding however many contracts there are.
 */
export class ContractResolver {
  readonly #sources: ContractSources;
  /** By namespace, name and key. */
  readonly #lookups = new LRUCache<string, CachedLookup>({ maxSize: maxCacheBytes });
  /** By location, hash and message names. */
  readonly #validations = new LRUCache<string, Validation>({ maxSize: maxCacheBytes });
  /** By hash. */
  readonly #sets = new LRUCache<string, DecodedSet>({ maxSize: maxRecentSetBytes });
  /** By cached spec, with the hash of the set that the requests were checked against. */
  readonly #schedules = new WeakMap<
    object,
    { hash: string; found: InvalidSchedules | undefined }
  >();
  readonly #decodingTime: DecodingTime;
  /** Recently fetched ConfigMaps. Hundreds of resources may refer to one that has changed. */
  readonly #recent = new LRUCache<string, CachedConfigMap>({ max: maxRecentMaps });

  constructor(sources: ContractSources, decodingTime: DecodingTime) {
    this.#decodingTime = decodingTime;
    this.#sources = sources;
  }

  /** The estimated size of the caches. */
  get cachedBytes(): number {
    return (
      this.#lookups.calculatedSize + this.#validations.calculatedSize + this.#sets.calculatedSize
    );
  }

  /**
   * Finds and validates the descriptors of a contract.
   * @param contract as it is cached, with a hash in place of an inline descriptor set.
   * @throws {ApiError} if a request fails. It is worth retrying.
   */
  async resolve(
    owner: ContractOwner,
    contract: ProtobufContract,
    { served, signal }: { readonly served: ServedContracts; readonly signal: AbortSignal },
  ): Promise<ResolvedContract> {
    const { configMapRef, descriptorSet: hash = "" } = contract.schema;
    const { found, untilMs }: Lookup =
      configMapRef === undefined
        ? { found: { ok: true, hash, where: inline }, untilMs: Number.POSITIVE_INFINITY }
        : await this.#lookUp(owner.namespace, configMapRef, signal);
    const recheckAfterMs = untilMs - this.#sources.nowMs();
    if (!found.ok) return { ...found, recheckAfterMs };
    const read = async (): Promise<DecodedSet | string> => {
      const known = this.#sets.get(found.hash);
      if (known !== undefined) return known;
      const text =
        configMapRef === undefined
          ? checkSize(await this.#sources.readInline(owner, signal), inline)
          : await this.#readAgain(owner.namespace, configMapRef, signal);
      if (!text.ok) return text.problem;
      const set = this.#decode(owner.namespace, text.text);
      if (set.descriptorSet.hash === found.hash) return set;
      // Cache entries under a hash apply to all namespaces, so the content must match the hash.
      if (configMapRef !== undefined) this.#lookups.delete(keyOf(owner.namespace, configMapRef));
      throw new ApiError("NOT_FOUND", "the descriptors have changed since the last look");
    };
    const validation = await this.#validate(contract, found, read);
    if (!validation.ok) return { ...validation, recheckAfterMs };
    if (!served.hasCapacityFor(owner.namespace, validation)) {
      return { ok: false, problem: overLimitMessage(owner.kind), recheckAfterMs: overLimitRetryMs };
    }
    const before = served.setOf(owner.namespace, validation.hash);
    if (before !== undefined) return { ok: true, descriptorSet: before, recheckAfterMs };
    const set = await read();
    return typeof set === "string"
      ? { ok: false, problem: set, recheckAfterMs }
      : { ok: true, descriptorSet: set.descriptorSet, recheckAfterMs };
  }

  /**
   * Validates the schedules of a Demand whose contract is resolved.
   * @param demand.identity the same object for as long as the spec is the same.
   * @returns undefined if all are valid.
   * @throws {LaterError} if the namespace has used up its time.
   */
  validateSchedules(
    namespace: string,
    demand: Pick<Demand["spec"], "contract" | "schedules"> & { readonly identity: object },
    { hash, content }: DescriptorSetBytes,
  ): InvalidSchedules | undefined {
    const { contract, schedules = [], identity } = demand;
    if (schedules.length === 0) return undefined;
    const known = this.#schedules.get(identity);
    if (known?.hash === hash) return known.found;
    const found = this.#decodingTime.spend(namespace, content, () => {
      const resolved = resolveContract(contractNames(contract), content);
      const problemOf = (some: typeof schedules): string | undefined => {
        if (!resolved.ok) return resolved.failure.message;
        const encoded = encodeSchedules(some, resolved.contract.request, Date.now());
        return encoded.ok ? undefined : encoded.message;
      };
      const problem = problemOf(schedules);
      if (problem === undefined) return undefined;
      const invalid = schedules.filter((it) => problemOf([it]) !== undefined);
      return { problem, invalidSchedules: invalid.map(({ name }) => name) };
    });
    this.#schedules.set(identity, { hash, found });
    return found;
  }

  async #lookUp(namespace: string, configMapRef: MapKey, signal: AbortSignal): Promise<Lookup> {
    const { name } = configMapRef;
    const at = keyOf(namespace, configMapRef);
    const nowMs = this.#sources.nowMs();
    const version = this.#sources.watched(`${namespace}/${name}`);
    const known = this.#lookups.get(at);
    if (known !== undefined && known.version === version && nowMs < known.untilMs) return known;
    const { text, exists } = await this.#readText(namespace, configMapRef, signal);
    const found: Lookup["found"] = text.ok
      ? { ok: true, hash: this.#decode(namespace, text.text).descriptorSet.hash, where: text.where }
      : text;
    const readAgainMs = version === undefined ? unwatchedReadMs : Number.POSITIVE_INFINITY;
    const untilMs = this.#sources.nowMs() + (exists ? readAgainMs : missingReadMs);
    const lookup = { found, version, untilMs };
    const textBytes = at.length + (found.ok ? found.where : found.problem).length;
    this.#lookups.set(at, lookup, { size: entryBytes + textBytes });
    return lookup;
  }

  /** @param read returns the set, or why there is none. */
  async #validate(
    contract: ProtobufContract,
    { hash, where }: Hashed,
    read: () => Promise<DecodedSet | string>,
  ): Promise<Validation> {
    const key = [where, hash, contract.request, contract.response].join(" ");
    const known = this.#validations.get(key);
    if (known !== undefined) return known;
    const set = await read();
    const validation = typeof set === "string" ? refused(set) : validate(contract, set, where);
    const textBytes = key.length + (validation.ok ? 0 : validation.problem.length);
    this.#validations.set(key, validation, { size: entryBytes + textBytes });
    return validation;
  }

  /** Decodes and caches a set. @throws {LaterError} if the namespace has used up its time. */
  #decode(namespace: string, text: string): DecodedSet {
    const content = new Uint8Array(Buffer.from(text, "base64"));
    const hash = createHash("sha256").update(content).digest("hex");
    const known = this.#sets.get(hash);
    if (known !== undefined) return known;
    const decoded = this.#decodingTime.spend(namespace, content, messagesOf);
    const set = { descriptorSet: { hash, content }, ...decoded };
    const namesBytes = set.messages.reduce((sum, name) => sum + nameBytes + name.length, 0);
    this.#sets.set(hash, set, { size: entryBytes + content.length + namesBytes });
    return set;
  }

  /** @throws {ApiError} `NOT_FOUND` if the descriptors have vanished since the last lookup. */
  async #readAgain(namespace: string, at: MapKey, signal: AbortSignal): Promise<EncodedSet> {
    const { text } = await this.#readText(namespace, at, signal);
    if (text.ok) return text;
    throw new ApiError("NOT_FOUND", text.problem);
  }

  /** Consecutive callers share one request for each version of a watched ConfigMap. */
  #readMap(locator: NamespacedName, signal: AbortSignal): Promise<ContractMap> {
    const at = `${locator.namespace}/${locator.name}`;
    const version = this.#sources.watched(at);
    const recent = this.#recent.get(at);
    if (recent !== undefined && recent.version === version) return recent.map;
    this.#recent.delete(at);
    const map = this.#sources.read(locator, signal);
    if (version === undefined) return map;
    this.#recent.set(at, { version, map });
    map.catch(() => {
      if (this.#recent.get(at)?.map === map) this.#recent.delete(at);
    });
    return map;
  }

  async #readText(
    namespace: string,
    at: MapKey,
    signal: AbortSignal,
  ): Promise<{ readonly text: EncodedSet; readonly exists: boolean }> {
    const { name } = at;
    const missing = (problem: string) => ({ text: refused(problem), exists: false });
    try {
      const map = await this.#readMap({ namespace, name }, signal);
      return { text: encodedSetIn(map, at), exists: true };
    } catch (error) {
      const code = error instanceof ApiError ? error.code : undefined;
      if (code === "NOT_FOUND") {
        return missing(
          `There is no ConfigMap ${name} in this namespace. Create it with \`spillway contract\`. If you have just created it by hand, label it ${labels.contract}: "true", so that the operator sees it at once.`,
        );
      }
      if (code === "FORBIDDEN") {
        return missing(
          `The operator may not read ConfigMap ${name}. Give it the verb get on ConfigMaps of this namespace, or label the ConfigMap ${labels.contract}: "true".`,
        );
      }
      throw error;
    }
  }
}

function keyOf(namespace: string, { name, key }: MapKey): string {
  return [namespace, name, key].join("/");
}

/** Descriptors that are too large are neither cached nor decoded. */
function checkSize(text: string, where: string): EncodedSet {
  const sizeBytes = Buffer.byteLength(text, "base64");
  if (sizeBytes <= maxDescriptorSetBytes) return { ok: true, text, where };
  const problem = `${where} has ${sizeBytes} bytes of descriptors (allowed: ${maxDescriptorSetBytes}). Use another key for large contracts.`;
  return { ok: false, problem };
}

/** Memoizes the keys for suggestions. A map may have 60,000, and thousands of lookups may miss. */
const keysOfMap = new WeakMap<ContractMap, readonly string[]>();

function keysIn(map: ContractMap): readonly string[] {
  const { binaryData = {}, data = {} } = map;
  const keys = keysOfMap.get(map) ?? [...Object.keys(binaryData), ...Object.keys(data)];
  keysOfMap.set(map, keys);
  return keys;
}

function encodedSetIn(map: ContractMap, { name, key }: MapKey): EncodedSet {
  const { binaryData = {}, data = {} } = map;
  const plain = data[key];
  const text = binaryData[key] ?? (plain && Buffer.from(plain).toString("base64"));
  if (text !== undefined) return checkSize(text, `ConfigMap ${name}, key ${key}`);
  const near = nearestName(key, keysIn(map));
  const hint = near === undefined ? "" : ` (there is ${near})`;
  const problem = `ConfigMap ${name} has no key ${key}${hint}. Create it with \`spillway contract\`.`;
  return { ok: false, problem };
}

/** Uses the sidecars' own reader, so that they can use whatever is accepted here. */
function messagesOf(content: Uint8Array): Omit<DecodedSet, "descriptorSet"> {
  const read = readDescriptorSet(content);
  if (read.ok) {
    const messages = [...read.registry].flatMap((it) => (it.kind === "message" ? it.typeName : []));
    return { messages, problem: undefined };
  }
  const { code, message } = read.failure;
  // Arbitrary bytes and an incomplete set get the same message.
  const problem =
    code === "DESCRIPTOR_SET_TOO_LARGE"
      ? `cannot be used: ${message}`
      : "is not an encoded FileDescriptorSet";
  return { messages: [], problem };
}

function validate(
  { request, response }: ProtobufContract,
  { descriptorSet, messages, problem }: DecodedSet,
  where: string,
): Validation {
  if (problem !== undefined) {
    return refused(`${where} ${problem}. Create it again with \`spillway contract\`.`);
  }
  const missing = [request, response].find((name) => !messages.includes(name));
  if (missing === undefined) {
    const { hash, content } = descriptorSet;
    return { ok: true, hash, sizeBytes: content.length };
  }
  const near = nearestName(missing, messages);
  const remedy =
    near === undefined
      ? "Add the message to your .proto files and create the ConfigMap again"
      : `Write ${near}`;
  return refused(`${where} does not have the message ${missing}. ${remedy}.`);
}

function refused(problem: string): { readonly ok: false; readonly problem: string } {
  return { ok: false, problem };
}

function overLimitMessage(kind: string): string {
  const limit = `${maxServedBytes / 1_024 / 1_024} MiB`;
  return `This contract is too large: the contracts of every ${kind} in a namespace may take ${limit} together. Delete some, or let them share a ConfigMap.`;
}

interface Described extends ApiObject {
  readonly spec?: {
    readonly contract?: { readonly schema?: { readonly descriptorSet?: string } };
  };
}

/**
 * Fetches the current inline descriptor set of a resource, which is too large to be cached. It uses
 * a list, because the operator has no permission to get resources.
 * @throws {ApiError} `NOT_FOUND` if it has none any more. The watch will report that change.
 */
export async function readInlineSet(
  client: Pick<ApiClient, "list">,
  { kind, namespace, name }: ContractOwner,
  signal: AbortSignal,
): Promise<string> {
  const type = resourceType<Described>(kind === demands.kind ? demands : capabilities);
  const query = { namespace, fieldSelector: `metadata.name=${name}` };
  const { items } = await client.list(type, query, { signal });
  const found = items.find(({ metadata }) => metadata.name === name);
  const text = found?.spec?.contract?.schema?.descriptorSet;
  if (text !== undefined) return text;
  throw new ApiError("NOT_FOUND", `${kind} ${namespace}/${name} holds no descriptors any more`);
}
