/** A real PostgreSQL on loopback, in a temporary folder. Tortures and benchmarks use it too. */
import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  appendFileSync,
  chownSync,
  existsSync,
  globSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import pg from "pg";
import { schemaSql } from "../../sidecar/work/postgres/index.ts";
import { eventually } from "./eventually.ts";
import { reservePort } from "./ports.ts";
import { repository } from "./running-folder.ts";

/** The folder of the server's programs: `POSTGRES_PROGRAMS`, or else Debian's. */
const programs = process.env["POSTGRES_PROGRAMS"] ?? globSync("/usr/lib/postgresql/*/bin").at(-1);

/** No message and no log may show it. */
export const postgresPassword = "hush-7f3a";

export const needsPostgres = "needs the programs of PostgreSQL (Debian's package postgresql)";

export function hasPostgres(): boolean {
  return programs !== undefined && existsSync(join(programs, "initdb"));
}

/** PostgreSQL and PgBouncer refuse to run as root. @returns the options of `spawn`. */
export function unprivileged(): { readonly uid?: number; readonly gid?: number } {
  if (process.getuid?.() !== 0) return {};
  const idOf = (flag: string) => Number(execFileSync("id", [flag, "nobody"]));
  return { uid: idOf("-u"), gid: idOf("-g") };
}

export class PostgresServer {
  readonly folder = mkdtempSync(join(tmpdir(), "sw-pg-"));
  readonly port: number;
  readonly #user = unprivileged();
  readonly #pools = new Map<string, pg.Pool>();
  #process: { readonly child: ChildProcess; readonly exited: Promise<unknown> } | undefined;
  #log = "";

  private constructor(port: number) {
    this.port = port;
    this.#own(this.folder);
  }

  /** @param settings of postgresql.conf. Without any, commits are not flushed, to save time. */
  static async start(settings: Record<string, string> = { fsync: "off" }): Promise<PostgresServer> {
    const server = new PostgresServer(await reservePort());
    const passwordFile = server.writeFile("password", postgresPassword);
    const flags = "-U postgres -A scram-sha-256 -E UTF8 --no-locale --no-sync".split(" ");
    await server.#run("initdb", [...flags, "--pwfile", passwordFile, "-D", server.#data]);
    server.#configure(settings);
    await server.resume();
    return server;
  }

  /** The id of its first process, of which all others are children. */
  get pid(): number | undefined {
    return this.#process?.child.pid;
  }

  get log(): string {
    return this.#log;
  }

  uriOf(database = "postgres", user = "postgres"): string {
    return `postgres://${user}:${postgresPassword}@127.0.0.1:${this.port}/${database}`;
  }

  /** Its connections are the superuser's, see no planted name, and end with the server. */
  poolOf(database = "postgres"): pg.Pool {
    const pool =
      this.#pools.get(database) ??
      new pg.Pool({ connectionString: this.uriOf(database), options: "-c search_path=public" })
        .on("error", () => undefined)
        .on("connect", (client) => client.on("error", () => undefined));
    this.#pools.set(database, pool);
    return pool;
  }

  /** Creates a database with the schema of Spillway. @returns its name. */
  async createDatabase(name = `db${this.#pools.size}_${process.hrtime.bigint()}`): Promise<string> {
    await this.poolOf().query(`create database ${name}`);
    await this.poolOf(name).query(schemaSql());
    return name;
  }

  /** The same, but the names of planted-names.sql are there before the schema. */
  async createHostileDatabase(name: string): Promise<string> {
    await this.poolOf().query(`create database ${name}`);
    await this.run(name, readFileSync(join(import.meta.dirname, "planted-names.sql"), "utf8"));
    await this.run(name, schemaSql());
    return name;
  }

  /** Runs SQL on a new connection, which has the settings of its database. */
  async run(database: string, text: string, user?: string): Promise<void> {
    const client = new pg.Client(this.uriOf(database, user));
    await client.connect();
    await client.query(text).finally(() => client.end());
  }

  /**
   * Runs the commands of a page in its folder, with its own clients and this checkout's command.
   * @returns what they have printed. @throws {Error} if one fails.
   */
  async shell(commands: string, variables: Readonly<Record<string, string>>): Promise<string> {
    const spillway = `spillway() { "${process.execPath}" "${repository}/dist/cli/main.js" "$@"; }`;
    const script = `${spillway}; npx() { shift 2; "$@"; }; ${commands}`;
    const env = { ...process.env, ...variables, PATH: `${programs}:${process.env["PATH"]}` };
    const args = ["-e", "-o", "pipefail", "-c", script];
    return (await promisify(execFile)("bash", args, { cwd: this.folder, env })).stdout;
  }

  /** Writes a file that only the server may read. @returns its path. */
  writeFile(name: string, content: string): string {
    const path = join(this.folder, name);
    writeFileSync(path, content, { mode: 0o600 });
    this.#own(path);
    return path;
  }

  /** Restarts it with TLS, and lets it listen at this address too. @returns its certificate. */
  async serveTls(address: string): Promise<string> {
    const key = this.writeFile("tls.key", "");
    const certificate = this.writeFile("tls.crt", "");
    const flags = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=db";
    const own = ["-addext", `subjectAltName=IP:${address}`, "-keyout", key, "-out", certificate];
    execFileSync("openssl", [...flags.split(" "), ...own], { stdio: "ignore" });
    const listen_addresses = [...new Set(["127.0.0.1", address])].join();
    this.#configure({ ssl: "on", ssl_key_file: key, ssl_cert_file: certificate, listen_addresses });
    appendFileSync(join(this.#data, "pg_hba.conf"), "hostssl all all all scram-sha-256\n");
    await this.crash();
    await this.resume();
    return readFileSync(certificate, "utf8");
  }

  /** Starts a streaming replica, for which this server's commits wait from then on. */
  async startSynchronousReplica(): Promise<PostgresServer> {
    const replica = new PostgresServer(await reservePort());
    const source = ["-d", this.uriOf(), "--checkpoint=fast", "--no-sync", "-R"];
    await replica.#run("pg_basebackup", [...source, "-D", replica.#data]);
    replica.#configure({});
    await replica.resume();
    const pool = this.poolOf();
    await pool.query("alter system set synchronous_standby_names = '*'");
    await pool.query("select pg_reload_conf()");
    const isSynchronous = "select from pg_stat_replication where sync_state = 'sync'";
    await eventually(async () => (await pool.query(isSynchronous)).rowCount === 1);
    return replica;
  }

  /** Makes a replica a primary that waits for no replica of its own. */
  async promote(): Promise<void> {
    const pool = this.poolOf();
    await pool.query("alter system reset synchronous_standby_names");
    await pool.query("select pg_reload_conf(), pg_promote()");
  }

  /** Ends all its processes without a checkpoint, so that `resume` must recover. */
  async crash(): Promise<void> {
    this.#process?.child.kill("SIGQUIT");
    await this.#process?.exited;
    this.#process = undefined;
  }

  /** Starts it on its folder and its port, and waits until it accepts statements. */
  async resume(): Promise<void> {
    const child = spawn(join(programs ?? "", "postgres"), ["-D", this.#data], {
      ...this.#user,
      cwd: this.folder,
      stdio: ["ignore", "ignore", "pipe"],
    });
    child.stderr.on("data", (data) => (this.#log = (this.#log + String(data)).slice(-100_000)));
    this.#process = { child, exited: once(child, "exit") };
    const isUp = async () => child.exitCode !== null || !!(await this.poolOf().query("select"));
    await eventually(isUp, { what: "the start of PostgreSQL" });
    if (child.exitCode !== null) throw new Error(`PostgreSQL ended at its start:\n${this.#log}`);
  }

  /** Ends it, and deletes its folder. */
  async remove(): Promise<void> {
    await this.crash();
    // A pool would wait for the clients that a failed test has not released.
    for (const pool of this.#pools.values()) void pool.end();
    rmSync(this.folder, { recursive: true, force: true });
  }

  /** The CPU time of all its processes, including those that have ended. */
  cpuMs(): number {
    const children = readFileSync(`/proc/${this.pid}/task/${this.pid}/children`, "utf8");
    const ticks = [this.pid, ...children.split(" ").filter(Boolean)].flatMap((pid) => {
      try {
        return readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ").slice(11, 15);
      } catch {
        return [];
      }
    });
    return ticks.reduce((sum, it) => sum + Number(it) * 10, 0);
  }

  get #data(): string {
    return join(this.folder, "data");
  }

  #configure(settings: Record<string, string>): void {
    const own = { listen_addresses: "127.0.0.1", port: this.port, unix_socket_directories: "" };
    const lines = Object.entries({ ...own, ...settings }).map(([key, it]) => `${key} = '${it}'\n`);
    appendFileSync(join(this.#data, "postgresql.conf"), lines.join(""));
  }

  #own(path: string): void {
    const { uid, gid = 0 } = this.#user;
    if (uid !== undefined) chownSync(path, uid, gid);
  }

  async #run(program: string, args: readonly string[]): Promise<void> {
    const options = { ...this.#user, cwd: this.folder };
    await promisify(execFile)(join(programs ?? "", program), args, options);
  }
}
