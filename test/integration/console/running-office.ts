/** The folder `office` under `spillway up --console`. */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { expect, onTestFinished } from "vitest";
import { ConsoleClient } from "./console-client.ts";
import { eventually } from "../../support/eventually.ts";
import type { Newsletter, Order } from "./office/office.ts";
import { reservePort } from "../../support/ports.ts";
import { repository, startFolder } from "../../support/running-folder.ts";
import { socketCall } from "../../support/socket-client.ts";

export type RunningOffice = Awaited<ReturnType<typeof startOffice>>;

export async function startOffice() {
  mkdirSync(join(repository, "tmp"), { recursive: true });
  const folder = mkdtempSync(join(repository, "tmp/office-"));
  cpSync(join(import.meta.dirname, "office"), folder, { recursive: true });
  const apps = join(folder, "apps.yaml");
  const port = await reservePort();
  writeFileSync(apps, readFileSync(apps, "utf8").replace("8080", String(port)));
  const running = await startFolder(relative(repository, folder), port, ["--console"]);
  const client = await eventually(() => new ConsoleClient(running.output()));
  const socketPath = running.status().programs[0]?.sidecar.socketPath ?? "";

  async function add(demand: string, request: object, headers = {}): Promise<string> {
    const { text } = await socketCall(socketPath, {
      method: "POST",
      path: `/v1/demands/${demand}/jobs`,
      headers: { "content-type": "application/json", ...headers },
      body: JSON.stringify(request),
    });
    return JSON.parse(text).id;
  }

  /** Calls a route of the Demand `archive`, whose jobs all wait. */
  async function callArchive(route: string, body: object): Promise<void> {
    const { status, text } = await socketCall(socketPath, {
      method: "POST",
      path: `/v1/demands/archive/${route}`,
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    });
    expect(status, text).toBeLessThan(300);
  }

  /** Adds jobs of a tenant to `archive`. The tenant is erased after the test. */
  async function addTenant(tenant: string, length: number, settings: object = {}): Promise<void> {
    onTestFinished(async () => {
      await callArchive("tenants/erase", { tenant, all: true });
      await callArchive("tenants/resume", { tenant });
    });
    await callArchive("tenants/configure", { tenant, ...settings });
    const jobs = Array.from({ length }, () => ({ request: {}, options: tenant ? { tenant } : {} }));
    if (length > 0) await callArchive("jobs/bulk", { jobs });
  }

  /** Resolves to its id when it has got that far. It is cancelled after the test. */
  async function place(order: Order): Promise<string> {
    const id = await add("orders", { order });
    onTestFinished(async () => {
      await client.change("change-jobs", { action: "cancel", ids: [id] });
    });
    await eventually(async () => {
      const { state, unsavedStep } = await client.read("job", { id });
      if (order === "runs") return unsavedStep?.name === "print the invoice";
      return state === (order === "dies" ? "dead" : "delayed");
    });
    return id;
  }

  /** Resolves when all its mails but the reminders have ended, and it sleeps or is dead. */
  async function send(newsletter: Newsletter) {
    const id = await add("newsletters", newsletter);
    const open = newsletter.mails.reminder ?? 0;
    const added = Object.values(newsletter.mails).reduce((sum, count) => sum + count, 0);
    const detail = await eventually(async () => {
      const found = await client.read("job", { id });
      expect(found.checkpoint?.steps?.[1]).toMatchObject({ counts: { added, open } });
      expect(found.checkpoint?.steps?.[1]).toMatchObject({ isAwaited: open > 0 });
      expect(found.reasons[0]?.code).toBe(newsletter.fails === true ? "ENDED" : "SLEEPING");
      return found;
    });
    return { id, batch: `1.${id}.0.send`, detail };
  }

  return { ...running, client, add, addTenant, callArchive, send, place };
}
