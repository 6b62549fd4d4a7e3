/**
 * Checks whether two contracts of one route are compatible. They are compared field by field, so
 * that a team can roll out a new field while the other side still has the old contract. A field
 * number that both sides use must have the same type, and message types are compared recursively.
 * Names may differ, and one side may lack a field unless it is required.
 *
 * Source: protobuf.dev, "Updating A Message Type".
 */
import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { FeatureSet_FieldPresence } from "@bufbuild/protobuf/wkt";
import type { ContractComparison, WorkContract } from "./work-contract.ts";
import { readDescriptorSet } from "./contract-descriptors.ts";
import { contractHash } from "./contract-hash.ts";

/** How many differences a reason lists. Further ones are only counted. */
const maxListed = 3;

/** A reason needs a limit, because its names come from a peer. */
const maxReasonLength = 1_000;

/** Two crafted descriptor sets could have millions of field pairs to compare. */
const maxPairs = 100_000;

/** Names of the messages of a contract, and the encoded FileDescriptorSet that describes them. */
export type DescribedContract = Pick<WorkContract, "request" | "response" | "descriptorSet">;

/** How messages refer to the two sides. */
type Sides = readonly [left: string, right: string];

/**
 * Compares the contracts of a demand and a capability. Takes about 1 ms per 10 KiB of descriptors.
 */
export function compareContracts(
  demand: WorkContract,
  capability: WorkContract,
): ContractComparison {
  const ours = messagesOf(demand);
  if (typeof ours === "string") return unverified(`the demand's contract: ${ours}`);
  const theirs = messagesOf(capability);
  if (typeof theirs === "string") return unverified(`the capability's contract: ${theirs}`);
  const hash = contractHash(theirs.request, theirs.response);
  if (!Buffer.from(hash).equals(capability.contractHash)) {
    return unverified("the capability's descriptor set is not that of its contract");
  }
  const sides = ["the demand", "the capability"] as const;
  return { isVerified: true, difference: differenceOf(ours, theirs, sides) };
}

/**
 * Compares a sidecar's contract with the generated code of a program.
 * @returns a clause that describes the difference. Undefined if they are compatible, or if either
 *   cannot be read.
 */
export function programDifference(
  sidecar: DescribedContract,
  program: DescribedContract,
): string | undefined {
  const [ours, theirs] = [sidecar, program].map(messagesOf);
  return typeof ours === "object" && typeof theirs === "object"
    ? differenceOf(ours, theirs, ["the contract", "this program"])
    : undefined;
}

function unverified(difference: string): ContractComparison {
  return { isVerified: false, difference: difference.slice(0, maxReasonLength) };
}

interface Messages {
  readonly request: DescMessage;
  readonly response: DescMessage;
}

/** @returns an error clause if the messages cannot be found. */
function messagesOf({ request, response, descriptorSet }: DescribedContract): Messages | string {
  const read = readDescriptorSet(descriptorSet);
  if (!read.ok) return read.failure.message;
  const requestType = read.registry.getMessage(request);
  const responseType = read.registry.getMessage(response);
  if (requestType === undefined) return `there is no message ${request}`;
  if (responseType === undefined) return `there is no message ${response}`;
  return { request: requestType, response: responseType };
}

/** @returns undefined when a payload of either side can be read by the other. */
function differenceOf(left: Messages, right: Messages, sides: Sides): string | undefined {
  const stack: [DescMessage, DescMessage][] = [
    [left.response, right.response],
    [left.request, right.request],
  ];
  const seen = new Set<string>();
  const found: string[] = [];
  let compared = 0;
  for (let pair = stack.pop(); pair !== undefined; pair = stack.pop()) {
    const [ours, theirs] = pair;
    const key = `${ours.typeName} ${theirs.typeName}`;
    if (seen.has(key)) continue;
    seen.add(key);
    const pairs = fieldPairs(ours, theirs);
    compared += pairs.length;
    if (compared > maxPairs) return `they have more than ${maxPairs} pairs of fields`;
    for (const fields of pairs) {
      const difference = fieldDifference(fields, sides);
      const [own, other] = fields;
      if (difference !== undefined) found.push(difference);
      else if (own?.message !== undefined && other?.message !== undefined) {
        stack.push([own.message, other.message]);
      }
    }
  }
  if (found.length === 0) return undefined;
  const more = found.length > maxListed ? [`${found.length - maxListed} more fields differ`] : [];
  return [...found.slice(0, maxListed), ...more].join("; ").slice(0, maxReasonLength);
}

type FieldPair = readonly [left: DescField | undefined, right: DescField | undefined];

/** Pairs the fields of two messages by number. */
function fieldPairs(left: DescMessage, right: DescMessage): FieldPair[] {
  const theirs = new Map(right.fields.map((field) => [field.number, field]));
  const pairs = left.fields.map((field): FieldPair => [field, theirs.get(field.number)]);
  const ours = new Set(left.fields.map(({ number }) => number));
  const rest = right.fields.filter(({ number }) => !ours.has(number));
  return [...pairs, ...rest.map((field): FieldPair => [undefined, field])];
}

function fieldDifference([ours, theirs]: FieldPair, sides: Sides): string | undefined {
  const field = ours ?? theirs;
  if (field === undefined) return undefined;
  const name = `${field.parent.typeName}.${field.name}`;
  if (isRequired(ours) !== isRequired(theirs)) {
    const [requirer, other] = isRequired(ours) ? sides : sides.toReversed();
    return `${name} is required by ${requirer} and not by ${other}`;
  }
  if (ours === undefined || theirs === undefined) return undefined;
  const wanted = typeOf(ours);
  const given = typeOf(theirs);
  if (wanted.kind === given.kind) return undefined;
  const [left, right] = sides;
  return `${name} (${ours.number}) is ${wanted.text} in ${left}, ${given.text} in ${right}`;
}

function isRequired(field: DescField | undefined): boolean {
  return field?.presence === FeatureSet_FieldPresence.LEGACY_REQUIRED;
}

/** `kind` must be equal on both sides. `text` is for error messages. */
function typeOf(field: DescField): { readonly kind: string; readonly text: string } {
  const kind =
    field.message !== undefined
      ? `message${"delimitedEncoding" in field && field.delimitedEncoding ? " group" : ""}`
      : field.enum !== undefined
        ? "enum"
        : scalarName(field.scalar);
  const name = field.message?.typeName ?? field.enum?.typeName;
  const text = name === undefined ? kind : `${kind} ${name}`;
  if (field.fieldKind === "list") return { kind: `repeated ${kind}`, text: `repeated ${text}` };
  if (field.fieldKind !== "map") return { kind, text };
  const key = scalarName(field.mapKey);
  return { kind: `map<${key}, ${kind}>`, text: `map<${key}, ${text}>` };
}

function scalarName(scalar: ScalarType | undefined): string {
  return scalar === undefined ? "" : ScalarType[scalar].toLowerCase();
}
