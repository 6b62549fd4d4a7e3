/** Two web programs of the example share sessions. Users stay signed in when processes exit. */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { chromium } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { chromiumPath, skipUnless } from "../../support/skip-unless.ts";
import { hasValkey, startValkey } from "../../relief/valkey-servers.ts";
import { copyExample, startFolder, type StatusProgram } from "../../support/running-folder.ts";

async function startedExample(relief = "{}") {
  const { folder, port } = await copyExample("thumbnails");
  const file = join(folder, "sessions.yaml");
  writeFileSync(file, readFileSync(file, "utf8").replace("relief: {}", `relief: ${relief}`));
  const running = await startFolder(folder, port);
  onTestFinished(() => running.remove());
  const programOf = (name: string, replica: number): StatusProgram => {
    const found = running
      .status()
      .programs.find((it) => it.name === name && it.replica === replica);
    return found ?? expect.fail(`there is no ${name}-${replica}`);
  };
  const ports = [0, 1].map((replica) => programOf("web", replica).port ?? 0);
  /** @returns undefined: the program does not listen just now. */
  const call = async (replica: number, path: string, cookie: string, body?: string) => {
    const response = await fetch(`http://127.0.0.1:${ports[replica]}${path}`, {
      headers: { cookie, connection: "close" },
      ...(body === undefined ? {} : { method: "POST", body }),
    }).catch(() => undefined);
    if (response === undefined) return undefined;
    const { user } = (await response.json()) as { readonly user?: string | null };
    const set = response.headers.get("set-cookie")?.split(";")[0];
    return { status: response.status, user, cookie: set ?? cookie };
  };
  return { programOf, call, ports };
}

const browser = chromiumPath();

skipUnless(browser !== undefined, "needs Chromium (Debian: chromium)")(
  "shared sessions in a browser",
  () => {
    test("a user stays signed in while each program, sidecar and relief process is killed", async () => {
      const { programOf, call, ports } = await startedExample();
      const chrome = await chromium.launch({
        executablePath: browser ?? "",
        args: [
          ...["--no-sandbox", "--disable-gpu", "--disable-quic", "--disable-background-networking"],
          // Else it loads a page again that it did not get, and breaks off what is asked of it.
          "--disable-auto-reload",
        ],
      });
      onTestFinished(() => chrome.close());
      const page = await chrome.newPage();
      const isSignedIn = async (): Promise<void> => {
        for (const [replica, port] of ports.entries()) {
          // Each error page costs the browser so much CPU that the killed program hardly starts.
          await eventually(async () => await call(replica, "/user", ""));
          await eventually(async () => page.goto(`http://127.0.0.1:${String(port)}/`));
          await page.getByText("Signed in as Cleo").waitFor();
        }
      };
      await page.goto(`http://127.0.0.1:${String(ports[0])}/`);
      await page.getByLabel("Your name").fill("Cleo");
      await page.getByRole("button", { name: "Sign in" }).click();
      await page.getByText("Signed in as Cleo").waitFor();
      for (const [name, replica] of [
        ["relief", 0],
        ["web", 0],
        ["web", 1],
      ] as const) {
        const { pid, sidecar } = programOf(name, replica);
        for (const each of [pid, sidecar.pid]) {
          if (each !== null) process.kill(each, "SIGKILL");
          await isSignedIn();
        }
      }
    });
  },
);

test("a sign-in at one replica is valid at both, and survives a kill of each process", async () => {
  const { programOf, call } = await startedExample();
  const { cookie = "" } = (await call(0, "/sign-in", "", "Ann")) ?? {};
  const answered: unknown[] = [];
  /** Until it answers: it may be about to start. */
  const isSignedIn = async (replica: number): Promise<void> => {
    await eventually(async () => {
      const answer = await call(replica, "/user", cookie);
      if (answer !== undefined) answered.push(answer.user);
      return answer?.user === "Ann";
    });
  };
  const pids = [
    () => programOf("relief", 0).sidecar.pid,
    () => programOf("web", 0).sidecar.pid,
    () => programOf("web", 1).sidecar.pid,
    () => programOf("web", 0).pid,
    () => programOf("web", 1).pid,
  ];
  for (const pidOf of pids) {
    process.kill(pidOf() ?? expect.fail("it does not run"), "SIGKILL");
    await Promise.all([isSignedIn(0), isSignedIn(1)]);
    // Started again, and knows it still.
    await eventually(() => pidOf() !== null);
    await Promise.all([isSignedIn(0), isSignedIn(1)]);
  }
  // A process that is away is told as that, and never as "nobody is signed in".
  expect(answered).not.toContain(null);
  await call(1, "/sign-out-everywhere", cookie, "");
  expect(await call(0, "/user", cookie)).toMatchObject({ user: null });
});

skipUnless(hasValkey(), "needs redis-server")("Redis as the session backend", () => {
  test("shares sign-ins between programs, and its outage gives 503 instead of a sign-out", async () => {
    const server = await startValkey();
    const address = `redis://127.0.0.1:${String(server.port)}`;
    const { call } = await startedExample(`{ valkey: { address: "${address}" } }`);
    const signIn = (name: string) =>
      eventually(async () => {
        const answer = await call(0, "/sign-in", "", name);
        return answer?.status === 200 && answer.cookie;
      });
    const ann = await signIn("Ann");
    const bea = await signIn("Bea");
    expect(await call(1, "/user", ann)).toMatchObject({ user: "Ann" });
    await server.kill();
    // This program has not cached Bea's session. Ann's cache entry has ended when that call fails.
    expect(await call(1, "/user", bea)).toMatchObject({ status: 503 });
    expect(await call(1, "/user", ann)).toMatchObject({ status: 503 });
  });
});

test("a session from another system is imported once, and not again after a sign-out", async () => {
  const asked: string[] = [];
  const gateway = createServer((request, response) => {
    void text(request).then((body) => {
      const { id } = JSON.parse(body) as { readonly id: string };
      asked.push(id);
      if (id !== `session ${cora}`) response.writeHead(404).end();
      else response.writeHead(200, { "spillway-tags": "user Cora" }).end("Cora");
    });
  });
  const cora = randomUUID();
  gateway.listen(0, "127.0.0.1");
  await once(gateway, "listening");
  const end = (): Promise<unknown> => {
    const ended = once(gateway, "close");
    gateway.close();
    gateway.closeAllConnections();
    return ended;
  };
  const { port } = gateway.address() as AddressInfo;
  const url = `http://127.0.0.1:${String(port)}/session`;
  const { call } = await startedExample(`{ gateway: { url: "${url}" } }`);
  const userAt = async (replica: number, id: string) => {
    const { status, user } = (await call(replica, "/user", `session=${id}`)) ?? {};
    return status === 200 ? user : status;
  };
  await eventually(async () => (await userAt(0, randomUUID())) === null);
  asked.length = 0;
  expect(await Promise.all(Array.from({ length: 10 }, () => userAt(0, cora)))).toEqual(
    Array.from({ length: 10 }, () => "Cora"),
  );
  expect(await userAt(1, cora)).toBe("Cora");
  await call(0, "/sign-out", `session=${cora}`, "");
  expect(await userAt(1, cora)).toBeNull();
  expect(asked).toEqual([`session ${cora}`]);
  await end();
  // Nobody can say that there is no such session.
  expect(await userAt(0, randomUUID())).toBe(503);
});
