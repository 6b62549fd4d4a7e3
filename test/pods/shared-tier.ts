/** A SessionTier whose pods share their sessions, as tests on pods use it. */
import { expect } from "vitest";
import { eventually } from "../support/eventually.ts";
import { kubectl, kubectlAside } from "./pod-cluster.ts";
import { apply } from "./program-pods.ts";
import type { Load, Tally } from "./programs/sessions.ts";

/** Of the pods that use the sessions. They have the programs, in a container `app-0`. */
export const frontLabels = { app: "web" } as const;

/** See the head of the file. */
export class SharedTier {
  readonly #namespace: string;
  readonly name: string;
  /** The first three pods that keep its sessions. */
  readonly reliefs: readonly string[];

  constructor(namespace: string, name: string) {
    this.#namespace = namespace;
    this.name = name;
    this.reliefs = [0, 1, 2].map((it) => `${name}-relief-${String(it)}`);
  }

  /** Makes or changes it. @param spec beside its selector and table. */
  apply(spec: object): void {
    const front = { selector: { matchLabels: frontLabels } };
    const table = { entryCount: 500, entrySizeBytes: 16_384 };
    const kind = { apiVersion: "spillway.dev/v1alpha1", kind: "SessionTier" };
    const metadata = { name: this.name };
    apply(this.#namespace, [{ ...kind, metadata, spec: { front, table, relief: {}, ...spec } }]);
  }

  remove(): void {
    kubectl(["-n", this.#namespace, "delete", "tier", this.name]);
  }

  /** Waits until the pods that keep sessions lack nothing, and these others are ready too. */
  async ready(others: readonly string[] = []): Promise<void> {
    const wait = ["wait", "pod", ...this.reliefs, ...others, "--for=condition=Ready"];
    await eventually(() => kubectlAside(["-n", this.#namespace, ...wait]), {
      ...{ timeoutMs: 240_000, intervalMs: 1_000, what: "pods that are ready" },
    });
  }

  /** Has a pod call for many sessions. */
  async load(pod: string, load: Omit<Load, "tier">): Promise<Tally> {
    const asked = JSON.stringify({ tier: this.name, ...load });
    return JSON.parse(await this.#node(pod, ["/programs/sessions.ts", asked])) as Tally;
  }

  /** The same. @returns how often each status came. */
  async statuses(pod: string, load: Omit<Load, "tier">): Promise<Tally["statuses"]> {
    return (await this.load(pod, load)).statuses;
  }

  /** One call below the tier's path, a POST if it has a body. @returns its answer, which is 200. */
  async call<T>(pod: string, path: string, body?: object): Promise<T> {
    const asked = { path: `/v1/tiers/${this.name}${path}`, ...(body && { method: "POST", body }) };
    const code = `require("/programs/call.ts").call(${JSON.stringify(asked)}).then(JSON.stringify).then(console.log)`;
    const answer = JSON.parse(await this.#node(pod, ["-e", code])) as { readonly body: T };
    expect(answer).toMatchObject({ status: 200 });
    return answer.body;
  }

  #node(pod: string, args: readonly string[]): Promise<string> {
    const exec = ["-n", this.#namespace, "exec", pod, "-c", "app-0", "--", "node", ...args];
    return kubectlAside(exec, { timeoutMs: 600_000 });
  }
}
