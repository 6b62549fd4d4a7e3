/**
 * Finds the message descriptors of each contract. The folder's .proto files stand in for a
 * `configMapRef`. For a cluster, `spillway contract` writes the same bytes into that ConfigMap.
 */
import { createHash } from "node:crypto";
import {
  createFileRegistry,
  type DescFile,
  type DescMessage,
  fromBinary,
  type Message,
} from "@bufbuild/protobuf";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import { AnySchema, FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import {
  type Capability,
  type Demand,
  type FieldPath,
  maxDescriptorSetBytes,
  nearestName,
  type ProtobufContract,
} from "../../../resources/index.ts";
import { contractNames } from "../../../runtime/pure/contract-names.ts";
import { resolveContract } from "../../../sidecar/contract/contract.ts";
import { ambiguityOf } from "../../../runtime/pure/cron-rule.ts";
import { encodeSchedules } from "../../../sidecar/contract/encode-schedules.ts";
import type { Problem } from "../local-error.ts";
import { fieldProblem } from "./located-document.ts";
import type { Located, Manifests } from "./manifests.ts";
import { type CompiledProtos, messagesOf } from "./proto-files.ts";

/** An encoded FileDescriptorSet and its hash. */
export interface DescriptorSetBytes {
  /** SHA-256, hex. */
  readonly hash: string;
  readonly content: Uint8Array;
}

/** A resource with its descriptor set. A JSON contract has none. */
export type Resolved<T> = Located<T> & { readonly descriptorSet: DescriptorSetBytes | undefined };

/** A ConfigMap that is generated from the folder's .proto files. */
export interface DescriptorConfigMap {
  readonly name: string;
  /** By key, sorted. */
  readonly sets: ReadonlyMap<string, DescriptorSetBytes>;
}

/** Complete only if there are no problems. */
export interface ResolvedContracts {
  readonly demands: readonly Resolved<Demand>[];
  readonly capabilities: readonly Resolved<Capability>[];
  /** Sorted by name. */
  readonly configMaps: readonly DescriptorConfigMap[];
  readonly problems: readonly Problem[];
}

/** A resource with a protobuf contract. */
type Resource = Located<Demand | Capability> & { readonly contract: ProtobufContract };
type Prune = (descriptorSet: Uint8Array, messages: readonly string[]) => Promise<Uint8Array>;

/**
 * @param protos The folder's compiled .proto files, or undefined if it has none.
 * @param prune Reduces a descriptor set to what the given messages need.
 */
export async function resolveContracts(
  resources: {
    readonly demands: readonly Located<Demand>[];
    readonly capabilities: readonly Located<Capability>[];
  },
  protos: CompiledProtos | undefined,
  prune: Prune,
): Promise<ResolvedContracts> {
  const all = [...resources.demands, ...resources.capabilities].flatMap(
    (it) => withProtobuf(it) ?? [],
  );
  const problems = all.flatMap((it) => messageProblems(it, protos));
  if (problems.length > 0) return { demands: [], capabilities: [], configMaps: [], problems };
  const sets = await pruneByReference(all, protos, prune);
  problems.push(...all.flatMap((it) => sizeProblems(it, sets)));
  const resolve = <T extends Demand | Capability>(it: Located<T>): Resolved<T> => {
    const resource = withProtobuf(it);
    return { ...it, descriptorSet: resource && setOf(resource, sets) };
  };
  const demands = resources.demands.map(resolve);
  problems.push(...demands.flatMap(scheduleProblems));
  return {
    demands,
    capabilities: resources.capabilities.map(resolve),
    configMaps: configMapsOf(all, sets),
    problems,
  };
}

function scheduleProblems({ resource, document, descriptorSet }: Resolved<Demand>): Problem[] {
  const { contract, schedules } = resource.spec;
  if (schedules === undefined) return [];
  const content = descriptorSet?.content ?? new Uint8Array();
  const resolved = resolveContract(contractNames(contract), content);
  // The other checks report a contract that cannot be used.
  if (!resolved.ok) return [];
  const encoded = encodeSchedules(schedules, resolved.contract.request, Date.now());
  if (encoded.ok) {
    return schedules.flatMap((schedule, index) => {
      const wrong = ambiguityOf(schedule);
      return wrong ? fieldProblem(document, ["spec", "schedules", index, wrong.field], wrong) : [];
    });
  }
  const { field, problem, remedy } = encoded;
  return [fieldProblem(document, ["spec", "schedules", ...field], { problem, remedy })];
}

function withProtobuf(it: Located<Demand | Capability>): Resource | undefined {
  const { contract } = it.resource.spec;
  return "json" in contract ? undefined : { ...it, contract };
}

const schemaPath: FieldPath = ["spec", "contract", "schema"];

function messageProblems(it: Resource, protos: CompiledProtos | undefined): Problem[] {
  const { contract } = it;
  const inline = contract.schema.descriptorSet;
  let messages: readonly string[];
  if (inline === undefined) {
    if (protos === undefined) {
      const problem = "cannot be found: the folder has no .proto file";
      const remedy = `Add one that declares ${contract.request} and ${contract.response}.`;
      return [fieldProblem(it.document, [...schemaPath, "configMapRef"], { problem, remedy })];
    }
    messages = protos.messages;
  } else {
    try {
      messages = messagesOf(Buffer.from(inline, "base64"));
    } catch {
      const problem = "is not an encoded FileDescriptorSet";
      const remedy = "Create it with: buf build --as-file-descriptor-set -o - | base64 -w0";
      return [fieldProblem(it.document, [...schemaPath, "descriptorSet"], { problem, remedy })];
    }
  }
  return (["request", "response"] as const).flatMap((field) => {
    const name = contract[field];
    if (messages.includes(name)) return [];
    const near = nearestMessage(name, messages);
    const where = inline === undefined ? "in the folder's .proto files" : "in descriptorSet";
    const problem = `is "${name}", but there is no such message ${where}`;
    const remedy =
      near === undefined
        ? "Correct the name, or add the message to a .proto file."
        : `Write ${near}.`;
    return [fieldProblem(it.document, ["spec", "contract", field], { problem, remedy })];
  });
}

/** Falls back to a message with the same short name in any package. */
function nearestMessage(name: string, messages: readonly string[]): string | undefined {
  const last = (full: string): string => full.slice(full.lastIndexOf(".") + 1);
  return nearestName(name, messages) ?? messages.find((full) => last(full) === last(name));
}

/** Identifies a descriptor set: `configMap/key`, or its base64 if it is inline. */
function referenceOf({ contract }: Resource): string {
  const { configMapRef, descriptorSet } = contract.schema;
  return configMapRef === undefined
    ? `inline:${descriptorSet ?? ""}`
    : `${configMapRef.name}/${configMapRef.key}`;
}

/** One descriptor set for each ConfigMap key, with all that the contracts with that key need. */
async function pruneByReference(
  all: readonly Resource[],
  protos: CompiledProtos | undefined,
  prune: Prune,
): Promise<Map<string, DescriptorSetBytes>> {
  const wanted = new Map<string, { from: Uint8Array; messages: string[] }>();
  for (const it of all) {
    const { request, response, schema } = it.contract;
    const reference = referenceOf(it);
    const inline = schema.descriptorSet;
    const from = inline === undefined ? protos?.descriptorSet : Buffer.from(inline, "base64");
    const empty: string[] = [];
    const group = wanted.get(reference) ?? { from: from ?? new Uint8Array(), messages: empty };
    group.messages.push(request, response);
    wanted.set(reference, group);
  }
  const sets = new Map<string, DescriptorSetBytes>();
  for (const [reference, { from, messages }] of wanted) {
    const content = await pruneForAny(from, messages, prune);
    sets.set(reference, { hash: createHash("sha256").update(content).digest("hex"), content });
  }
  return sets;
}

/** Keeps as many of the types that an `Any` may hold as fit into a descriptor set. */
async function pruneForAny(
  from: Uint8Array,
  messages: readonly string[],
  prune: Prune,
): Promise<Uint8Array> {
  for (const types of typesForAny(from, messages)) {
    const content = await prune(from, types);
    if (content.length <= maxDescriptorSetBytes) return content;
  }
  return prune(from, messages);
}

function setOf(it: Resource, sets: ReadonlyMap<string, DescriptorSetBytes>): DescriptorSetBytes {
  const set = sets.get(referenceOf(it));
  if (set === undefined) throw new Error(`no descriptor set for ${it.resource.metadata.name}`);
  return set;
}

function sizeProblems(
  it: Resource,
  sets: ReadonlyMap<string, DescriptorSetBytes>,
): readonly Problem[] {
  const sizeBytes = setOf(it, sets).content.length;
  if (sizeBytes <= maxDescriptorSetBytes) return [];
  const problem = `needs ${sizeBytes} bytes of descriptors (allowed: ${maxDescriptorSetBytes})`;
  const remedy = "Use another key for large contracts, or import less.";
  return [fieldProblem(it.document, schemaPath, { problem, remedy })];
}

function configMapsOf(
  all: readonly Resource[],
  sets: ReadonlyMap<string, DescriptorSetBytes>,
): DescriptorConfigMap[] {
  const maps = new Map<string, Map<string, DescriptorSetBytes>>();
  for (const it of all) {
    const reference = it.contract.schema.configMapRef;
    if (reference === undefined) continue;
    const keys = maps.get(reference.name) ?? new Map<string, DescriptorSetBytes>();
    keys.set(reference.key, setOf(it, sets));
    maps.set(reference.name, keys);
  }
  return [...maps]
    .map(([name, keys]) => ({ name, sets: new Map([...keys].sort(byName)) }))
    .sort((left, right) => (left.name < right.name ? -1 : 1));
}

function byName([left]: readonly [string, unknown], [right]: readonly [string, unknown]): number {
  return left < right ? -1 : 1;
}

/**
 * @param messages full names of requests and responses in the descriptor set.
 * @returns nothing if they can hold no `Any`. Otherwise two lists of full names: all messages of
 *   their files and of what those import, and only those of their own files.
 */
function typesForAny(descriptorSet: Uint8Array, messages: readonly string[]): string[][] {
  const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, descriptorSet));
  const roots = messages.flatMap((name) => registry.getMessage(name) ?? []);
  const extensions = Map.groupBy(
    [...registry].filter((type) => type.kind === "extension"),
    ({ extendee }) => extendee,
  );
  // A loop over a Set also visits what it adds.
  const reachable = new Set<DescMessage>(roots);
  for (const type of reachable) {
    for (const { message } of [...type.fields, ...(extensions.get(type) ?? [])]) {
      if (message !== undefined) reachable.add(message);
    }
  }
  if (![...reachable].some(({ typeName }) => typeName === AnySchema.typeName)) return [];
  const imported = new Set(roots.map(({ file }) => file));
  for (const file of imported) for (const each of file.dependencies) imported.add(each);
  return [[...imported].flatMap(messagesIn), roots.flatMap(({ file }) => messagesIn(file))];
}

function messagesIn(file: DescFile): string[] {
  return [...nestedTypes(file)].flatMap((type) => (type.kind === "message" ? type.typeName : []));
}

/** The field number of the options `buf.validate.message`, `.oneof` and `.field`. */
const rulesOptionNumber = 1_159;

/**
 * One warning for each resource whose request or response has protovalidate rules, at any depth.
 * Their authors must know that Spillway does not check them.
 */
export function uncheckedRuleWarnings(all: readonly Resolved<Demand | Capability>[]): string[] {
  return all.flatMap(({ resource, document, descriptorSet }) => {
    if ("json" in resource.spec.contract || descriptorSet === undefined) return [];
    const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, descriptorSet.content));
    const { request, response } = resource.spec.contract;
    const roots = [request, response].flatMap((name) => registry.getMessage(name) ?? []);
    const first = [...reachableFrom(roots)].find(hasRules);
    if (first === undefined) return [];
    const { line } = document.positionOf(["spec", "contract"], "key");
    return (
      `${document.file}:${line}: the contract of ${resource.kind} ${resource.metadata.name} has ` +
      `buf.validate rules, for example in ${first.typeName}. Spillway does not check them. Check ` +
      "them in your program."
    );
  });
}

/** A Capability that no Demand matches gets no jobs. Usually a name is misspelt. */
export function unmatchedWarnings({
  demands,
  capabilities,
}: Pick<Manifests, "demands" | "capabilities">): string[] {
  const existing = new Set(demands.map(formatContract));
  return capabilities
    .filter((it) => !existing.has(formatContract(it)))
    .map((it) => {
      const { resource, document } = it;
      const { line } = document.positionOf(["metadata", "name"]);
      return (
        `${document.file}:${line}: the Capability ${resource.metadata.name} gets no jobs, because ` +
        `no Demand has its contract ${formatContract(it)} (existing ones: ` +
        `${[...existing].join(", ") || "none"}). Give both the same name, or the same \`contract\`.`
      );
    });
}

/** Two contracts match if this is the same. A `json` and an `sqs` contract match by their name. */
function formatContract({ resource }: Located<Demand | Capability>): string {
  const { contract } = resource.spec;
  return "json" in contract ? contract.json : `${contract.request} -> ${contract.response}`;
}

function reachableFrom(roots: readonly DescMessage[]): Set<DescMessage> {
  const reached = new Set(roots);
  for (const { fields } of reached) {
    for (const { message } of fields) if (message !== undefined) reached.add(message);
  }
  return reached;
}

function hasRules(message: DescMessage): boolean {
  const isRuled = (options: Message | undefined): boolean =>
    options?.$unknown?.some(({ no }) => no === rulesOptionNumber) === true;
  return [message, ...message.oneofs, ...message.fields].some((it) => isRuled(it.proto.options));
}
