/** One record of each kind that a queue saves, made and checked through a sidecar's HTTP API. */
import { expect } from "vitest";
import { apiVersion } from "../../resources/index.ts";
import { eventually } from "./eventually.ts";
import type { Json } from "./manifests.ts";
import { socketCall } from "./socket-client.ts";

const selector = { matchLabels: { app: "web" } };

export function mailsDemand(spec: object = {}): Json {
  const schedules = [{ name: "report", cron: "0 3 1 1 *" }];
  const head = { apiVersion, kind: "Demand", metadata: { name: "mails" } };
  return { ...head, spec: { store: "Memory", selector, schedules, ...spec } };
}

export function mailsCapability(): Json {
  return { apiVersion, kind: "Capability", metadata: { name: "mails" }, spec: { selector } };
}

export class Mails {
  readonly #socketPath: string;

  constructor(socketPath: string) {
    this.#socketPath = socketPath;
  }

  /** Repeats the call while the queue has no primary. */
  call(path: string, body?: unknown, more = {}): Promise<Json> {
    const headers = { "content-type": "application/json", ...more };
    const post = body === undefined ? {} : { method: "POST", headers, body: JSON.stringify(body) };
    const full = path.startsWith("/") ? path : `/v1/demands/mails/${path}`;
    return eventually(async () => {
      const { status, text } = await socketCall(this.#socketPath, { path: full, ...post });
      expect(status, text).not.toBe(503);
      return JSON.parse(text);
    });
  }

  async add(payload: string, headers = {}): Promise<string> {
    const added = await this.call("jobs", payload, headers);
    expect(added).toHaveProperty("id");
    return added.id;
  }

  async pull(): Promise<Json> {
    return (await this.call("/v1/capabilities/mails/pull", { wait: "20s", max: 1 })).jobs[0];
  }

  /** @returns the ids of its jobs. Four of them are unfinished, and one is dead. */
  async fill(): Promise<Record<string, string>> {
    const done = await this.add("done", { "idempotency-key": "order-7" });
    await this.call(`/v1/leases/${(await this.pull()).lease}/complete`, "sent");
    const dead = await this.add("dead");
    await this.call(`/v1/leases/${(await this.pull()).lease}/reject`, { error: { code: "BAD" } });
    await this.call("tenants/configure", { tenant: "ann", maxRunning: 3 });
    await this.call("tenants/pause", { tenant: "ann", reason: "unpaid" });
    const erased = await this.add("erased", { "spillway-tenant": "bob" });
    await this.call("tenants/erase", { tenant: "bob" });
    const weekly = { "spillway-unique-key": "weekly", "spillway-cron": "0 9 1 1 *" };
    return {
      ...{ done, dead, erased },
      paused: await this.add("paused", { "spillway-tenant": "ann" }),
      delayed: await this.add("delayed", { "spillway-delay": "168h" }),
      schedule: await this.add("schedule", weekly),
      ready: await this.add("ready"),
    };
  }

  /** Checks what `fill` has left, and runs its ready job. */
  async expectFilled(ids: Record<string, string>): Promise<void> {
    const job = (name: string) => this.call(`/v1/jobs/${ids[name]}`);
    expect(await job("done")).toMatchObject({ state: "done", outcome: { result: "sent" } });
    expect(await job("dead")).toMatchObject({ state: "dead" });
    expect(await job("paused")).toMatchObject({ state: "ready", tenant: "ann" });
    expect(await job("delayed")).toMatchObject({ state: "delayed" });
    expect(await job("schedule")).toMatchObject({ state: "delayed" });
    expect(await job("erased")).toMatchObject({ code: "OUTCOME_DROPPED" });
    expect(await this.add("done", { "idempotency-key": "order-7" })).toBe(ids["done"]);
    const ofBob = await this.call("jobs", "late", { "spillway-tenant": "bob" });
    expect(ofBob).toMatchObject({ code: "TENANT_ERASED" });
    const ann = await this.call("tenants/status?tenant=ann");
    expect(ann).toMatchObject({ settings: { maxRunning: 3 }, pause: { reason: "unpaid" } });
    const ready = await this.pull();
    expect(ready).toMatchObject({ id: ids["ready"], request: "ready" });
    await this.call(`/v1/leases/${ready.lease}/complete`, null);
  }

  /** The ids of all schedules, also the manifest's. */
  async schedules(): Promise<string[]> {
    const { jobs } = await this.call("jobs?state=delayed");
    return jobs.filter((it: Json) => it.schedule !== undefined).map((it: Json) => it.id);
  }
}
