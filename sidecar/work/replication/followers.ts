/** The watched ids of merged adds, by the id of their job. See ../window/merges.ts. */
export class Followers {
  readonly #byJob = new Map<string, Set<string>>();
  readonly #jobs = new Map<string, string>();

  of(jobIdOf: string): Iterable<string> {
    return this.#byJob.get(jobIdOf) ?? [];
  }

  /** Does nothing if the id is the job's own. */
  add(id: string, jobIdOf: string): void {
    if (id === jobIdOf) return;
    this.#jobs.set(id, jobIdOf);
    this.#byJob.set(jobIdOf, (this.#byJob.get(jobIdOf) ?? new Set<string>()).add(id));
  }

  delete(id: string): void {
    const jobIdOf = this.#jobs.get(id);
    if (jobIdOf === undefined) return;
    this.#jobs.delete(id);
    const others = this.#byJob.get(jobIdOf);
    others?.delete(id);
    if (others?.size === 0) this.#byJob.delete(jobIdOf);
  }
}
