/** The control stream's dependencies on Kubernetes. `operator/controller` implements them. */

/** The status of a TokenReview (authentication.k8s.io/v1). */
export interface TokenReviewStatus {
  readonly authenticated: boolean;
  /** The requested audiences that the token has. */
  readonly audiences: readonly string[];
  /** `system:serviceaccount:NAMESPACE:NAME`. */
  readonly username: string;
  /** `authentication.kubernetes.io/pod-name`, `…/pod-uid` and `…/node-name`, one value each. */
  readonly extra: Readonly<Record<string, readonly string[]>>;
  /** Why the token was not authenticated. */
  readonly error?: string;
}

/** Asks the API server whom a token belongs to. */
export interface TokenReviews {
  /**
   * Creates a TokenReview.
   * @param token Never log it.
   * @throws if the API server is unavailable.
   */
  review(token: string, audience: string): Promise<TokenReviewStatus>;
}

/** The data of a Secret as strings, and its version. */
export interface StoredSecret {
  readonly data: Readonly<Record<string, string>>;
  /** metadata.resourceVersion */
  readonly version: string;
}

/** One Secret that only the operator may read. */
export interface SecretStore {
  /** @returns undefined if the Secret does not exist. */
  read(): Promise<StoredSecret | undefined>;
  /**
   * Replaces all data of the Secret (compare-and-swap).
   * @param expectedVersion The version to replace, or undefined to create the Secret.
   * @returns undefined if another writer came first. Read the Secret again in that case.
   */
  write(
    data: Readonly<Record<string, string>>,
    expectedVersion: string | undefined,
  ): Promise<StoredSecret | undefined>;
}
