/**
 * The minor version of Kubernetes 1.x.
 * @param response The response of `/version`. Source: Kubernetes API, `version.Info`.
 * @returns Undefined if it has no version, and Infinity after Kubernetes 1.
 */
export function minorOf(response: unknown): number | undefined {
  const [, major, minor] = /^v(\d+)\.(\d+)/.exec(gitVersionOf(response)) ?? [];
  if (major === undefined) return undefined;
  return major === "1" ? Number(minor) : Number.POSITIVE_INFINITY;
}

/** For example `v1.36.1`. Empty if the response has no version. */
export function gitVersionOf(response: unknown): string {
  const known = typeof response === "object" && response !== null && "gitVersion" in response;
  return known ? String(response.gitVersion) : "";
}
