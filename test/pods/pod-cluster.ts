/** Accesses the cluster with kubectl and helm, as a user does. */
import { top } from "../tidy/tree.ts";
import type { Rig } from "./rig.ts";
import { type AsideOptions, runAside, runProgram, type RunOptions } from "./run-program.ts";

/** Where the chart is installed. */
export const systemNamespace = "spillway-system";

let rigInUse: Rig | undefined;

/** Names the machine under the cluster: first of all, once for a process. */
export function useRig(rig: Rig): void {
  rigInUse = rig;
}

/** @returns the machine under the cluster. @throws {Error} before `useRig`. */
export function openedRig(): Rig {
  if (rigInUse === undefined) throw new Error("there is no cluster yet: call useRig first");
  return rigInUse;
}

/** The environment of a shell that works with the cluster. */
export function shellEnvironment(): Record<string, string> {
  const { kubeconfig, toolsFolder } = openedRig();
  const { PATH = "" } = process.env;
  return { KUBECONFIG: kubeconfig, PATH: toolsFolder === "" ? PATH : `${toolsFolder}:${PATH}` };
}

/** Runs kubectl. @returns what it printed. @throws {Error} with what it said. */
export function kubectl(args: readonly string[], options: RunOptions = {}): string {
  return runIn("kubectl", args, options);
}

/** Runs kubectl while other things of this process go on. @returns what it printed. */
export function kubectlAside(args: readonly string[], options: AsideOptions = {}): Promise<string> {
  return runAside("kubectl", args, { ...options, env: { ...shellEnvironment(), ...options.env } });
}

/** Runs helm while other things of this process go on. @returns what it printed. */
export function helmAside(args: readonly string[], options: AsideOptions = {}): Promise<string> {
  return runAside("helm", args, { ...options, env: { ...shellEnvironment(), ...options.env } });
}

/** Reads an object while other things go on. @throws {Error} when it is not there. */
export async function readAside<T>(args: readonly string[]): Promise<T> {
  return JSON.parse(await kubectlAside(["get", "-o", "json", ...args])) as T;
}

/** Runs helm. @returns what it printed. @throws {Error} with what it said. */
export function helm(args: readonly string[], options: RunOptions = {}): string {
  return runIn("helm", args, options);
}

/** Runs the compiled `spillway`. @returns its output. @throws {Error} unless it exits with 0. */
export function spillway(args: readonly string[], options: RunOptions = {}): string {
  return runIn(process.execPath, [`${top}/dist/cli/main.js`, ...args], options);
}

/** Reads an object. @throws {Error} when it is not there. */
export function read<T>(args: readonly string[]): T {
  return JSON.parse(kubectl(["get", "-o", "json", ...args])) as T;
}

function runIn(program: string, args: readonly string[], options: RunOptions): string {
  return runProgram(program, args, { ...options, env: { ...shellEnvironment(), ...options.env } });
}
