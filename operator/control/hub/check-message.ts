/**
 * Validates the messages of sidecars, so that later code can trust them. Each function returns the
 * first problem as a clause that names the field, its value and the limit, or undefined if the
 * message is valid.
 *
 * A problem found by a `check…` function ends the stream. A number that is out of range does not,
 * because a sidecar of another version may count higher than this operator expects. `clampNumbers`
 * replaces it with the nearest allowed value.
 */
import { isIP } from "node:net";
import type { DescField } from "@bufbuild/protobuf";
import { isReflectMessage, reflect, type ReflectMessage } from "@bufbuild/protobuf/reflect";
import { DurationSchema } from "@bufbuild/protobuf/wkt";
import {
  type Acknowledgement,
  type Hello,
  type PeerAddress,
  type QueueStatus,
  type QueueStatuses,
  type QuiesceConfirmation,
  type Report,
  ReportSchema,
  type ResourceVersion,
  type Version,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import { controlLimits } from "../control-limits.ts";

type Problem = string | undefined;

const maxResources = 3 * controlLimits.maxResourcesPerKind;
const maxDescriptorSets = 2 * controlLimits.maxResourcesPerKind;
const maxNodes = 1_000;
const maxAddresses = 4;
const maxMessageLength = 1_024;
const maxNumber = 2n ** 62n;
/** Integers up to this are exact in JavaScript and in every JSON parser. */
const maxExact = Number.MAX_SAFE_INTEGER;
/**
 * The limit for gauges, such as the jobs in a queue. It is ten times the largest queue that a
 * Demand may have, and the sum over all streams still fits into a status.
 */
const maxCount = 10_000_000;
/** The limit for ages: ten years, so that subtracting one from now gives a valid date. */
const maxAgeSeconds = 315_576_000;
const hashPattern = /^[0-9a-f]{64}$/;
const nodePattern = /^[-A-Za-z0-9.]{1,63}$/;

export function checkHello(hello: Hello): Problem {
  return (
    tooLong("sidecar_version", hello.sidecarVersion, 64) ??
    incarnationProblem(hello.incarnation) ??
    versionProblem("config_version", hello.configVersion) ??
    versionProblem("peers_version", hello.peersVersion) ??
    tooMany("descriptor_sets", hello.descriptorSets, maxDescriptorSets) ??
    firstProblem(hello.descriptorSets, (hash) =>
      hashPattern.test(hash) ? undefined : "descriptor_sets holds what is no SHA-256 in hex",
    ) ??
    addressProblem("peer_address", hello.peerAddress)
  );
}

export function checkAcknowledgement({ configVersion, resources }: Acknowledgement): Problem {
  return (
    versionProblem("config_version", configVersion) ??
    tooMany("resources", resources, maxResources) ??
    firstProblem(
      resources,
      ({ resource, message }) =>
        resourceProblem("resources", resource) ??
        tooLong("resources.message", message, maxMessageLength),
    )
  );
}

export function checkReport(report: Report): Problem {
  const { demands, capabilities, tiers } = report;
  return (
    tooMany("demands", demands, controlLimits.maxResourcesPerKind) ??
    tooMany("capabilities", capabilities, controlLimits.maxResourcesPerKind) ??
    tooMany("tiers", tiers, controlLimits.maxResourcesPerKind) ??
    firstProblem(
      demands,
      (it) =>
        resourceProblem("demands", it.resource) ??
        tooLong("demands.database_problem", it.databaseProblem, maxMessageLength) ??
        tooLong("demands.lost_queue.time", it.lostQueue?.time ?? "", 32) ??
        tooMany("demands.connected_workers", it.connectedWorkers, maxNodes),
    ) ??
    firstProblem(
      capabilities,
      (it) =>
        resourceProblem("capabilities", it.resource) ??
        tooMany("capabilities.joined_nodes", it.joinedNodes, maxNodes) ??
        tooLong("capabilities.not_delivering", it.notDelivering, maxMessageLength),
    ) ??
    firstProblem(tiers, (it) => resourceProblem("tiers", it.resource)) ??
    firstProblem(tiers, (it) => tooLong("tiers.unknown_format", it.unknownFormat, 256)) ??
    firstProblem(tiers, (it) => tooLong("tiers.disk_problem", it.diskProblem, maxMessageLength)) ??
    firstProblem(tiers, (it) => tooLong("tiers.eviction_policy", it.evictionPolicy, 64)) ??
    tooMany("unreachable_nodes", report.unreachableNodes, 64) ??
    tooMany("connected_nodes", report.connectedNodes, maxNodes) ??
    nodesProblem([
      ...report.connectedNodes,
      ...report.unreachableNodes,
      ...demands.flatMap((it) => it.connectedWorkers),
      ...capabilities.flatMap((it) => it.joinedNodes),
    ]) ??
    tooLong("multicast.message", report.multicast?.message ?? "", maxMessageLength) ??
    addressProblem("peer_address", report.peerAddress)
  );
}

/**
 * Clamps every number and duration of a report to its allowed range, in place.
 * @returns the first value that was out of range.
 */
export function clampNumbers(report: Report): Problem {
  return clampFields(reflect(ReportSchema, report), "");
}

function clampFields(message: ReflectMessage, path: string): Problem {
  const problems = message.fields.map((field): Problem => {
    if (!message.isSet(field)) return undefined;
    const name = `${path}${field.name}`;
    if (field.fieldKind === "message") return clampFields(message.get(field), `${name}.`);
    if (field.fieldKind === "scalar") return clampNumber(message, field, name);
    if (field.fieldKind !== "list" || field.listKind !== "message") return undefined;
    const parts = [...message.get(field)].filter((it) => isReflectMessage(it));
    return parts.map((it) => clampFields(it, `${name}.`)).find(isFound);
  });
  return problems.find(isFound);
}

function clampNumber(message: ReflectMessage, field: DescField, name: string): Problem {
  const value: unknown = message.get(field);
  if (typeof value !== "bigint" && typeof value !== "number") return undefined;
  const max = maxValueOf(field, typeof value === "bigint");
  if (value >= 0 && value <= max) return undefined;
  const nearest = value < 0 ? 0 : max;
  message.set(field, typeof value === "bigint" ? BigInt(nearest) : nearest);
  return `${name} ${value.toString()} is outside 0 … ${max.toString()}`;
}

/** @param is64Bit Whether the field has 64 bits, as lifetime counters, byte counts and dates do. */
function maxValueOf({ name, parent }: DescField, is64Bit: boolean): number {
  if (parent.typeName === DurationSchema.typeName) {
    return name === "seconds" ? maxAgeSeconds : 999_999_999;
  }
  return is64Bit ? maxExact : maxCount;
}

function isFound(problem: Problem): boolean {
  return problem !== undefined;
}

export function checkQuiesceConfirmation({ capabilities }: QuiesceConfirmation): Problem {
  return (
    tooMany("capabilities", capabilities, controlLimits.maxResourcesPerKind) ??
    firstProblem(capabilities, ({ uid }) => tooLong("capabilities.uid", uid, 63))
  );
}

export function checkQueueStatuses({ queues }: QueueStatuses): Problem {
  return (
    tooMany("queues", queues, controlLimits.maxResourcesPerKind) ??
    firstProblem(queues, queueStatusProblem)
  );
}

/** The values that a sidecar reports here may be written into the Demand's status. */
function queueStatusProblem({ demandUid, term, replica, request }: QueueStatus): Problem {
  const members = [term?.primary, term?.backup, request?.primary, request?.backup];
  const numbers = [
    ...[term?.number, term?.queueId, term?.primarySince].map((it) => [it, 1]),
    ...[replica?.primarySince, replica?.tick].map((it) => [it, 0]),
    ...members.map((it) => [it?.incarnation, 0]),
  ];
  if ([term, request].some((it) => it !== undefined && it.primary === undefined)) {
    return "queues holds a term or a request without a primary";
  }
  return (
    tooLong("queues.demand_uid", demandUid, 63) ??
    firstProblem(numbers, ([it = 1, min = 0]) =>
      // The operator counts on from these numbers, so they must leave room.
      Number.isInteger(it) && it >= min && it <= maxExact / 2
        ? undefined
        : `queues holds the number ${it}, which is not a whole number in ${min} … 2^52`,
    ) ??
    firstProblem(members, (it) =>
      it === undefined || nodePattern.test(it.nodeId)
        ? undefined
        : "queues holds a primary or backup that is not a node id",
    )
  );
}

/** Peers reject an incarnation above `maxExact`. */
function incarnationProblem(incarnation: bigint): Problem {
  return incarnation > maxExact
    ? `incarnation ${incarnation.toString()} is above ${maxExact.toString()}`
    : undefined;
}

function versionProblem(field: string, version: Version | undefined): Problem {
  if (version === undefined) return undefined;
  if (version.digest.length !== 32) {
    return `${field}.digest has ${version.digest.length.toString()} bytes, must have 32`;
  }
  // Deltas are numbered upward from this value, so the limit leaves headroom for all of them.
  return version.number > maxNumber ? `${field}.number is above 2^62` : undefined;
}

function addressProblem(field: string, address: PeerAddress | undefined): Problem {
  if (address === undefined) return undefined;
  const { addresses, port } = address;
  if (port < 1 || port > 65_535) return `${field}.port ${port.toString()} is outside 1 … 65535`;
  if (addresses.length === 0) return `${field}.addresses is empty, must be 1 … 4`;
  return (
    tooMany(`${field}.addresses`, addresses, maxAddresses) ??
    firstProblem(addresses, (it) =>
      isAddress(it) ? undefined : `${field}.addresses holds no IP address`,
    )
  );
}

/** Rejects an IPv6 zone, which may have any length and means nothing on other hosts. */
function isAddress(text: string): boolean {
  return isIP(text) > 0 && !text.includes("%");
}

function resourceProblem(field: string, resource: ResourceVersion | undefined): Problem {
  const { length } = resource?.uid ?? "";
  return length >= 1 && length <= 63
    ? undefined
    : `${field}.resource.uid has ${length.toString()} characters, must have 1 … 63`;
}

/** @param nodeIds The ids of all lists together, because each distinct id takes memory. */
function nodesProblem(nodeIds: readonly string[]): Problem {
  const distinct = [...new Set(nodeIds)];
  return (
    tooMany("the set of all node ids", distinct, controlLimits.maxPeers) ??
    firstProblem(distinct, (it) =>
      nodePattern.test(it) ? undefined : "a list of node ids holds something that is not a node id",
    )
  );
}

function tooMany(field: string, list: readonly unknown[], limit: number): Problem {
  if (list.length <= limit) return undefined;
  return `${field} has ${list.length.toString()} entries, allowed are ${limit.toString()}`;
}

function tooLong(field: string, text: string, limit: number): Problem {
  if (text.length <= limit) return undefined;
  return `${field} has ${text.length.toString()} characters, allowed are ${limit.toString()}`;
}

function firstProblem<T>(list: readonly T[], check: (it: T) => Problem): Problem {
  for (const it of list) {
    const problem = check(it);
    if (problem !== undefined) return problem;
  }
  return undefined;
}
