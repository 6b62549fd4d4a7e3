/**
 * Question: how does Spillway compare over a network, with many Demands, with real jobs, and
 * beside the flood of one tenant?
 * Method: systems have their default settings, unless their part says otherwise. Spillway has the
 * SDK and real sidecars.
 * Rounds visit the systems in turn after a warm-up, and medians are reported. "+1 ms" is a round
 * trip that is added to all TCP alike, in a network namespace of its own. That needs root, gcc and
 * iptables. The head of each part's file has the details. If `BEFORE` names another built checkout,
 * its queues take turns with the others, so that a change can be judged.
 * Not measured: lost packets, limited bandwidth, and several workers.
 */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { pythonPath } from "../../support/python.ts";
import { nextMessage } from "../children.ts";
import { benchOf } from "../parts.ts";
import type { BenchRun, BenchSize } from "../report.ts";
import { before } from "./before.ts";
import { crowds } from "./crowds.ts";
import { endurance } from "./endurance.ts";
import { express, listener } from "./express.ts";
import { features } from "./features/index.ts";
import { sizes, slots } from "./jobs.ts";
import { managed } from "./managed.ts";
import { demands, postgres } from "./postgres.ts";
import { provider } from "./provider.ts";
import { plans } from "./rounds.ts";
import { saving } from "./saving.ts";
import { tenants } from "./tenants.ts";
import { transactions } from "./transactions.ts";

/** Each command fails if the benchmark lacks what it needs. */
const needs = {
  "root, for a network namespace": "unshare --net true",
  "the package iproute2": "ip -V",
  "the package iptables": "unshare --net iptables -L",
  "the package gcc": "gcc --version",
};

export const runBench: BenchRun = (size, _progress, parts) => {
  for (const [what, command] of Object.entries(needs)) {
    if (spawnSync("sh", ["-c", command]).status === 0) continue;
    throw new Error(`This benchmark needs ${what}. The command \`${command}\` has failed.`);
  }
  // The first call installs packages, and the namespace has no way to their index.
  if (parts.length === 0 || parts.includes("features")) pythonPath();
  const args = ["--net", process.execPath, import.meta.filename, size, ...parts];
  const child = spawn("unshare", args, {
    stdio: ["ignore", "inherit", "inherit", "ipc"],
    serialization: "advanced",
  });
  return nextMessage(child, "the benchmark");
};

if (import.meta.main) {
  execFileSync("ip", ["link", "set", "lo", "up"]);
  const [size, ...parts] = process.argv.slice(2);
  const run = benchOf(
    {
      postgres,
      transactions,
      demands,
      slots,
      sizes,
      express,
      listener,
      tenants,
      managed,
      crowds,
      features,
      provider,
      before,
      saving,
      endurance: endurance({ hasKeys: false }),
      "endurance-keys": endurance({ hasKeys: true }),
    },
    plans,
  );
  process.send?.(await run(size as BenchSize, (line) => process.stderr.write(`${line}\n`), parts));
}
