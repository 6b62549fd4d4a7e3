/**
 * The verbs of the Kubernetes API for any resource type, typed but without generated code.
 * `api-requests.ts` sends and retries the requests.
 */
import { ApiConnection } from "./api-connection.ts";
import { ApiError } from "./api-error.ts";
import {
  type ApiClientComponents,
  ApiRequests,
  type RawRequest,
  type RequestOptions,
} from "./api-requests.ts";
import type { Credentials } from "./credentials.ts";
import {
  apiVersionOf,
  isRecord,
  resourcePath,
  type ApiObject,
  type ResourceLocator,
  type ResourceType,
} from "./resource-type.ts";
import type { WatchEvent } from "./watch-event.ts";
import { WatchLines } from "./watch-lines.ts";

/** Identifies an object, or one of its subresources. */
export interface ObjectLocator extends ResourceLocator {
  readonly name: string;
}

/** Selects objects of a collection. */
export interface Selection {
  /** Absent means all namespaces. */
  readonly namespace?: string | undefined;
  /** For example `app=web,tier!=cache`. */
  readonly labelSelector?: string | undefined;
  /** For example `metadata.name=web`. */
  readonly fieldSelector?: string | undefined;
}

/** One page of a collection. */
export interface ListQuery extends Selection {
  /** The maximum number of objects in the page. Absent means all of them. */
  readonly limit?: number | undefined;
  /** The token from the previous page. */
  readonly continueToken?: string | undefined;
}

export interface ListOptions extends RequestOptions {
  /** The size limit of a page. It does not apply if `limit` is 1. @default 32 MiB */
  readonly maxPageBytes?: number;
}

export interface ListPage<T> {
  readonly items: readonly T[];
  /** The version of the collection that the page belongs to. */
  readonly resourceVersion: string;
  /** Absent on the last page. */
  readonly continueToken: string | undefined;
}

export interface WatchQuery extends Selection {
  /** Watch for changes after this version. With `initialEvents`, "" means the current state. */
  readonly resourceVersion: string;
  /** Whether the existing objects are sent first, followed by a bookmark (a streamed list). */
  readonly initialEvents: boolean;
  /** The server closes the watch after about this time. */
  readonly timeoutSeconds: number;
}

export interface WriteOptions extends RequestOptions {
  /** The owner of the written fields, at most 128 characters. */
  readonly fieldManager?: string | undefined;
  /** Validates the request and responds, but stores nothing. @default false */
  readonly dryRun?: boolean;
  /**
   * How the server treats unknown fields. `Ignore` drops them without a check, which saves the
   * server from parsing an apply twice. Use it if the program's types already constrain the body.
   * @default the server's: it returns warnings, which this client ignores
   */
  readonly fieldValidation?: "Ignore" | "Strict" | undefined;
}

export interface ApplyOptions extends WriteOptions {
  /** The owner of the applied fields. It gives up fields that it applied before and now omits. */
  readonly fieldManager: string;
  /** Takes over fields that others own. @default true, as controllers should */
  readonly force?: boolean;
  /** For example `status`. */
  readonly subresource?: string | undefined;
}

/** The three kinds of patch that are not apply. */
export type PatchType = "merge" | "json" | "strategic";

export interface DeleteOptions extends RequestOptions {
  /** The request fails with `CONFLICT` if the object has another uid. */
  readonly uid?: string | undefined;
  /** 0 removes a pod without waiting for its kubelet. @default that of the object */
  readonly gracePeriodSeconds?: number;
  /** @default "Background" */
  readonly propagationPolicy?: "Background" | "Foreground" | "Orphan";
}

const patchTypes = {
  merge: "application/merge-patch+json",
  json: "application/json-patch+json",
  strategic: "application/strategic-merge-patch+json",
} as const;

/** A client of one API server. */
export class ApiClient {
  readonly #requests: ApiRequests;

  private constructor(requests: ApiRequests) {
    this.#requests = requests;
  }

  /**
   * Creates a client. Connections are opened by the first requests.
   * @throws {ApiError} `CREDENTIALS_INVALID` for an invalid server address.
   */
  static connect(credentials: Credentials, components: ApiClientComponents): ApiClient {
    const connection = new ApiConnection(credentials, components.dependencies);
    return new ApiClient(new ApiRequests(connection, components));
  }

  /**
   * Returns a view of this client whose writes fail with `WRITE_REFUSED` while `mayWrite` returns
   * false. The guard is checked again just before a request is sent. Reads are not guarded.
   */
  guardedBy(mayWrite: () => boolean): ApiClient {
    return new ApiClient(this.#requests.guardedBy(mayWrite));
  }

  /** Aborts every request of this client and of its guarded views. Final. */
  close(): Promise<void> {
    return this.#requests.close();
  }

  /**
   * Sends any request that has a JSON response, for what the other methods do not cover.
   * @throws {ApiError}
   */
  request(raw: RawRequest): Promise<unknown> {
    return this.#requests.send(raw);
  }

  /** @throws {ApiError} `NOT_FOUND` among others. */
  async get<T extends ApiObject>(
    type: ResourceType<T>,
    locator: ObjectLocator,
    options: RequestOptions = {},
  ): Promise<T> {
    return this.#object(type, { ...options, method: "GET", path: resourcePath(type, locator) });
  }

  /**
   * @throws {ApiError} `GONE` if the continue token has expired, `ANSWER_TOO_LARGE` if the page
   *   must be requested again with a smaller limit, among others.
   */
  async list<T extends ApiObject>(
    type: ResourceType<T>,
    query: ListQuery = {},
    { maxPageBytes, ...options }: ListOptions = {},
  ): Promise<ListPage<T>> {
    const path = collectionPath(type, query, [
      ["limit", query.limit?.toString()],
      ["continue", query.continueToken],
    ]);
    const maxBytes = query.limit === 1 ? undefined : maxPageBytes;
    return parsePage(type, await this.request({ ...options, method: "GET", path, maxBytes }));
  }

  /**
   * Watches a collection until the server closes the stream. It is not retried here.
   * @param onEvent gets each event in order. If it throws, the watch is aborted.
   * @throws {ApiError} `GONE` if the version is too old, whether in the response or in the stream.
   */
  async watch<T extends ApiObject>(
    type: ResourceType<T>,
    query: WatchQuery,
    options: { readonly signal: AbortSignal; readonly onEvent: (event: WatchEvent<T>) => void },
  ): Promise<void> {
    const path = collectionPath(type, query, [
      ["watch", "true"],
      ["allowWatchBookmarks", "true"],
      ["resourceVersion", query.resourceVersion],
      ["timeoutSeconds", query.timeoutSeconds.toString()],
      ["sendInitialEvents", query.initialEvents ? "true" : undefined],
      ["resourceVersionMatch", query.initialEvents ? "NotOlderThan" : undefined],
    ]);
    const lines = new WatchLines(type, options.onEvent);
    await this.#requests.stream(path, {
      signal: options.signal,
      onChunk: (chunk) => {
        lines.push(chunk);
      },
    });
  }

  /** @throws {ApiError} `ALREADY_EXISTS`, `INVALID` among others. */
  async create<T extends ApiObject>(
    type: ResourceType<T>,
    object: T,
    options: WriteOptions = {},
  ): Promise<T> {
    const { namespace } = object.metadata;
    const path = withQuery(resourcePath(type, { namespace }), writeQuery(options));
    return this.#object(type, {
      ...options,
      method: "POST",
      path,
      body: withTypeMeta(type, object),
    });
  }

  /**
   * Replaces an object that was read before.
   * @throws {ApiError} `CONFLICT` if it has changed since.
   */
  async update<T extends ApiObject>(
    type: ResourceType<T>,
    object: T,
    options: WriteOptions & { readonly subresource?: string | undefined } = {},
  ): Promise<T> {
    const { namespace, name } = object.metadata;
    const { subresource } = options;
    const locator = resourcePath(type, { namespace, name, subresource });
    const path = withQuery(locator, writeQuery(options));
    return this.#object(type, {
      ...options,
      method: "PUT",
      path,
      body: withTypeMeta(type, object),
    });
  }

  /** @throws {ApiError} `NOT_FOUND`, `INVALID` among others. */
  async patch<T extends ApiObject>(
    type: ResourceType<T>,
    locator: ObjectLocator,
    options: WriteOptions & { readonly type: PatchType; readonly patch: unknown },
  ): Promise<T> {
    const path = withQuery(resourcePath(type, locator), writeQuery(options));
    const contentType = patchTypes[options.type];
    return this.#object(type, {
      ...options,
      method: "PATCH",
      path,
      body: options.patch,
      contentType,
      // A merge patch sets values; a JSON patch may append.
      idempotent: options.type === "merge",
    });
  }

  /**
   * Server-side apply. The object is the manager's full intent, so fields that it omits are given
   * up.
   * @param object name, namespace and desired fields. `apiVersion` and `kind` are filled in.
   * @throws {ApiError} `CONFLICT` if another manager owns a field and `force` is false.
   */
  async apply<T extends ApiObject>(
    type: ResourceType<T>,
    object: ApiObject,
    options: ApplyOptions,
  ): Promise<T> {
    return this.#object(type, applyRequest(type, object, options));
  }

  /**
   * Like `apply`, but retains only the version from the response. This saves memory for callers
   * that write a lot and read the result from a cache.
   * @returns the object's `resourceVersion` after the write.
   * @throws {ApiError} as `apply`.
   */
  async applyForVersion(
    type: ResourceType,
    object: ApiObject,
    options: ApplyOptions,
  ): Promise<string> {
    const raw = applyRequest(type, object, options);
    const pick = (response: unknown): string => {
      const version = type.matches(response) ? response.metadata.resourceVersion : undefined;
      return version ?? malformed(type, raw);
    };
    return String(await this.request({ ...raw, pick }));
  }

  /** Deletes an object. It is not an error if the object does not exist. */
  async delete(
    type: ResourceType,
    locator: ObjectLocator,
    options: DeleteOptions = {},
  ): Promise<void> {
    const { uid, gracePeriodSeconds, propagationPolicy = "Background" } = options;
    const body = {
      apiVersion: "v1",
      kind: "DeleteOptions",
      propagationPolicy,
      gracePeriodSeconds,
      ...(uid === undefined ? {} : { preconditions: { uid } }),
    };
    try {
      const path = resourcePath(type, locator);
      // With a uid, a retry cannot delete another object of the same name.
      const idempotent = uid !== undefined;
      await this.request({ ...options, method: "DELETE", path, body, idempotent });
    } catch (error) {
      if (!(error instanceof ApiError) || error.code !== "NOT_FOUND") throw error;
    }
  }

  async #object<T extends ApiObject>(type: ResourceType<T>, raw: RawRequest): Promise<T> {
    const response = await this.request(raw);
    return type.matches(response) ? response : malformed(type, raw);
  }
}

function malformed(type: ResourceType, { method, path }: RawRequest): never {
  throw new ApiError("MALFORMED_ANSWER", `${method} ${path}: no ${type.kind}`);
}

function applyRequest(type: ResourceType, object: ApiObject, options: ApplyOptions): RawRequest {
  const { namespace, name } = object.metadata;
  const { subresource, force = true } = options;
  const locator = resourcePath(type, { namespace, name, subresource });
  const path = withQuery(locator, [...writeQuery(options), ["force", String(force)]]);
  return {
    ...options,
    method: "PATCH",
    path,
    body: withTypeMeta(type, object),
    contentType: "application/apply-patch+yaml",
    idempotent: true,
  };
}

type Query = readonly (readonly [string, string | undefined])[];

function withQuery(path: string, query: Query): string {
  const search = new URLSearchParams();
  for (const [name, value] of query) if (value !== undefined) search.set(name, value);
  const text = search.toString();
  return text === "" ? path : `${path}?${text}`;
}

function collectionPath(type: ResourceType, selection: Selection, query: Query): string {
  const { namespace, labelSelector, fieldSelector } = selection;
  return withQuery(resourcePath(type, { namespace }), [
    ["labelSelector", labelSelector],
    ["fieldSelector", fieldSelector],
    ...query,
  ]);
}

function writeQuery({ fieldManager, dryRun, fieldValidation }: WriteOptions): Query {
  return [
    ["fieldManager", fieldManager],
    ["fieldValidation", fieldValidation],
    ["dryRun", dryRun === true ? "All" : undefined],
  ];
}

function withTypeMeta(type: ResourceType, object: ApiObject): ApiObject {
  return { ...object, apiVersion: apiVersionOf(type), kind: type.kind };
}

function parsePage<T extends ApiObject>(type: ResourceType<T>, response: unknown): ListPage<T> {
  const malformed = (what: string): never => {
    throw new ApiError("MALFORMED_ANSWER", `list of ${type.plural}: ${what}`);
  };
  if (!isRecord(response) || !isRecord(response.metadata)) return malformed("no list");
  const { resourceVersion, continue: continueToken } = response.metadata;
  const items: unknown[] = Array.isArray(response.items) ? response.items : [];
  return {
    items: items.map((item) => (type.matches(item) ? item : malformed("an item without name"))),
    resourceVersion:
      typeof resourceVersion === "string" ? resourceVersion : malformed("no version"),
    continueToken:
      typeof continueToken === "string" && continueToken !== "" ? continueToken : undefined,
  };
}
