/** Reads the resource usage of a container's main process from inside the container. */
import { type PodName, runInside } from "../../pods/inside-pod.ts";

/** Memory, and since when it runs. */
export interface ProcessFigures {
  readonly residentMb: number;
  readonly anonymousMb: number;
  /** Start of the process, wall clock, ms; 10 ms is the kernel's step. */
  readonly startedAtMs: number;
}

/** Times in /proc are ticks of 10 ms. Source: proc(5), starttime. */
const code = `
  const { readFileSync } = require("node:fs");
  const read = (file) => readFileSync(file, "utf8");
  const status = read("/proc/1/status");
  const megabytes = (name) => Number(new RegExp(name + ":\\\\s+(\\\\d+) kB").exec(status)[1]) * 1.024e-3;
  const startedTicks = Number(read("/proc/1/stat").split(") ")[1].split(" ")[19]);
  const upSeconds = Number(read("/proc/uptime").split(" ")[0]);
  console.log(JSON.stringify({
    residentMb: megabytes("VmRSS"),
    anonymousMb: megabytes("RssAnon"),
    startedAtMs: Date.now() - (upSeconds * 1_000 - startedTicks * 10),
  }));
`;

export function processFigures(pod: PodName, container: string): ProcessFigures {
  return JSON.parse(runInside(pod, container, code)) as ProcessFigures;
}
