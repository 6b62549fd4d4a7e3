/** The watched tickets of merged adds, by the ticket of their job. See ../window/merges.ts. */
export class Followers {
  readonly #byJob = new Map<string, Set<string>>();
  readonly #jobs = new Map<string, string>();

  of(jobTicket: string): Iterable<string> {
    return this.#byJob.get(jobTicket) ?? [];
  }

  /** Does nothing if the ticket is the job's own. */
  add(ticket: string, jobTicket: string): void {
    if (ticket === jobTicket) return;
    this.#jobs.set(ticket, jobTicket);
    this.#byJob.set(jobTicket, (this.#byJob.get(jobTicket) ?? new Set<string>()).add(ticket));
  }

  delete(ticket: string): void {
    const jobTicket = this.#jobs.get(ticket);
    if (jobTicket === undefined) return;
    this.#jobs.delete(ticket);
    const others = this.#byJob.get(jobTicket);
    others?.delete(ticket);
    if (others?.size === 0) this.#byJob.delete(jobTicket);
  }
}
