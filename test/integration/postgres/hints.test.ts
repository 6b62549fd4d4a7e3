/** The hints of both clients, with real sockets. sidecar/work/window/hints.ts explains them. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempDisposableSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { hasPython, needsPython, pythonPath } from "../../support/python.ts";
import { repository } from "../../support/running-folder.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { PostgresNodes } from "./postgres-nodes.ts";

/** These programs only pretend to insert, so no row can cause a scan. They never close. */
const typescript = (adds: number) => `
import { setTimeout as delay } from "node:timers/promises";
import { Demand } from "spillway";
const mails = new Demand("mails");
for (let count = 0; count < ${adds}; count++) {
  await mails.addInTransaction({ query: async () => ({ rows: [{ id: "row" }] }) }, {});
  await delay(50);
}`;

const python = (adds: number) => `
import spillway, time, unittest.mock
mails = spillway.Demand("mails")
for _ in range(${adds}):
    mails.add_in_transaction(unittest.mock.MagicMock(["cursor"]), {})
    time.sleep(0.05)`;

/** Runs a program that adds this many jobs. @returns what it has printed. */
type Run = (socketPath: string, adds: number) => ReturnType<typeof run>;

function run(command: string, args: string[], socketPath: string) {
  const env = { ...process.env, SPILLWAY_SOCKET: socketPath };
  const running = promisify(execFile)(command, args, { cwd: repository, env });
  onTestFinished(() => void running.child.kill());
  return running;
}

function testHints(runProgram: Run): void {
  const silence = { stdout: "", stderr: "" };

  test("make the primary scan, and a sidecar that refuses them goes unnoticed", async () => {
    const server = await PostgresServer.start({ fsync: "off", track_functions: "pl" });
    onTestFinished(() => server.remove());
    const uri = server.uriOf(await server.createDatabase("shop"));
    const plan = { nodes: { a: uri, b: uri, worker: undefined }, demands: { mails: {} } };
    const nodes = await PostgresNodes.start({ ...plan, concurrency: 1 });
    onTestFinished(() => nodes.remove());
    const forwarder = (await nodes.primaryOf("mails")) === "a" ? "b" : "a";
    expect(await runProgram(nodes.socketOf("worker"), 3)).toEqual(silence);
    runProgram(nodes.socketOf(forwarder), 10_000).catch(() => undefined);
    // Without hints, an empty queue is scanned twice in a minute.
    const scanned = "select from pg_stat_user_functions where funcname = 'scan' and calls > 30";
    const hasScanned = async () => (await server.poolOf("shop").query(scanned)).rowCount === 1;
    await eventually(hasScanned, { what: "30 scans", intervalMs: 200 });
  });

  test("hold up no program whose sidecar is missing, misnamed or frozen", async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "sw-"));
    const frozen = createServer({ pauseOnConnect: true }, (it) => it.unref());
    await once(frozen.listen(join(folder.path, "frozen")), "listening");
    onTestFinished(() => void frozen.close());
    for (const name of ["missing", "long".repeat(50), "frozen"]) {
      expect(await runProgram(join(folder.path, name), 3)).toEqual(silence);
    }
  });
}

skipUnless(hasPostgres(), needsPostgres)("the hints of TypeScript", () => {
  testHints((socketPath, adds) =>
    run(process.execPath, ["--input-type=module", "--eval", typescript(adds)], socketPath),
  );
});

skipUnless(hasPostgres(), needsPostgres)("the hints", () => {
  skipUnless(hasPython(), needsPython)("of Python", () => {
    testHints((socketPath, adds) => run(pythonPath(), ["-Werror", "-c", python(adds)], socketPath));
  });
});
