/** Whether the process is ready, and if not, the reasons in the order in which they arose. */
export interface Readiness {
  readonly ready: boolean;
  readonly reasons: readonly string[];
}

/** Collects the not-ready reasons of components. The process is ready when there are none. */
export class Health {
  readonly #reasons = new Map<string, string>();

  /**
   * Sets or clears the reason of a component. Each component has at most one.
   * @param reason one sentence, or undefined if the component is ready.
   */
  set(component: string, reason: string | undefined): void {
    if (reason === undefined) this.#reasons.delete(component);
    else this.#reasons.set(component, reason);
  }

  /** @returns a snapshot. */
  readiness(): Readiness {
    const reasons = [...this.#reasons.values()];
    return { ready: reasons.length === 0, reasons };
  }
}
