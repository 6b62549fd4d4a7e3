/** The Kubernetes adapters of the control stream: TokenReviews, and the Secret of the CA. */
import type {
  SecretStore,
  StoredSecret,
  TokenReviews,
  TokenReviewStatus,
} from "../control/index.ts";
import { ownObjects } from "../manifests/index.ts";
import { type ApiClient, ApiError, type ApiObject, resourceType } from "../kubernetes/index.ts";

/** Source: Kubernetes API, `core/v1` Secret. */
interface Secret extends ApiObject {
  readonly type?: string;
  readonly data?: Readonly<Record<string, string>>;
}

const secrets = resourceType<Secret>({
  group: "",
  version: "v1",
  plural: "secrets",
  kind: "Secret",
  namespaced: true,
});

/** Source: Kubernetes API, `authentication.k8s.io/v1` TokenReview. */
const reviewsPath = "/apis/authentication.k8s.io/v1/tokenreviews";

/** It is short, because a sidecar is waiting for the result. */
const reviewTimeoutMs = 5_000;

/** Authenticates tokens with the API server. Every replica may, so the client needs no guard. */
export function tokenReviews(client: ApiClient): TokenReviews {
  return {
    async review(token, audience) {
      const response = await client.request({
        method: "POST",
        path: reviewsPath,
        body: {
          apiVersion: "authentication.k8s.io/v1",
          kind: "TokenReview",
          spec: { token, audiences: [audience] },
        },
        // A review stores nothing.
        idempotent: true,
        timeoutMs: reviewTimeoutMs,
      });
      return parseReviewStatus(response);
    },
  };
}

/** Extracts the status of a TokenReview. Missing fields count as not authenticated. */
export function parseReviewStatus(response: unknown): TokenReviewStatus {
  const status = recordOf(recordOf(response)["status"]);
  const user = recordOf(status["user"]);
  const extra = Object.entries(recordOf(user["extra"]));
  const { error, username } = { error: status["error"], username: user["username"] };
  return {
    authenticated: status["authenticated"] === true,
    audiences: stringsOf(status["audiences"]),
    username: typeof username === "string" ? username : "",
    extra: Object.fromEntries(extra.map(([name, values]) => [name, stringsOf(values)])),
    ...(typeof error === "string" ? { error } : {}),
  };
}

function recordOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null ? { ...value } : {};
}

function stringsOf(value: unknown): readonly string[] {
  const list: readonly unknown[] = Array.isArray(value) ? value : [];
  return list.filter((it) => typeof it === "string");
}

/**
 * The Secret of the CA.
 * @param client a guarded client, because only the leader may write the Secret.
 */
export function caSecret(client: ApiClient, namespace: string): SecretStore {
  const locator = { namespace, name: ownObjects.caSecret };
  return {
    async read() {
      try {
        return storedOf(await client.get(secrets, locator));
      } catch (error) {
        if (error instanceof ApiError && error.code === "NOT_FOUND") return undefined;
        throw error;
      }
    },
    async write(data, expectedVersion) {
      const secret: Secret = {
        metadata: {
          ...locator,
          ...(expectedVersion === undefined ? {} : { resourceVersion: expectedVersion }),
        },
        type: "Opaque",
        data: mapValues(data, (text) => Buffer.from(text, "utf8").toString("base64")),
      };
      try {
        const write = expectedVersion === undefined ? "create" : "update";
        return storedOf(await client[write](secrets, secret));
      } catch (error) {
        const code = error instanceof ApiError ? error.code : undefined;
        if (code === "CONFLICT" || code === "ALREADY_EXISTS") return undefined;
        throw error;
      }
    },
  };
}

function storedOf({ metadata, data = {} }: Secret): StoredSecret {
  return {
    data: mapValues(data, (text) => Buffer.from(text, "base64").toString("utf8")),
    version: metadata.resourceVersion ?? "",
  };
}

function mapValues(
  data: Readonly<Record<string, string>>,
  change: (text: string) => string,
): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(data).map(([key, text]) => [key, change(text)]));
}
