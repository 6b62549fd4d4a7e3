/** Runs `kubectl port-forward` in the background, as a user does in a second shell. */
import { type ChildProcess, spawn } from "node:child_process";
import { eventually } from "../support/eventually.ts";
import { reservePort } from "../support/ports.ts";
import { shellEnvironment } from "./pod-cluster.ts";

/** An open forward. */
export class PortForward {
  readonly url: string;
  readonly #child: ChildProcess;

  private constructor(url: string, child: ChildProcess) {
    this.url = url;
    this.#child = child;
  }

  /** @param target such as `service/web`. @param port of it. */
  static async open(namespace: string, target: string, port: number): Promise<PortForward> {
    const local = await reservePort();
    const args = ["-n", namespace, "port-forward", target, `${String(local)}:${String(port)}`];
    const env = { ...process.env, ...shellEnvironment() };
    const child = spawn("kubectl", args, { env, stdio: ["ignore", "pipe", "inherit"] });
    let said = "";
    child.stdout.on("data", (chunk: Buffer) => (said += chunk.toString()));
    const forward = new PortForward(`http://127.0.0.1:${String(local)}`, child);
    await eventually(() => said.includes("Forwarding from"), {
      what: `a forward to ${target}`,
    });
    return forward;
  }

  close(): void {
    this.#child.kill();
  }
}
