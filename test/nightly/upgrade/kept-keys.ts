/** Keys that each release adds to a queue in memory, and that all later ones must know. */
import { eventually } from "../../support/eventually.ts";
import { socketCall } from "../../support/socket-client.ts";
import { get, type StreamsFolder } from "../../torture/streams-folder.ts";

/** It has no worker and retains no outcome, so only the key of a cancelled job stays. */
export const keyedDemand = { keyed: { store: "Memory", retention: { maxJobs: 0 } } } as const;

export class KeptKeys {
  readonly #running: StreamsFolder;
  readonly #ids = new Map<string, string>();

  constructor(running: StreamsFolder) {
    this.#running = running;
  }

  /** Adds a job that stays open, and one that ends. */
  async add(release: number): Promise<void> {
    const [open, ended] = [`open-${release}`, `ended-${release}`];
    for (const key of [open, ended]) this.#ids.set(key, await this.#idOf(key));
    const path = `/v1/jobs/${this.#ids.get(ended)}`;
    await socketCall(this.#socketPath, { method: "DELETE", path });
    await eventually(async () => (await get(this.#socketPath, path)).code === "OUTCOME_DROPPED");
  }

  /** @returns a sentence for each key whose repeat has added a job. */
  async forgotten(release: number): Promise<string[]> {
    const wrong: string[] = [];
    for (const [key, id] of this.#ids) {
      if ((await this.#idOf(key)) !== id) wrong.push(`release ${release} has forgotten ${key}`);
    }
    return wrong;
  }

  get #socketPath(): string {
    return this.#running.producerSockets()[0] ?? "";
  }

  #idOf(key: string): Promise<string> {
    const headers = { "content-type": "application/json", "idempotency-key": key };
    const call = { method: "POST", path: "/v1/demands/keyed/jobs", headers, body: "{}" };
    return eventually(async () => JSON.parse((await socketCall(this.#socketPath, call)).text).id);
  }
}
