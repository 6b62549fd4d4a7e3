/** The first byte of a job's request determines how its worker behaves. */
export const jobBehaviours = [
  "quick",
  "slow",
  "failing",
  "rejected",
  "hopeless",
  "poison",
  "endless",
  "released",
] as const;

/** One of them. `poison` ends the process that works on it; `endless` never comes to an end. */
export type JobBehaviour = (typeof jobBehaviours)[number];

/** A request that behaves so. */
export function requestOf(behaviour: JobBehaviour, sizeBytes: number): Uint8Array {
  const request = new Uint8Array(Math.max(1, sizeBytes));
  request[0] = jobBehaviours.indexOf(behaviour);
  return request;
}

/** What a request does. */
export function behaviourOf(request: Uint8Array): JobBehaviour {
  return jobBehaviours[request[0] ?? 0] ?? "quick";
}
