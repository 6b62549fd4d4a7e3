/**
 * Finds the message descriptors of a contract: in the resource itself or in a ConfigMap, either
 * read by name. Of ConfigMaps with the label `spillway.dev/contract` a watch tells the version, so
 * that they are read again when they change; any other is read again after a while. The operator
 * keeps no copy of either: whoever may write some could fill it.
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

/** What the resolver reads. */
export interface ContractSources {
  /**
   * The resourceVersion of a watched ConfigMap; undefined when there is none of that key
   * (`namespace/name`).
   */
  watched(key: string): string | undefined;
  /** Any ConfigMap. @throws {ApiError} `NOT_FOUND`, `FORBIDDEN` among others. */
  read(place: Place, signal: AbortSignal): Promise<ContractMap>;
  /**
   * `spec.contract.schema.descriptorSet` of a resource as it is stored now.
   * @throws {ApiError} `NOT_FOUND` when it has none any more, among others.
   */
  readInline(owner: ContractOwner, signal: AbortSignal): Promise<string>;
  nowMs(): number;
}

/** Name of a ConfigMap. */
export interface Place {
  readonly namespace: string;
  readonly name: string;
}

/** A resource that has a contract. */
export interface ContractOwner extends Place {
  readonly kind: string;
}

/** What was found. */
export type ResolvedContract = {
  /** When to look again, ms from now; Infinity: a watch tells. */
  readonly againAfterMs: number;
} & (
  | { readonly ok: true; readonly descriptorSet: DescriptorSetBytes }
  | { readonly ok: false; readonly problem: string }
);

/** A ConfigMap that is not watched is read again after this. */
const unwatchedReadMs = 300_000;
/** One that is not there, or may not be read, is looked for again after this. */
const missingReadMs = 30_000;
/** What was found of ConfigMaps, and of contracts: each at most. About 10,000 usual ones fit. */
const maxRememberedBytes = 8 * 1_024 * 1_024;
/** Descriptor sets that were read lately. Those that are served are kept elsewhere. */
const maxRecentSetBytes = 4 * 1_024 * 1_024;
/** What an entry takes besides its text. */
const entryBytes = 512;
/** What the name of a message takes besides its text. */
const nameBytes = 64;
/** ConfigMaps that are kept whole for those who ask next. */
const maxRecentMaps = 4;
/** When a contract that there was no room for is looked at again. */
const noRoomAgainMs = 60_000;

/** What resources of one kind are served with already. */
export type ServedContracts = Pick<ServedSets, "setOf" | "hasRoomFor">;

/** The text of descriptors, or why there is none. */
type Text =
  | { readonly ok: true; readonly text: string; readonly where: string }
  | { readonly ok: false; readonly problem: string };

/** Where the descriptors of a contract are. */
interface Source {
  /** Of the descriptors, or why there are none. */
  readonly found: Hashed | { readonly ok: false; readonly problem: string };
  /** When to look again, ms since the clock's start. */
  readonly untilMs: number;
}

interface Hashed {
  readonly ok: true;
  readonly hash: string;
  readonly where: string;
}

interface Remembered extends Source {
  /** What the watch told before it was read; undefined: the ConfigMap was not watched. */
  readonly version: string | undefined;
}

/** A descriptor set, with its messages or why sidecars could not read it. */
interface KnownSet {
  readonly descriptorSet: DescriptorSetBytes;
  readonly messages: readonly string[];
  /** What it is instead, one clause. */
  readonly problem: string | undefined;
}

/** What was found of a contract, without its descriptors. */
type Verdict =
  | { readonly ok: true; readonly hash: string; readonly sizeBytes: number }
  | { readonly ok: false; readonly problem: string };

/** A whole ConfigMap, of a megabyte at most. */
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
 * Resolves contracts; one for all loops, since many resources share a set. A served contract is
 * looked at with each report of its pods: what was found of it is remembered without its
 * descriptors, so that however many there are none is read or decoded for that.
 */
export class ContractResolver {
  readonly #sources: ContractSources;
  /** By namespace, name and key. */
  readonly #maps = new LRUCache<string, Remembered>({ maxSize: maxRememberedBytes });
  /** By place, hash and names of the messages. */
  readonly #verdicts = new LRUCache<string, Verdict>({ maxSize: maxRememberedBytes });
  /** By hash. */
  readonly #sets = new LRUCache<string, KnownSet>({ maxSize: maxRecentSetBytes });
  readonly #decodingTime: DecodingTime;
  /** Read last: hundreds of resources may name keys of one that has changed. */
  readonly #recent = new LRUCache<string, KeptConfigMap>({ max: maxRecentMaps });

  constructor(sources: ContractSources, decodingTime: DecodingTime) {
    this.#decodingTime = decodingTime;
    this.#sources = sources;
  }

  /** What is remembered, bytes. */
  get rememberedBytes(): number {
    return this.#maps.calculatedSize + this.#verdicts.calculatedSize + this.#sets.calculatedSize;
  }

  /**
   * Finds and checks the descriptors of a contract.
   * @param contract as the cache keeps it: with the hash of a set that stands in the resource.
   * @throws {ApiError} when the API server could not be asked; it is worth another try.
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
      // What is remembered under a hash holds for every namespace.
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

  /** @param read gives the set, or why there is none. */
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

  /** @throws {LaterError} The namespace has used up its time. */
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

  /** @throws {ApiError} `NOT_FOUND`: the text has gone since the last look; the next one tells. */
  async #readAgain(namespace: string, at: MapKey, signal: AbortSignal): Promise<Text> {
    const { text } = await this.#readText(namespace, at, signal);
    if (text.ok) return text;
    throw new ApiError("NOT_FOUND", text.problem);
  }

  /** One version of a watched ConfigMap is read once for all that ask for it in a row. */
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

/** Text that is too large is not kept, nor decoded. */
function textOf(text: string, where: string): Text {
  const sizeBytes = Buffer.byteLength(text, "base64");
  if (sizeBytes <= maxDescriptorSetBytes) return { ok: true, text, where };
  const problem = `${where} has ${sizeBytes} bytes of descriptors (allowed: ${maxDescriptorSetBytes}). Use another key for large contracts.`;
  return { ok: false, problem };
}

/** Keys of maps in which one was missed: there may be 60,000, and thousands who miss one. */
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

/** As sidecars read it: what this accepts, they can use. */
function messagesOf(content: Uint8Array): Omit<KnownSet, "descriptorSet"> {
  const read = readDescriptorSet(content);
  if (read.ok) {
    const messages = [...read.registry].flatMap((it) => (it.kind === "message" ? it.typeName : []));
    return { messages, problem: undefined };
  }
  const { code, message } = read.failure;
  // Bytes of anything else, or a set with holes: both are told in the same words.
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
