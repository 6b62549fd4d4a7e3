/**
 * Parses resources as the API server returns them: with server-side metadata, with all defaults,
 * and with the part of the status that this version knows. A stored resource may predate today's
 * rules, so a refusal is a result here, not an exception.
 */
import { z } from "zod";
import type { Capability } from "./demand/capability.ts";
import { type CapabilityStatus, capabilityStatus } from "./demand/capability-status.ts";
import { check, type Checkable, schemas } from "./check.ts";
import type { Demand } from "./demand/demand.ts";
import { type DemandStatus, demandStatus } from "./demand/demand-status.ts";
import type { FieldRefusal } from "./refusal.ts";
import type { SessionTier } from "./tier/session-tier.ts";
import { type SessionTierStatus, sessionTierStatus } from "./tier/session-tier-status.ts";
import { type StatusAsStored, type WithConditions, withKnownConditions } from "./status.ts";

const stringMap = z.record(z.string(), z.string()).default({});

/** The metadata that the operator reads. */
const storedMetadata = z.object({
  name: z.string().min(1),
  namespace: z.string().min(1),
  uid: z.string().min(1),
  resourceVersion: z.string().min(1),
  generation: z.int().min(0),
  creationTimestamp: z.string().min(1).optional(),
  deletionTimestamp: z.string().min(1).optional(),
  labels: stringMap,
  annotations: stringMap,
});

export type StoredMetadata = z.output<typeof storedMetadata>;

/** A resource as the API server stores it. */
export interface Stored<Resource extends { spec: unknown }, Status> {
  readonly metadata: StoredMetadata;
  readonly spec: Resource["spec"];
  /**
   * The last status that was written. Undefined if there is none or it cannot be parsed, in which
   * case it is written again.
   */
  readonly status: Status | undefined;
}

export type StoredDemand = Stored<Demand, DemandStatus> & { readonly kind: "Demand" };

export type StoredCapability = Stored<Capability, CapabilityStatus> & {
  readonly kind: "Capability";
};

export type StoredSessionTier = Stored<SessionTier, SessionTierStatus> & {
  readonly kind: "SessionTier";
};

/** A stored resource, or why its spec is refused. Both variants have metadata and status. */
export type ReadStored<T extends { readonly spec: unknown }> =
  | { readonly ok: true; readonly resource: T }
  | {
      readonly ok: false;
      readonly resource: Omit<T, "spec">;
      /** At least one. */
      readonly refusals: readonly FieldRefusal[];
    };

/** The parsers for one kind. */
export interface StoredKind<Kind extends string, Resource extends { spec: unknown }, Status> {
  readonly kind: Kind;
  /**
   * @param value An object from the API server, including `apiVersion` and `kind`.
   * @throws {z.ZodError} If it lacks the metadata of a stored object, which an API server never
   *   omits.
   */
  readonly read: (value: unknown) => ReadStored<Stored<Resource, Status> & { readonly kind: Kind }>;
  /** Returns undefined if the status cannot be parsed. */
  readonly readStatus: (status: unknown) => Status | undefined;
}

export const storedKinds = {
  Demand: storedKind("Demand", schemas.Demand, demandStatus),
  Capability: storedKind("Capability", schemas.Capability, capabilityStatus),
  SessionTier: storedKind("SessionTier", schemas.SessionTier, sessionTierStatus),
} as const;

function storedKind<
  Kind extends string,
  Resource extends { spec: unknown },
  Status extends StatusAsStored,
>(
  kind: Kind,
  checkable: Checkable<Resource>,
  status: z.ZodType<Status>,
): StoredKind<Kind, Resource, WithConditions<Status>> {
  const readStatus = (value: unknown): WithConditions<Status> | undefined => {
    const parsed = status.safeParse(value);
    return parsed.success ? withKnownConditions(parsed.data) : undefined;
  };
  return { kind, readStatus, read: (value) => read(value, { kind, checkable, readStatus }) };
}

interface KindParsers<Kind, Resource, Status> {
  readonly kind: Kind;
  readonly checkable: Checkable<Resource>;
  readonly readStatus: (status: unknown) => Status | undefined;
}

const envelope = z.object({
  apiVersion: z.unknown().optional(),
  kind: z.unknown().optional(),
  metadata: storedMetadata,
  spec: z.unknown().optional(),
  status: z.unknown().optional(),
});

function read<Kind extends string, Resource extends { spec: unknown }, Status>(
  value: unknown,
  { kind, checkable, readStatus }: KindParsers<Kind, Resource, Status>,
): ReadStored<Stored<Resource, Status> & { readonly kind: Kind }> {
  const { metadata, status, ...rest } = envelope.parse(value);
  const withoutSpec = { kind, metadata, status: readStatus(status) };
  // Unknown metadata from a newer API server, or an invalid status, must not invalidate the spec.
  const checked = check(checkable, { ...rest, metadata: { name: metadata.name } });
  return checked.ok
    ? { ok: true, resource: { ...withoutSpec, spec: checked.value.spec } }
    : { ok: false, resource: withoutSpec, refusals: checked.refusals };
}
