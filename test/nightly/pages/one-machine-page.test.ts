/**
 * docs/operations/one-machine.md, followed word by word under a real systemd, and restarted under
 * load.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { usersFolder } from "../../support/packed-package.ts";
import { hasPostgres, needsPostgres } from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { canRunSystemd, needsSystemd, SystemdMachine } from "./systemd-machine.ts";
import { blocksOf } from "../../tidy/page-rules.ts";
import { top } from "../../tidy/tree.ts";

const installed = usersFolder();
const page = readFileSync(join(top, "docs/operations/one-machine.md"), "utf8");

/**
 * Does what Debian's package does at its installation, and its unit generator at each boot. The
 * machine's private /etc begins with the host's clusters, whose data it does not have.
 */
const installPostgres = `
  rm -rf /etc/postgresql/*
  install -d -o postgres /var/lib/postgresql /var/log/postgresql
  version=$(ls /usr/lib/postgresql | sort -n | tail -n 1)
  pg_createcluster --locale C.UTF-8 $version main
  cp /lib/systemd/system/postgresql{,@}.service /etc/systemd/system
  systemctl add-wants postgresql.service postgresql@$version-main.service
  systemctl enable --now postgresql`;

async function followPage(machine: SystemdMachine): Promise<void> {
  mkdirSync(machine.path("/srv/shop"));
  await machine.run(`
    cp -a ${installed}/node_modules /srv/shop
    cd /srv/shop/node_modules
    mkdir -p .bin
    ln -sf ../spillway-cli/dist/cli/main.js .bin/spillway
    chmod +x .bin/spillway`);
  for (const { text, line } of blocksOf(page)) {
    const before = page.split("\n")[line - 3] ?? "";
    const [, file] = /^`(\S+)`:$/.exec(before) ?? [];
    const run = () => machine.run(`cd /srv/shop\n${text}`);
    if (file !== undefined) writeFileSync(machine.path(resolve("/srv/shop", file)), `${text}\n`);
    else await (before.startsWith("When they have started") ? eventually(run) : run());
  }
}

/** Adds jobs and writes sessions, and records in a file each one that is acknowledged. */
const load = `
  import { appendFileSync, existsSync } from "node:fs";
  import { setTimeout } from "node:timers/promises";
  import { SessionCacheManager } from "spillway";
  const sessions = new SessionCacheManager({ sidecar: { socketPath: process.env.SPILLWAY_SOCKET, tier: "logins" } });
  async function repeat(file, write) {
    for (let count = 0; count < 20_000 && !existsSync("enough"); count += 1) {
      const id = crypto.randomUUID();
      if (await write(id).catch(() => false)) appendFileSync(file, id + "\\n");
      await setTimeout(20);
    }
  }
  const add = async (id) => (await fetch("http://127.0.0.1:8080/" + id, { method: "POST" })).status === 202;
  await Promise.all([repeat("added", add), repeat("added", add), repeat("written", (id) => sessions.set(id, id))]);
  await sessions.close();`;

/** Prints the acknowledged sessions that are missing. */
const verify = `
  import { readFileSync } from "node:fs";
  import { SessionCacheManager } from "spillway";
  const socketPath = "/var/lib/spillway/sidecar/app.sock";
  const sessions = new SessionCacheManager({ sidecar: { socketPath, tier: "logins" } });
  for (const id of readFileSync("written", "utf8").trim().split("\\n")) {
    if (String(await sessions.get(id)) !== id) console.log(id);
  }
  await sessions.close();`;

function linesOf(machine: SystemdMachine, name: string): string[] {
  const file = machine.path(`/srv/shop/${name}`);
  return existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(0, -1) : [];
}

/** Waits until each of the files has grown. */
async function progress(machine: SystemdMachine, what: string, names: string[]): Promise<void> {
  const goals = names.map((name) => ({ name, count: linesOf(machine, name).length + 30 }));
  const isReached = () => goals.every(({ name, count }) => linesOf(machine, name).length > count);
  await eventually(isReached, { what: `progress after ${what}`, intervalMs: 100 });
}

const canRun = canRunSystemd() && hasPostgres();

skipUnless(canRun, `${needsSystemd}, and ${needsPostgres}`)("One machine in production", () => {
  test("the units are valid, and no restart of a service or of the machine loses a job or a session", async () => {
    const machine = new SystemdMachine();
    await machine.boot();
    await machine.run(installPostgres);
    await followPage(machine);
    const analyze = "systemd-analyze verify spillway@sidecar.service shop@web.service";
    expect(await machine.run(`SYSTEMD_UNIT_PATH=/etc/systemd/system ${analyze}`)).toBe("");

    writeFileSync(machine.path("/srv/shop/load.mjs"), load);
    await machine.run("systemctl enable --now shop@load");
    const files = ["added", "written", "outbox.txt"];
    await progress(machine, "the start", files);
    const documented = [...page.matchAll(/\| `(systemctl .*?)`/g)].map(([, it = ""]) => it);
    expect(documented).toHaveLength(4);
    const services = ["shop@web", "shop@worker", "spillway@sidecar", "spillway@relief-1"];
    const kills = services.map((it) => `systemctl kill --signal=KILL ${it}`);
    const restarts = ["shop@web", "spillway@relief-2"].map((it) => `systemctl restart ${it}`);
    for (const command of [...documented, ...restarts, ...kills]) {
      await machine.run(command);
      await progress(machine, command, files);
    }
    for (const end of ["shutDown", "kill"] as const) {
      // Without a worker, jobs pile up that only the database can bring back.
      await machine.run("systemctl stop shop@worker");
      await progress(machine, "the worker's stop", ["added"]);
      await machine[end]();
      await machine.boot();
      await progress(machine, end, files);
    }

    await machine.run("touch /srv/shop/enough; systemctl stop shop@load");
    await eventually(() => {
      const sent = new Set(linesOf(machine, "outbox.txt"));
      return expect(linesOf(machine, "added").filter((id) => !sent.has(id))).toEqual([]) ?? true;
    });
    writeFileSync(machine.path("/srv/shop/verify.mjs"), verify);
    expect(await machine.run("cd /srv/shop; runuser -u shop node verify.mjs")).toBe("");
  }, 600_000);
});
