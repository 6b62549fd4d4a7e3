import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { startMailQueue, writeFiles } from "../../support/mail-queue.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { application, filesOfPage, postMail } from "./application.ts";

const route = "app/mails/route.ts";
const files = filesOfPage(route, "instrumentation.ts");

const sessionsRoute = `
import { SessionCacheManager } from "spillway";
export async function POST(request: Request) {
  const sessions = new SessionCacheManager({ table: await request.text(), create: true });
  const saved = await sessions.set("ann", "signed in").then(() => "saved", String);
  await sessions.close();
  return new Response(saved);
}`;

const { folder, run } = application(
  [
    "next@16.5.3",
    "react@19.3.1",
    "react-dom@19.3.1",
    "typescript@6.0.3",
    "@types/node@26.6.13",
    "@types/react@19.3.4",
  ],
  {
    ...files,
    "app/route.ts": "export const GET = () => new Response();",
    "app/sessions/route.ts": sessionsRoute,
  },
);

const env = { NEXT_TELEMETRY_DISABLED: "1", HOSTNAME: "127.0.0.1" };
const next = (...args: string[]) => ["node", "node_modules/.bin/next", ...args, "-H", env.HOSTNAME];

async function saveSession(url: string): Promise<string> {
  const body = join(temporaryFolder(), "table");
  return (await fetch(`${url}/sessions`, { method: "POST", body })).text();
}

/** The kernel lists the sidecar's end of each connection with the socket's path and state 03. */
function connectionsTo(socketPath: string): number {
  const sockets = readFileSync("/proc/net/unix", "utf8").split("\n");
  return sockets.filter((it) => it.endsWith(` ${socketPath}`) && it.includes(" 03 ")).length;
}

test.for(["--turbopack", "--webpack"])(
  "next build %s needs no sidecar and no setting, and the server runs a job",
  async (bundler) => {
    expect(await run(`next build ${bundler}`, env)).not.toMatch(/warning|error/i);
    const { url } = await startMailQueue(folder, next("start"), env);
    expect(await postMail(url)).toBe('"sent to ann"');
    expect(await saveSession(url)).toContain('Keep the package "spillway" external');
  },
);

test.for(["--turbopack", "--webpack"])(
  "a hot reload of next dev %s runs the new code, and leaks no connection",
  async (bundler) => {
    onTestFinished(() => writeFiles(folder, files));
    const { url, socketPath } = await startMailQueue(folder, next("dev", bundler), env);
    expect(await postMail(url)).toBe('"sent to ann"');
    const before = connectionsTo(socketPath);
    expect(before).toBeGreaterThan(0);
    for (const version of [1, 2, 3]) {
      const worker = `import { Capability } from "spillway";
        new Capability("mails", () => ${version});`;
      writeFiles(folder, { [route]: files[route] + worker });
      await eventually(async () => expect(await postMail(url)).toBe(String(version)) ?? true);
    }
    await eventually(() => expect(connectionsTo(socketPath)).toBeLessThanOrEqual(before) ?? true);
  },
);

test("a standalone server has sessions with the settings of the page", async () => {
  const settings = filesOfPage("next.config.mjs")["next.config.mjs"] ?? "";
  writeFiles(folder, { "next.config.mjs": settings.replace("{", '{ output: "standalone",') });
  const deployed = temporaryFolder();
  await run(`next build; rm next.config.mjs; cp -a .next/standalone/. ${deployed}`, env);
  const { url } = await startMailQueue(deployed, ["node", "server.js"], env);
  expect(await saveSession(url)).toBe("saved");
  expect(await postMail(url)).toBe('"sent to ann"');
});
