/** Runs sequential parties in a chosen order. One runs at a time, until its next `pause`. */
export class Interleaving {
  readonly #paused: (() => void)[] = [];
  #yielded: PromiseWithResolvers<void> | undefined;

  /** Lets another party run. Outside `run` it returns at once. */
  async pause(): Promise<void> {
    if (this.#yielded === undefined) return;
    this.#yielded.resolve();
    await new Promise<void>((resume) => this.#paused.unshift(resume));
  }

  /**
   * @param order Which paused party takes each step. 0 and the default: the one that ran last.
   * @param afterStep It runs while all parties are paused.
   * @returns the number of steps.
   */
  async run(
    parties: readonly (() => Promise<void>)[],
    order: readonly number[],
    afterStep: (step: number) => Promise<unknown>,
  ): Promise<number> {
    const errors: unknown[] = [];
    const note = (error: unknown) => errors.push(error);
    for (const party of parties) {
      this.#paused.push(
        () =>
          void party()
            .catch(note)
            .finally(() => this.#yielded?.resolve()),
      );
    }
    let step = 0;
    for (; this.#paused.length > 0; step += 1) {
      const [resume] = this.#paused.splice((order[step] ?? 0) % this.#paused.length, 1);
      this.#yielded = Promise.withResolvers();
      resume?.();
      await this.#yielded.promise;
      this.#yielded = undefined;
      await afterStep(step).catch(note);
    }
    if (errors.length > 0) throw errors[0];
    return step;
  }
}
