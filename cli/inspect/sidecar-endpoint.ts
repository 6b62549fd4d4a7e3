/** The interface to a sidecar's operations listener, independent of how it is reached. */

/** An HTTP response, or a clause that says why there is none. */
export type OpsResult =
  | { readonly ok: true; readonly status: number; readonly body: unknown }
  | {
      readonly ok: false;
      readonly reason: string;
      /**
       * The remedy, as a sentence.
       * @default a hint to run `spillway status`
       */
      readonly remedy?: string;
    };

export interface OpsRequest {
  readonly method: "GET" | "POST";
  /** Includes the query. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** JSON. */
  readonly body?: string;
  /** The endpoint then gets a token and sends it. In a cluster that needs `pods/exec`. */
  readonly needsToken?: boolean;
  /** Covers the whole response. */
  readonly timeoutMs: number;
}

export interface SidecarEndpoint {
  /** The name of the program or pod, such as `web-0`. */
  readonly name: string;
  /** Identifies the sidecar in job ids and peer lists. */
  readonly nodeId: string;
  /** Rejects only if the error applies to all sidecars, such as a missing permission. */
  request(call: OpsRequest): Promise<OpsResult>;
}

/** Replaces node ids with the names that users know. */
export function withNames(
  text: string,
  endpoints: readonly Pick<SidecarEndpoint, "name" | "nodeId">[],
): string {
  let named = text;
  for (const { nodeId, name } of endpoints)
    if (nodeId !== "") named = named.replaceAll(nodeId, name);
  return named;
}
