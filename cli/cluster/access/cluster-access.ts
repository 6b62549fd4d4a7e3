import {
  ApiClient,
  ApiError,
  type ApiObject,
  type Credentials,
  kubeconfigCredentials,
  type KubeconfigOptions,
  type ObjectLocator,
  type RawRequest,
  realDependencies,
  type ResourceType,
  RuntimeMetrics,
  type Selection,
} from "../../../operator/kubernetes/index.ts";
import { ClusterError, toClusterError } from "../cluster-error.ts";

const pageLimit = 500;

/** A longer list is refused. A part of it would give results that look complete. */
const maxObjects = 50_000;

/** For one request including its retries. Short, because a person is waiting. */
const timeoutMs = 6_000;

/** The API server waits up to 30 s for a webhook, and then says which one did not respond. */
const admissionTimeoutMs = 35_000;

/** A client of the API server with the user's own kubeconfig. It throws only ClusterErrors. */
export class ClusterAccess {
  readonly credentials: Credentials;
  readonly #client: ApiClient;

  private constructor(credentials: Credentials, client: ApiClient) {
    this.credentials = credentials;
    this.#client = client;
  }

  /** @throws {ClusterError} `NO_KUBECONFIG`, `KUBECONFIG_INVALID`. */
  static async open(options: KubeconfigOptions): Promise<ClusterAccess> {
    try {
      const credentials = await kubeconfigCredentials(options);
      const components = { dependencies: realDependencies(), metrics: new RuntimeMetrics() };
      return new ClusterAccess(credentials, ApiClient.connect(credentials, components));
    } catch (error) {
      throw toClusterError(error, { server: "" });
    }
  }

  /** The kubeconfig file and the context that printed commands name. */
  get kubeconfig(): KubeconfigOptions {
    return this.credentials.kubeconfig;
  }

  /** Returns undefined if the object does not exist. */
  async find<T extends ApiObject>(
    type: ResourceType<T>,
    key: ObjectLocator,
  ): Promise<T | undefined> {
    try {
      return await (await this.#signedIn()).get(type, key, { timeoutMs });
    } catch (error) {
      if (isMissing(error)) return undefined;
      throw this.#toClusterError(error);
    }
  }

  /** Reads all pages. Returns undefined if the API server does not serve the type. */
  async list<T extends ApiObject>(
    type: ResourceType<T>,
    selection: Selection,
  ): Promise<readonly T[] | undefined> {
    const objects: T[] = [];
    let continueToken: string | undefined;
    try {
      do {
        const query = { ...selection, limit: pageLimit, continueToken };
        const page = await (await this.#signedIn()).list(type, query, { timeoutMs });
        objects.push(...page.items);
        continueToken = page.continueToken;
      } while (continueToken !== undefined && objects.length < maxObjects);
    } catch (error) {
      if (isMissing(error)) return undefined;
      throw this.#toClusterError(error);
    }
    if (continueToken !== undefined) throw tooMany(type.plural).aimedAt(this.kubeconfig);
    return objects;
  }

  /**
   * Creates an object as a dry run, which stores nothing.
   * @returns the object as admission has changed it, or the API server's refusal.
   */
  async dryRun<T extends ApiObject>(type: ResourceType<T>, object: T): Promise<T | ApiError> {
    try {
      const options = { dryRun: true, timeoutMs: admissionTimeoutMs };
      return await (await this.#signedIn()).create(type, object, options);
    } catch (error) {
      if (error instanceof ApiError && error.status !== undefined) return error;
      throw this.#toClusterError(error);
    }
  }

  /** Sends any other request. */
  async request(raw: RawRequest): Promise<unknown> {
    try {
      return await (await this.#signedIn()).request({ timeoutMs, ...raw });
    } catch (error) {
      throw this.#toClusterError(error);
    }
  }

  close(): Promise<void> {
    return this.#client.close();
  }

  /** A person may need minutes to sign in, so that comes before the timeout of a request. */
  async #signedIn(): Promise<ApiClient> {
    await this.credentials.signIn();
    return this.#client;
  }

  #toClusterError(error: unknown): ClusterError {
    return toClusterError(error, this.credentials).aimedAt(this.kubeconfig);
  }
}

function isMissing(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "NOT_FOUND";
}

function tooMany(plural: string): ClusterError {
  const text = `there are more than ${String(maxObjects)} ${plural}, too many to read`;
  const remedy = "Read the resources with kubectl get spillway.";
  return new ClusterError("TOO_MANY_OBJECTS", { text, remedy });
}
