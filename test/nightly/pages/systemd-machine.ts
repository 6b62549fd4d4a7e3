/**
 * A real systemd as process 1 of namespaces of its own. It knows none of the host's units, and has
 * a private /etc, /srv, /var/lib and /run. /proc/sys and /sys are read-only.
 */
import { type ChildProcess, execFile, execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { promisify } from "node:util";
import { onTestFinished } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { isRoot } from "../../support/skip-unless.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const systemd = "/lib/systemd/systemd";
const cgroups = /^\S+ (\S+) cgroup2 /m.exec(readFileSync("/proc/mounts", "utf8"))?.[1];

export const needsSystemd = "needs root, cgroup v2 and the package systemd";

export function canRunSystemd(): boolean {
  return isRoot() && cgroups !== undefined && existsSync(systemd);
}

/** It runs in the new namespaces, in the folder that is the machine's disk. */
const bootScript = `
  mount -t overlay none -o lowerdir=/etc,upperdir=etc,workdir=work /etc
  mount --bind units /etc/systemd/system
  mount --bind srv /srv
  mount --bind lib /var/lib
  mount --bind log /var/log
  for it in /run /dev/shm /usr/local/bin; do mount -t tmpfs none $it; done
  ln -s ${process.execPath} /usr/local/bin/node
  ip link set lo up
  mount --bind -o ro /proc/sys /proc/sys
  mount -t sysfs -o ro none /sys
  mount -t cgroup2 none /sys/fs/cgroup
  [ ! -e /dev/console ] || mount --bind /dev/null /dev/console
  exec setpriv --bounding-set -sys_time,-sys_module,-sys_boot env -i container=test \\
    SYSTEMD_UNIT_PATH=/etc/systemd/system SYSTEMD_GENERATOR_PATH=/nonexistent \\
    ${systemd} --unit=multi-user.target --log-target=null`;

const targets = ["sysinit", "basic", "multi-user", "network-online", "shutdown"];

export class SystemdMachine {
  readonly #disk = temporaryFolder();
  readonly #cgroup = join(cgroups ?? "", basename(this.#disk));
  #unshare: ChildProcess | undefined;
  #pid: number | undefined;

  constructor() {
    for (const name of ["etc", "work", "units/service.d", "srv", "lib", "log"]) {
      mkdirSync(join(this.#disk, name), { recursive: true });
    }
    for (const name of targets) {
      writeFileSync(join(this.#disk, `units/${name}.target`), "[Unit]\nDefaultDependencies=no\n");
    }
    // There is no journal.
    const output = "[Service]\nStandardOutput=append:/var/log/services\n";
    writeFileSync(join(this.#disk, "units/service.d/output.conf"), output);
    onTestFinished(async ({ task }) => {
      await this.kill();
      if (task.result?.state !== "fail") return;
      process.stderr.write(
        spawnSync("tail", ["-n", "60", join(this.#disk, "log/services")]).output.join(""),
      );
    });
  }

  /** Where the test finds a file of the running machine. */
  path(inside: string): string {
    return `/proc/${this.#initPid()}/root${inside}`;
  }

  async boot(): Promise<void> {
    mkdirSync(this.#cgroup);
    const namespaces = "--mount --pid --net --ipc --uts --cgroup --kill-child --mount-proc";
    const script = `echo $$ > ${this.#cgroup}/cgroup.procs && exec unshare ${namespaces} sh -ec "$0"`;
    this.#unshare = spawn("sh", ["-c", script, bootScript], {
      cwd: this.#disk,
      stdio: ["ignore", "ignore", "inherit"],
    });
    await eventually(
      async () =>
        readFileSync(`/proc/${this.#initPid()}/comm`, "utf8") === "systemd\n" &&
        (await this.run("systemctl is-active multi-user.target")),
      { what: "the boot" },
    );
  }

  /** Runs a script as root. @returns its output. @throws if one of its commands fails. */
  async run(script: string): Promise<string> {
    const args = ["--all", "--target", String(this.#initPid()), "bash", "-ec", `${script} 2>&1`];
    const env = { PATH: `${dirname(process.execPath)}:${process.env["PATH"]}`, HOME: "/run" };
    try {
      return (await promisify(execFile)("nsenter", args, { env })).stdout;
    } catch (cause) {
      throw new Error(`${script}\n${(cause as { stdout: string }).stdout}`, { cause });
    }
  }

  /** Stops all services in their order, as a reboot does, and then ends the machine. */
  async shutDown(): Promise<void> {
    await this.run("systemctl start --job-mode=replace-irreversibly shutdown.target");
    await this.kill();
  }

  /** Kills every process of the machine at once. */
  async kill(): Promise<void> {
    const unshare = this.#unshare;
    this.#unshare = this.#pid = undefined;
    if (unshare?.kill("SIGKILL") === true) await once(unshare, "exit");
    await eventually(() => {
      spawnSync("find", [this.#cgroup, "-depth", "-type", "d", "-delete"]);
      return !existsSync(this.#cgroup);
    });
  }

  #initPid(): number {
    const parent = String(this.#unshare?.pid);
    return (this.#pid ??= Number(execFileSync("pgrep", ["-P", parent], { encoding: "utf8" })));
  }
}
