/**
 * docs/operations/without-kubernetes.md, followed word by word on three hosts with the packed
 * package.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { makeHosts } from "../../support/network-hosts.ts";
import { usersFolder } from "../../support/packed-package.ts";
import { shmTable } from "../../support/shm-folder.ts";
import { canMakeNetworkNamespaces, skipUnless } from "../../support/skip-unless.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { blocksOf } from "../../tidy/page-rules.ts";
import { top } from "../../tidy/tree.ts";

const installed = usersFolder();
const page = readFileSync(join(top, "docs/operations/without-kubernetes.md"), "utf8");
const names = ["a", "b", "c", "your machine"];

interface Started {
  readonly child: ChildProcess;
  readonly stdout: () => string;
  readonly all: () => string;
}

/** Each host has its own network, its own /dev/shm, and its own folder `shop`. */
class Hosts {
  readonly background = new Map<string, Started>();
  readonly #root = temporaryFolder();
  readonly #memory = dirname(shmTable());
  readonly #namespaces = makeHosts(names.length, "10.0.0");

  constructor() {
    const scp = `#!/bin/bash\nto="\${!#}"; cp "\${@:1:$#-1}" "${this.#root}/\${to/://}"\n`;
    writeFileSync(join(this.#root, "scp"), scp, { mode: 0o755 });
    for (const name of names) {
      mkdirSync(this.folder(name), { recursive: true });
      mkdirSync(join(this.#memory, name));
      symlinkSync(join(installed, "node_modules"), join(this.folder(name), "node_modules"));
    }
  }

  folder(host: string): string {
    return join(this.#root, host, "shop");
  }

  start(host: string, command: string): Started {
    const script = `mount --bind "${join(this.#memory, host)}" /dev/shm && ${command}`;
    const namespace = this.#namespaces[names.indexOf(host)] ?? "";
    const env = {
      HOME: this.#root,
      PATH: `${this.#root}:${dirname(process.execPath)}:${process.env["PATH"]}`,
    };
    const args = ["netns", "exec", namespace, "bash", "-c", script];
    const child = spawn("ip", args, { cwd: this.folder(host), env, detached: true });
    let stdout = "";
    let stderr = "";
    child.stdout.on("data", (it) => (stdout += it));
    child.stderr.on("data", (it) => (stderr += it));
    const started = { child, stdout: () => stdout, all: () => stdout + stderr };
    onTestFinished(() => kill(started));
    return started;
  }

  /** @returns what a command has printed. One that ends in `&` runs on once it has started. */
  async run(host: string, command: string): Promise<string> {
    const started = this.start(host, command.replace(/ &$/, ""));
    if (command.endsWith(" &")) {
      this.background.set(command.split(" ").at(-2) ?? "", started);
      await eventually(() => expect(started.all()).toContain("started") ?? true);
      return "";
    }
    const [code] = await once(started.child, "close");
    expect(code, `${command}\n${started.all()}`).toBe(0);
    return started.stdout();
  }

  /** Writes the files of a section and runs its commands. @returns what its last ones printed. */
  async follow(step: number): Promise<string> {
    const section = page.split(/^## /m).find((it) => it.startsWith(`${step}. `)) ?? "";
    let printed = "";
    for (const { language, text, line } of blocksOf(section)) {
      const [, file, where = ""] =
        /^`(\S+)`, on (.*):$/.exec(section.split("\n")[line - 3] ?? "") ?? [];
      if (file !== undefined) {
        for (const host of where.split(/, | and /))
          writeFileSync(join(this.folder(host), file), text);
      } else if (language === "text") expect(printed).toBe(`${text}\n`);
      else printed = await this.#runBlock(text);
    }
    return printed;
  }

  async #runBlock(text: string): Promise<string> {
    let host = "";
    let printed = "";
    for (const line of text.split("\n")) {
      if (line.startsWith("# on ")) host = line.slice("# on ".length);
      else printed += await this.run(host, line);
    }
    return printed;
  }
}

async function kill({ child }: Started): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  process.kill(-(child.pid ?? NaN), "SIGKILL");
  await once(child, "close");
}

/** Writes new sessions at both programs until its input ends, and prints each outcome. */
const load = `
  let isRunning = true;
  process.stdin.on("end", () => (isRunning = false)).resume();
  await Promise.all([1, 2, 1, 2].map(async (host, writer) => {
    for (let count = 0; isRunning && count < 50_000; count += 1) {
      const id = [host, writer, count].join("-");
      const response = await fetch("http://10.0.0." + host + ":8080/" + id, { method: "PUT", body: id });
      console.log(response.status, id, (await response.text()).trim());
    }
  }));`;

/** Reads each session at the program that has never seen it, and prints those that are wrong. */
const verify = `
  import { readFileSync } from "node:fs";
  const ids = readFileSync("acknowledged", "utf8").split(" ");
  await Promise.all(Array.from({ length: 16 }, async () => {
    for (let id = ids.pop(); id !== undefined; id = ids.pop()) {
      let response;
      for (let tries = 0; tries < 5 && response?.ok !== true; tries += 1) {
        response = await fetch("http://10.0.0." + (3 - id[0]) + ":8080/" + id);
      }
      const value = (await response.text()).trim();
      if (value !== id) console.log(id, value);
    }
  }));`;

skipUnless(canMakeNetworkNamespaces(), "needs root and `ip netns`: it makes network namespaces")(
  "Without Kubernetes",
  () => {
    test("the documented steps work, and replacing a member under load loses no acknowledged write", async () => {
      const hosts = new Hosts();
      for (const step of [1, 2, 3]) await hosts.follow(step);
      expect(await hosts.follow(4)).toContain('"cents": 1000');
      const relief = JSON.parse(
        await hosts.run("b", "npx --no -- spillway status --json relief-2.yaml"),
      );
      expect(relief.peers.filter(({ id }: { id: string }) => id.startsWith("web"))).toEqual([]);

      writeFileSync(join(hosts.folder("c"), "load.mjs"), load);
      const writers = hosts.start("c", "node load.mjs");
      const outcomes = (): string[] => writers.all().split("\n").slice(0, -1);
      await eventually(() => outcomes().length > 200);
      await hosts.follow(5);
      const countAfterChange = outcomes().length;
      await eventually(() => outcomes().length > countAfterChange + 200);
      writers.child.stdin?.end();
      await once(writers.child, "close");
      expect(outcomes().filter((it) => !it.startsWith("200 "))).toEqual([]);

      // Only one of the first members is left, so the new one must have its part.
      for (const file of ["relief-1.yaml", "relief-2.yaml"])
        await kill(hosts.background.get(file) as Started);
      const acknowledged = outcomes().map((it) => it.split(" ")[1]);
      writeFileSync(join(hosts.folder("c"), "acknowledged"), acknowledged.join(" "));
      writeFileSync(join(hosts.folder("c"), "verify.mjs"), verify);
      expect(await hosts.run("c", "node verify.mjs")).toBe("");
    }, 300_000);
  },
);
