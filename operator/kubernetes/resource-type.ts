/**
 * API objects and their paths. A resource type is plain data: nothing is generated, and custom
 * resources are like any other.
 */
import { ApiError } from "./api-error.ts";

/** Source: Kubernetes API, `meta/v1` OwnerReference. */
export interface OwnerReference {
  readonly apiVersion: string;
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  readonly controller?: boolean;
  readonly blockOwnerDeletion?: boolean;
}

/** Source: Kubernetes API, `meta/v1` ObjectMeta. */
export interface ObjectMeta {
  readonly name: string;
  readonly namespace?: string;
  readonly uid?: string;
  readonly resourceVersion?: string;
  /** Counts changes of the spec; status changes do not count. */
  readonly generation?: number;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly creationTimestamp?: string;
  readonly deletionTimestamp?: string;
  readonly ownerReferences?: readonly OwnerReference[];
  readonly finalizers?: readonly string[];
}

/** Any object of the API. Types of resources extend it. */
export interface ApiObject {
  readonly apiVersion?: string;
  readonly kind?: string;
  readonly metadata: ObjectMeta;
}

/** A kind of object and its path in the API. */
export interface ResourceType<T extends ApiObject = ApiObject> {
  /** API group; "" for the core group. */
  readonly group: string;
  /** Version, for example `v1`. */
  readonly version: string;
  /** Name in paths, for example `deployments`. */
  readonly plural: string;
  /** Kind, for example `Deployment`. */
  readonly kind: string;
  /** Whether its objects live in namespaces. */
  readonly namespaced: boolean;
  /** A type guard that checks only the metadata, and trusts the API server for the rest. */
  readonly matches: (value: unknown) => value is T;
}

export type ResourceTypeOptions = Omit<ResourceType, "matches">;

/** Whether a value is an object, but not an array. */
export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Whether a value has the metadata that every stored object has. */
export function isApiObject(value: unknown): value is ApiObject {
  return isRecord(value) && isRecord(value.metadata) && typeof value.metadata.name === "string";
}

/**
 * Declares a type of resource.
 * @example resourceType<Deployment>({ group: "apps", version: "v1", plural: "deployments",
 *   kind: "Deployment", namespaced: true })
 */
export function resourceType<T extends ApiObject>(options: ResourceTypeOptions): ResourceType<T> {
  return { ...options, matches: (value): value is T => isApiObject(value) };
}

/** The `apiVersion` of a type's objects, for example `apps/v1`. */
export function apiVersionOf(type: ResourceTypeOptions): string {
  return type.group === "" ? type.version : `${type.group}/${type.version}`;
}

/** Identifies a collection, or one object in it. */
export interface ResourceLocator {
  /** Absent for all namespaces, or for a cluster-scoped resource. */
  readonly namespace?: string | undefined;
  /** Absent for the whole collection. */
  readonly name?: string | undefined;
  /** For example `status`, `scale`. */
  readonly subresource?: string | undefined;
}

/**
 * The path of a collection, an object or its subresource.
 * @throws {ApiError} `OPTION_INVALID` for a namespaced object without a namespace, a cluster-scoped
 *   one with a namespace, or a part that is empty or only dots. Each would address something else.
 */
export function resourcePath(type: ResourceTypeOptions, locator: ResourceLocator): string {
  const { namespace, name, subresource } = locator;
  const refuse = (what: string): never => {
    throw new ApiError("OPTION_INVALID", `${type.kind}: ${what}`);
  };
  if ([namespace, name, subresource].some((it) => it === "" || it === "." || it === "..")) {
    refuse('namespace, name and subresource must not be empty, "." or ".."');
  }
  if (!type.namespaced && namespace !== undefined) refuse("has no namespace; leave it out");
  if (type.namespaced && name !== undefined && namespace === undefined) {
    refuse(`the object ${name} is named without its namespace; add it`);
  }
  if (subresource !== undefined && name === undefined) refuse("a subresource needs a name");
  const root = type.group === "" ? "/api" : `/apis/${type.group}`;
  const parts = [
    ...(namespace === undefined ? [] : ["namespaces", namespace]),
    type.plural,
    ...(name === undefined ? [] : [name]),
    ...(subresource === undefined ? [] : [subresource]),
  ];
  return `${root}/${type.version}/${parts.map(encodeURIComponent).join("/")}`;
}

/** The key in caches and queues: `namespace/name`, or `name` for a cluster-scoped object. */
export function keyOf(object: { readonly metadata: ObjectMeta }): string {
  const { namespace, name } = object.metadata;
  // Keys live long. `join` creates a flat string, whereas a template creates a larger tree of
  // parts.
  return namespace === undefined ? name : [namespace, name].join("/");
}

/** The inverse of `keyOf`. */
export function splitKey(key: string): { readonly namespace?: string; readonly name: string } {
  const at = key.indexOf("/");
  return at < 0 ? { name: key } : { namespace: key.slice(0, at), name: key.slice(at + 1) };
}
