/**
 * Resolves the message descriptors of a contract, which are inline in the resource or in a
 * ConfigMap. Both are fetched by name. ConfigMaps with the label `spillway.dev/contract` are
 * watched, and fetched again when their version changes. Others are polled. The informer caches
 * hold no descriptors, because anyone who may write them could then fill the operator's memory.
 */
import { createHash } from "node:crypto";
import { LRUCache } from "lru-cache";
import type { DescriptorSetBytes } from "../control/index.ts";
import { labels } from "../manifests/index.ts";
import { ApiError } from "../kubernetes/index.ts";
import {
  maxDescriptorSetBytes,
  nearestName,
  type ProtobufContract,
} from "../../resources/index.ts";
import { readDescriptorSet } from "../../sidecar/contract/contract-descriptors.ts";
import type { ContractMap } from "./cluster-objects.ts";
import type { DecodingTime } from "./quota/decoding-time.ts";
import { maxServedBytes, type ServedSets } from "./quota/served-sets.ts";

/** Where the resolver gets its data. */
export interface ContractSources {
  /** The `resourceVersion` of the ConfigMap `namespace/name`, or undefined if it is not watched. */
  watched(key: string): string | undefined;
  /** Fetches any ConfigMap. @throws {ApiError} `NOT_FOUND`, `FORBIDDEN` among others. */
  read(place: Place, signal: AbortSignal): Promise<ContractMap>;
  /**
   * Fetches the current `spec.contract.schema.descriptorSet` of a resource.
   * @throws {ApiError} `NOT_FOUND` if it has none any more, among others.
   */
  readInline(owner: ContractOwner, signal: AbortSignal): Promise<string>;
  nowMs(): number;
}

export interface Place {
  readonly namespace: string;
  readonly name: string;
}

/** A resource that has a contract. */
export interface ContractOwner extends Place {
  readonly kind: string;
}

export type ResolvedContract = {
  /** When to resolve it again. Infinity if a watch reports changes. */
  readonly againAfterMs: number;
} & (
  | { readonly ok: true; readonly descriptorSet: DescriptorSetBytes }
  | { readonly ok: false; readonly problem: string }
);

/** The poll interval for a ConfigMap that is not watched. */
const unwatchedReadMs = 300_000;
/** The poll interval for a ConfigMap that does not exist or may not be read. */
const missingReadMs = 30_000;
/** The size of the lookup cache, and of the validation cache. About 10,000 usual entries fit. */
const maxRememberedBytes = 8 * 1_024 * 1_024;
/** The size of the cache of recent descriptor sets. `ServedSets` holds those that are served. */
const maxRecentSetBytes = 4 * 1_024 * 1_024;
/** The overhead of a cache entry besides its strings. */
const entryBytes = 512;
/** The overhead of a message name besides its string. */
const nameBytes = 64;
/** The number of whole ConfigMaps that are cached. */
const maxRecentMaps = 4;
/** When to retry a contract that exceeded the limit of served bytes. */
const noRoomAgainMs = 60_000;

/** The descriptor sets that resources of one kind are already served with. */
export type ServedContracts = Pick<ServedSets, "setOf" | "hasRoomFor">;

/** Descriptors in base64, or why there are none. */
type Text =
  | { readonly ok: true; readonly text: string; readonly where: string }
  | { readonly ok: false; readonly problem: string };

/** The result of looking up a contract's descriptors. */
interface Source {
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

interface Remembered extends Source {
  /** The watched version before the ConfigMap was fetched. Undefined if it was not watched. */
  readonly version: string | undefined;
}

/** A descriptor set, with its messages or why sidecars could not read it. */
interface KnownSet {
  readonly descriptorSet: DescriptorSetBytes;
  readonly messages: readonly string[];
  /** Why it is unusable, as a clause. */
  readonly problem: string | undefined;
}

/** The result of validating a contract, without its descriptors. */
type Verdict =
  | { readonly ok: true; readonly hash: string; readonly sizeBytes: number }
  | { readonly ok: false; readonly problem: string };

/** A whole ConfigMap, which has at most 1 MiB. */
interface KeptConfigMap {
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
  readonly #maps = new LRUCache<string, Remembered>({ maxSize: maxRememberedBytes });
  /** By location, hash and message names. */
  readonly #verdicts = new LRUCache<string, Verdict>({ maxSize: maxRememberedBytes });
  /** By hash. */
  readonly #sets = new LRUCache<string, KnownSet>({ maxSize: maxRecentSetBytes });
  readonly #decodingTime: DecodingTime;
  /** Recently fetched ConfigMaps. Hundreds of resources may refer to one that has changed. */
  readonly #recent = new LRUCache<string, KeptConfigMap>({ max: maxRecentMaps });

  constructor(sources: ContractSources, decodingTime: DecodingTime) {
    this.#decodingTime = decodingTime;
    this.#sources = sources;
  }

  /** The estimated size of the caches. */
  get rememberedBytes(): number {
    return this.#maps.calculatedSize + this.#verdicts.calculatedSize + this.#sets.calculatedSize;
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
    const { found, untilMs }: Source =
      configMapRef === undefined
        ? { found: { ok: true, hash, where: inline }, untilMs: Number.POSITIVE_INFINITY }
        : await this.#lookAt(owner.namespace, configMapRef, signal);
    const againAfterMs = untilMs - this.#sources.nowMs();
    if (!found.ok) return { ...found, againAfterMs };
    const read = async (): Promise<KnownSet | string> => {
      const known = this.#sets.get(found.hash);
      if (known !== undefined) return known;
      const text =
        configMapRef === undefined
          ? textOf(await this.#sources.readInline(owner, signal), inline)
          : await this.#readAgain(owner.namespace, configMapRef, signal);
      if (!text.ok) return text.problem;
      const set = this.#keep(owner.namespace, text.text);
      if (set.descriptorSet.hash === found.hash) return set;
      // Cache entries under a hash apply to all namespaces, so the content must match the hash.
      if (configMapRef !== undefined) this.#maps.delete(keyOf(owner.namespace, configMapRef));
      throw new ApiError("NOT_FOUND", "the descriptors have changed since the last look");
    };
    const verdict = await this.#verdictOn(contract, found, read);
    if (!verdict.ok) return { ...verdict, againAfterMs };
    if (!served.hasRoomFor(owner.namespace, verdict)) {
      return { ok: false, problem: tooMuch(owner.kind), againAfterMs: noRoomAgainMs };
    }
    const before = served.setOf(owner.namespace, verdict.hash);
    if (before !== undefined) return { ok: true, descriptorSet: before, againAfterMs };
    const set = await read();
    return typeof set === "string"
      ? { ok: false, problem: set, againAfterMs }
      : { ok: true, descriptorSet: set.descriptorSet, againAfterMs };
  }

  async #lookAt(namespace: string, configMapRef: MapKey, signal: AbortSignal): Promise<Source> {
    const { name } = configMapRef;
    const at = keyOf(namespace, configMapRef);
    const nowMs = this.#sources.nowMs();
    const version = this.#sources.watched(`${namespace}/${name}`);
    const known = this.#maps.get(at);
    if (known !== undefined && known.version === version && nowMs < known.untilMs) return known;
    const { text, isThere } = await this.#readText(namespace, configMapRef, signal);
    const found: Source["found"] = text.ok
      ? { ok: true, hash: this.#keep(namespace, text.text).descriptorSet.hash, where: text.where }
      : text;
    const readAgainMs = version === undefined ? unwatchedReadMs : Number.POSITIVE_INFINITY;
    const untilMs = this.#sources.nowMs() + (isThere ? readAgainMs : missingReadMs);
    const remembered = { found, version, untilMs };
    const textBytes = at.length + (found.ok ? found.where : found.problem).length;
    this.#maps.set(at, remembered, { size: entryBytes + textBytes });
    return remembered;
  }

  /** @param read returns the set, or why there is none. */
  async #verdictOn(
    contract: ProtobufContract,
    { hash, where }: Hashed,
    read: () => Promise<KnownSet | string>,
  ): Promise<Verdict> {
    const key = [where, hash, contract.request, contract.response].join(" ");
    const known = this.#verdicts.get(key);
    if (known !== undefined) return known;
    const set = await read();
    const verdict = typeof set === "string" ? refused(set) : verdictOn(contract, set, where);
    const textBytes = key.length + (verdict.ok ? 0 : verdict.problem.length);
    this.#verdicts.set(key, verdict, { size: entryBytes + textBytes });
    return verdict;
  }

  /** Decodes and caches a set. @throws {LaterError} if the namespace has used up its time. */
  #keep(namespace: string, text: string): KnownSet {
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
  async #readAgain(namespace: string, at: MapKey, signal: AbortSignal): Promise<Text> {
    const { text } = await this.#readText(namespace, at, signal);
    if (text.ok) return text;
    throw new ApiError("NOT_FOUND", text.problem);
  }

  /** Consecutive callers share one request for each version of a watched ConfigMap. */
  #readMap(place: Place, signal: AbortSignal): Promise<ContractMap> {
    const at = `${place.namespace}/${place.name}`;
    const version = this.#sources.watched(at);
    const recent = this.#recent.get(at);
    if (recent !== undefined && recent.version === version) return recent.map;
    this.#recent.delete(at);
    const map = this.#sources.read(place, signal);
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
  ): Promise<{ readonly text: Text; readonly isThere: boolean }> {
    const { name } = at;
    const missing = (problem: string) => ({ text: refused(problem), isThere: false });
    try {
      const map = await this.#readMap({ namespace, name }, signal);
      return { text: textIn(map, at), isThere: true };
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
function textOf(text: string, where: string): Text {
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

function textIn(map: ContractMap, { name, key }: MapKey): Text {
  const { binaryData = {}, data = {} } = map;
  const plain = data[key];
  const text = binaryData[key] ?? (plain && Buffer.from(plain).toString("base64"));
  if (text !== undefined) return textOf(text, `ConfigMap ${name}, key ${key}`);
  const near = nearestName(key, keysIn(map));
  const hint = near === undefined ? "" : ` (there is ${near})`;
  const problem = `ConfigMap ${name} has no key ${key}${hint}. Create it with \`spillway contract\`.`;
  return { ok: false, problem };
}

/** Uses the sidecars' own reader, so that they can use whatever is accepted here. */
function messagesOf(content: Uint8Array): Omit<KnownSet, "descriptorSet"> {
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

function verdictOn(
  { request, response }: ProtobufContract,
  { descriptorSet, messages, problem }: KnownSet,
  where: string,
): Verdict {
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

function tooMuch(kind: string): string {
  const most = `${maxServedBytes / 1_024 / 1_024} MiB`;
  return `This contract is too large: the contracts of every ${kind} in a namespace may take ${most} together. Delete some, or let them share a ConfigMap.`;
}
