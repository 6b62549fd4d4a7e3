import type { AuthorityLink, PodStatus, TermNotice } from "../terms/term-authority.ts";

/**
 * The link to the operator as the authority of replicated queues. It does not depend on a stream,
 * so a node that starts from its stored configuration has it too.
 */
export class OperatorLink implements AuthorityLink {
  readonly #setStatus: (demand: string, status: PodStatus | undefined) => void;
  readonly #listeners = new Map<string, (notice: TermNotice) => void>();
  readonly #notices = new Map<string, TermNotice>();

  /** @param setStatus gets undefined when a Demand is no longer watched. */
  constructor(setStatus: (demand: string, status: PodStatus | undefined) => void) {
    this.#setStatus = setStatus;
  }

  send(demand: string, status: PodStatus): void {
    this.#setStatus(demand, status);
  }

  watch(demand: string, listener: (notice: TermNotice) => void): () => void {
    this.#listeners.set(demand, listener);
    this.#notifySoon(demand);
    return () => {
      if (this.#listeners.get(demand) !== listener) return;
      this.#listeners.delete(demand);
      // A later Demand with this name must not get the term of this one.
      this.#notices.delete(demand);
      this.#setStatus(demand, undefined);
    };
  }

  received(demand: string, notice: TermNotice): void {
    this.#notices.set(demand, notice);
    this.#notifySoon(demand);
  }

  #notifySoon(demand: string): void {
    queueMicrotask(() => {
      const notice = this.#notices.get(demand);
      if (notice !== undefined) this.#listeners.get(demand)?.(notice);
    });
  }
}
