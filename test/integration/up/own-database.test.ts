/** `spillway up` starts the installed PostgreSQL, as a user who is not root. */
import { type ChildProcess, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  existsSync,
  globSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import pg from "pg";
import { expect, onTestFinished, test } from "vitest";
import { stringify } from "yaml";
import type { ReadySummary } from "../../../cli/up/output.ts";
import { eventually } from "../../support/eventually.ts";
import { withFacts } from "../../unit/cli/message-facts.ts";
import { followPage, runIn } from "../../support/page-reader.ts";
import { reservePort } from "../../support/ports.ts";
import { hasPostgres, needsPostgres } from "../../support/postgres-server.ts";
import { isRoot, skipUnless } from "../../support/skip-unless.ts";
import { type UnprivilegedTerminal, unprivilegedTerminal } from "./unprivileged-terminal.ts";
import { isAlive } from "./up-folder.ts";
import { processesOf } from "../../support/up-process.ts";
import { top } from "../../tidy/tree.ts";

/** A run of `spillway up` in a terminal. */
class Up {
  readonly child: ChildProcess;
  readonly ended: Promise<unknown>;
  output = "";
  readonly #terminal: UnprivilegedTerminal;

  /** @param variables assignments of the shell. */
  constructor(terminal: UnprivilegedTerminal, variables = "") {
    const child = terminal.start(`exec env ${variables} spillway up . --json`);
    for (const it of [child.stdout, child.stderr]) it.on("data", (data) => (this.output += data));
    this.child = child;
    this.ended = once(child, "close").then(([code]) => code);
    this.#terminal = terminal;
    onTestFinished(async () => void (await this.end("SIGINT")));
  }

  async ready(): Promise<ReadySummary> {
    const find = () => /^.*"ready":\{.*\n/m.exec(this.output)?.[0];
    await eventually(() => find() !== undefined || this.child.exitCode !== null);
    expect(find(), this.output).toBeDefined();
    return JSON.parse(find() ?? "").ready;
  }

  async prints(text: string): Promise<void> {
    await eventually(() => expect(this.output).toContain(text) ?? true);
  }

  /** @returns the exit code. */
  async end(signal: NodeJS.Signals): Promise<unknown> {
    this.child.kill(signal);
    return this.ended;
  }

  /** The pid of the server, or of `initdb` before it. */
  databasePid(): Promise<number> {
    return eventually(() => {
      const [record = ""] = globSync(`${this.#terminal.runtimeFolder}/*/run.json`);
      return JSON.parse(readFileSync(record, "utf8")).database?.pid;
    });
  }
}

const mailer = `
  import { Capability } from "spillway";
  new Capability("mails", (to) => console.log("mail to " + to));`;

function manifest(kind: string, name: string, app: string, spec: object = {}): string {
  return stringify({
    apiVersion: "spillway.dev/v1alpha1",
    kind,
    metadata: { name },
    spec: { selector: { matchLabels: { app } }, ...spec },
  });
}

const inPostgres = { store: "Postgres" };

/** The program `shop` prints its DATABASE_URL. No worker runs, so jobs wait. */
function shop(demand: object = inPostgres) {
  const terminal = unprivilegedTerminal();
  const write = (name: string, text: string) => writeFileSync(join(terminal.folder, name), text);
  const command = ["sh", "-c", 'echo "uses $DATABASE_URL"; exec sleep infinity'];
  const producer = { name: "shop", labels: { app: "shop" }, command };
  const worker = { name: "mailer", labels: { app: "mailer" }, command: ["node", "mailer.js"] };
  write("apps.yaml", stringify({ name: "shop", apps: [producer] }));
  write("demand.yaml", manifest("Demand", "mails", "shop", demand));
  return {
    ...terminal,
    write,
    dataFolder: join(terminal.stateHome, "spillway/shop/postgres"),
    addWorker: () => {
      write("mailer.js", mailer);
      write("capability.yaml", manifest("Capability", "mails", "mailer"));
      write("apps.yaml", stringify({ name: "shop", apps: [producer, worker] }));
    },
    send: (to: string) => runIn(terminal, `spillway send . mails '"${to}"' --wait 0`),
  };
}

async function connect({ databaseUrl }: ReadySummary): Promise<pg.Client> {
  const client = new pg.Client(databaseUrl).on("error", () => undefined);
  await client.connect();
  onTestFinished(() => client.end());
  return client;
}

skipUnless(hasPostgres(), needsPostgres)("the database of spillway up", () => {
  test("keeps its jobs through Ctrl-C, SIGKILL of up, and SIGKILL of both", async () => {
    const project = shop();
    const first = new Up(project);
    const idleClient = await connect(await first.ready());
    const farewell = once(idleClient, "error");
    await project.send("ann");
    expect(await first.end("SIGINT")).toBe(0);
    // The server has stopped in order, although a client was connected.
    expect(await farewell).toMatchObject([{ code: "57P01" }]);
    expect(existsSync(join(project.dataFolder, "postmaster.pid"))).toBe(false);
    expect(processesOf(project.runtimeFolder)).toEqual([]);

    const second = new Up(project);
    await second.ready();
    await project.send("bob");
    await second.end("SIGKILL");

    // This one starts while the processes of the second may still be stopping.
    const third = new Up(project);
    await third.ready();
    await project.send("cleo");
    const server = await third.databasePid();
    third.child.kill("SIGSTOP");
    process.kill(-server, "SIGKILL");
    await third.end("SIGKILL");

    // After a reboot, another process of the user may have the pid in the lock file.
    const stranger = project.start("exec sleep infinity");
    onTestFinished(() => void stranger.kill());
    const lockFile = join(project.dataFolder, "postmaster.pid");
    writeFileSync(lockFile, readFileSync(lockFile, "utf8").replace(/^\d+/, `${stranger.pid}`));
    project.addWorker();
    const fourth = new Up(project);
    await fourth.ready();
    for (const to of ["ann", "bob", "cleo"]) await fourth.prints(`mail to ${to}`);
  });

  test("is created after all if Ctrl-C or SIGKILL has interrupted initdb, and ends with up", async () => {
    const project = shop();
    for (const signal of ["SIGINT", "SIGKILL"] as const) {
      const up = new Up(project);
      const initdb = await up.databasePid();
      await eventually(() => existsSync(`${project.dataFolder}.incomplete/PG_VERSION`));
      // It cannot finish now, and it does not react until the next run kills it.
      process.kill(initdb, "SIGSTOP");
      expect(await up.end(signal)).toBe(signal === "SIGINT" ? 0 : null);
      expect(existsSync(project.dataFolder)).toBe(false);
      if (signal === "SIGINT") expect(isAlive(initdb)).toBe(false);
    }
    const up = new Up(project);
    await up.prints("creating");
    await up.ready();
    await up.end("SIGKILL");
    await eventually(() => processesOf(project.runtimeFolder).length === 0);
    await new Up(project).ready();
  });

  test("starts again after it was killed, and its jobs go on", async () => {
    const project = shop();
    project.addWorker();
    const up = new Up(project);
    const summary = await up.ready();
    process.kill(await up.databasePid(), "SIGKILL");
    await up.prints("postgres ended (SIGKILL)");
    const client = await eventually(() => connect(summary));
    await client.query(`select spillway.add('mails', '"ann"')`);
    await up.prints("mail to ann");
  });

  test("is durable, and can be reached only through a socket in a private folder", async () => {
    const project = shop();
    const summary = await new Up(project).ready();
    const { rows } = await (await connect(summary)).query(
      `select current_setting('listen_addresses') as hosts, current_setting('fsync') as fsync,
        current_setting('unix_socket_directories') as sockets`,
    );
    const stateFolder = dirname(summary.programs[0]?.socketPath ?? "");
    expect(rows).toEqual([{ hosts: "", fsync: "on", sockets: `"${stateFolder}"` }]);
    for (const it of [stateFolder, `${stateFolder}/.s.PGSQL.5432`, project.dataFolder]) {
      expect(statSync(it).mode & 0o77).toBe(0);
    }
  });

  test("follows a project that gets another name, with its jobs", async () => {
    const project = shop();
    const first = new Up(project);
    await first.ready();
    await project.send("ann");
    await first.end("SIGINT");
    project.addWorker();
    const apps = readFileSync(join(project.folder, "apps.yaml"), "utf8");
    project.write("apps.yaml", apps.replace(/^name: shop/, "name: store"));
    renameSync(dirname(project.dataFolder), join(project.stateHome, "spillway/store"));
    const second = new Up(project);
    await second.ready();
    await second.prints("mail to ann");
  });

  test("has its errors printed, but not the payloads in them", async () => {
    const up = new Up(shop());
    const client = await connect(await up.ready());
    const failing = [
      `select spillway.add('mails', '{"card": "payload", ')`,
      `select spillway.add('mails', '{"card": "payload"\npayload`,
      `select spillway.add('mails', "{card: payload}")`,
      "select 'payload\npayload'::int",
      "create table cards (number text unique); insert into cards values ('payload'), ('payload')",
      "select from last_statement where 'payload' = ''",
    ];
    for (const text of failing) await expect(client.query(text)).rejects.toThrow();
    await up.prints("last_statement");
    expect(up.output.match(/ERROR:/g)).toHaveLength(failing.length);
    expect(up.output).not.toContain("payload");
  });

  test("is in DATABASE_URL of the programs, unless that is set, of which up warns", async () => {
    const project = shop();
    const first = new Up(project);
    await first.prints(`uses ${(await first.ready()).databaseUrl}`);
    expect(first.output).not.toContain('"level":"warn"');
    await first.end("SIGINT");

    const second = new Up(project, "DATABASE_URL=postgres://elsewhere/shop");
    await second.prints("uses postgres://elsewhere/shop");
    expect(second.output).toMatch(/"level":"warn".*DATABASE_URL.*uriFile/);
  });

  test("ends the run with the server's own reason if it cannot start", async () => {
    const project = shop();
    const first = new Up(project);
    await first.ready();
    await first.end("SIGINT");
    writeFileSync(join(project.dataFolder, "postgresql.conf"), "no_such_setting = 1\n");
    const second = new Up(project);
    expect(await second.ended).toBe(2);
    expect(second.output).toContain("no_such_setting");
  });

  test("is not started for a Demand that is added during a run", async () => {
    const project = shop({ store: "Memory" });
    const up = new Up(project);
    expect((await up.ready()).databaseUrl).toBeUndefined();
    project.write("orders.yaml", manifest("Demand", "orders", "shop", inPostgres));
    await up.prints("Restart spillway up");
    expect(existsSync(project.dataFolder)).toBe(false);
  });

  test("gets no jobs of a Demand that was in memory before, and status reports their loss", async () => {
    const project = shop({ store: "Memory" });
    project.write("orders.yaml", manifest("Demand", "orders", "shop", inPostgres));
    const up = new Up(project);
    await up.ready();
    await project.send("ann");
    rmSync(join(project.folder, "demand.yaml"));
    await up.prints("are kept for 10 minutes");
    project.write("demand.yaml", manifest("Demand", "mails", "shop", inPostgres));
    await up.prints("Its jobs are lost");
    const { problems, problemCodes } = JSON.parse(
      await runIn(project, "spillway status . --json || true"),
    );
    const loss = problems[problemCodes.indexOf("JOBS_LOST")];
    expect(loss).toEqual(withFacts("mails", "1 unfinished job", "another store", "shop-0"));
  });

  test("lets a reader follow docs/jobs/postgres.md", async () => {
    await followPage("docs/jobs/postgres.md", unprivilegedTerminal(), "In a cluster");
  });

  async function startOrders() {
    const terminal = unprivilegedTerminal();
    cpSync(join(top, "examples/orders"), terminal.folder, { recursive: true });
    const apps = join(terminal.folder, "apps.yaml");
    const port = await reservePort();
    writeFileSync(apps, readFileSync(apps, "utf8").replace(/port: \d+/, `port: ${port}`));
    const up = new Up(terminal);
    await up.ready();
    const call = async (method: string, query = "") =>
      (await fetch(`http://127.0.0.1:${port}/?${query}`, { method })).status;
    await eventually(() => call("GET"));
    return { terminal, up, call };
  }

  test("lets examples/orders send the mail of an order, and none after a rollback", async () => {
    const { up, call } = await startOrders();
    expect(await call("POST", "email=bob@example.com&apples=20")).toBe(409);
    expect(await call("POST", "email=ann@example.com&apples=3")).toBe(201);
    await up.prints("To: ann@example.com");
    expect(up.output).not.toMatch(/bob@example.com|starts again/);
    expect(await up.end("SIGINT")).toBe(0);
  });

  test("lets examples/orders erase the jobs of one customer", async () => {
    const { terminal, up, call } = await startOrders();
    for (const name of ["ann", "bob"]) {
      await call("POST", `email=${name}@example.com&apples=1`);
      await up.prints(`To: ${name}@example.com`);
    }
    expect(await call("DELETE", "email=ann@example.com")).toBe(200);
    const jobs = await runIn(terminal, "spillway jobs . order-mails --json");
    expect(jobs).toContain("bob@example.com");
    expect(jobs).not.toContain("ann@example.com");
    expect(await up.end("SIGINT")).toBe(0);
  });
});

skipUnless(isRoot(), "needs root")("spillway up as root", () => {
  test("refuses to start a database, and names the other way", () => {
    const { folder, runtimeFolder, stateHome } = shop();
    const env = { XDG_RUNTIME_DIR: runtimeFolder, XDG_STATE_HOME: stateHome };
    const args = [join(top, "dist/cli/main.js"), "up", folder];
    const { status, stderr } = spawnSync(process.execPath, args, { env, encoding: "utf8" });
    expect(status).toBe(2);
    expect(stderr).toMatch(/root.*uriFile/);
    expect(globSync([`${runtimeFolder}/*`, `${stateHome}/*`])).toEqual([]);
  });
});
