/** The folder `shop` under `spillway up --console`, and its console in Chromium. */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";
import { expect, onTestFinished } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { reservePort } from "../../support/ports.ts";
import { RespClient } from "../../support/resp-client.ts";
import { repository, type RunningFolder, startFolder } from "../../support/running-folder.ts";
import type { Mail } from "./shop/mailer.ts";
import { chromiumPath } from "../../support/skip-unless.ts";
import { socketCall } from "../../support/socket-client.ts";

export function launchChromium(): Promise<Browser> {
  return chromium.launch({
    executablePath: chromiumPath() ?? "",
    args: ["--no-sandbox", "--disable-gpu", "--disable-quic", "--disable-background-networking"],
  });
}

export const tenants = ["megacorp", "acme", "corner-shop"];

export class RunningShop {
  readonly running: RunningFolder;
  /** With the token. */
  readonly address: string;
  readonly origin: string;
  readonly #browser: Browser;
  readonly #sockets: readonly string[];
  #added = 0;

  private constructor(running: RunningFolder, address: string, browser: Browser) {
    this.running = running;
    this.address = address;
    this.origin = new URL(address).origin;
    this.#browser = browser;
    const webs = running.status().programs.filter(({ name }) => name === "web");
    this.#sockets = webs.map(({ sidecar }) => sidecar.socketPath);
  }

  /** Resolves when all three mailers serve both queues. */
  static async start(): Promise<RunningShop> {
    mkdirSync(join(repository, "tmp"), { recursive: true });
    const folder = mkdtempSync(join(repository, "tmp/shop-"));
    cpSync(join(import.meta.dirname, "shop"), folder, { recursive: true });
    const port = await reservePort();
    const apps = join(folder, "apps.yaml");
    writeFileSync(apps, readFileSync(apps, "utf8").replace("8080", String(port)));
    // The screenshots show the folder's name, which must not be a path of this machine.
    const running = await startFolder(relative(repository, folder), port, ["--console"]);
    return RunningShop.#attach(running).catch(async (error: unknown) => {
      await running.remove();
      throw error;
    });
  }

  static async #attach(running: RunningFolder): Promise<RunningShop> {
    const address = await eventually(() => /http:\S+#token=[\w-]+/.exec(running.output())?.[0]);
    await eventually(
      () => expect(running.status().problems).toEqual([expect.stringContaining("invoices")]),
      { intervalMs: 500 },
    );
    return new RunningShop(running, address, await launchChromium());
  }

  async stop(): Promise<void> {
    await this.#browser.close();
    await this.running.remove();
  }

  /** Adds a job at the two producers in turn. @returns Its id. */
  async add(
    demand: string,
    request: Mail | object,
    key?: string,
    tenant?: string,
  ): Promise<string> {
    const response = await socketCall(this.#sockets[this.#added++ % 2] ?? "", {
      method: "POST",
      path: `/v1/demands/${demand}/jobs`,
      headers: {
        "content-type": "application/json",
        ...(key && { "idempotency-key": key }),
        ...(tenant && { "spillway-tenant": tenant }),
      },
      body: JSON.stringify(request),
    });
    expect(response.status, response.text).toBe(202);
    return JSON.parse(response.text).id;
  }

  /** The job as its producer sees it. */
  async job(id: string, wait = "0s") {
    const path = `/v1/jobs/${id}?wait=${wait}`;
    const { text } = await socketCall(this.#sockets[0] ?? "", { path });
    return JSON.parse(text) as { state?: string; code?: string };
  }

  /** Adds mails until at least `count` have died at the broken mailer. @returns Their ids. */
  async killMails(count: number): Promise<string[]> {
    const dead: string[] = [];
    await eventually(async () => {
      const sending = Array.from({ length: 12 }, async () => {
        const order = 10_000 + this.#added;
        const mail = { to: `customer-${order}@example.com` };
        const id = await this.add("order-mails", mail, `order-${order}`, tenants[order % 3]);
        if ((await this.job(id, "30s")).state === "dead") dead.push(id);
      });
      await Promise.all(sending);
      return dead.length >= count;
    });
    return dead;
  }

  setRepaired(isRepaired: boolean): void {
    const file = join(this.running.folder, "repaired");
    if (isRepaired) writeFileSync(file, "");
    else rmSync(file, { force: true });
  }

  /** A connection to the Redis listener of a producer. It is closed when the test ends. */
  async redis(): Promise<RespClient> {
    const client = await RespClient.open((this.#sockets[0] ?? "").replace(/sock$/, "resp"));
    onTestFinished(() => client.close());
    return client;
  }

  /**
   * Opens a tab in a new profile. The test fails if a script throws, if the content security policy
   * blocks something, or if a request leaves the origin of `address`.
   */
  async open(options: BrowserContextOptions = {}, address = this.address): Promise<Page> {
    const page = await this.blankPage(options);
    const incidents: string[] = [];
    page.on("pageerror", (error) => incidents.push(error.message));
    page.on("console", (message) => {
      if (message.text().includes("Content Security Policy")) incidents.push(message.text());
    });
    page.on("request", (request) => {
      if (new URL(request.url()).origin !== new URL(address).origin) incidents.push(request.url());
    });
    onTestFinished(() => expect(incidents).toEqual([]));
    await page.goto(address);
    return page;
  }

  async blankPage(options: BrowserContextOptions = {}): Promise<Page> {
    const viewport = { width: 1_280, height: 800 };
    const context = await this.#browser.newContext({ viewport, ...options });
    onTestFinished(() => context.close());
    return context.newPage();
  }
}
