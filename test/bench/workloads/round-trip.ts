/** Adds latency to all TCP traffic in this network namespace, so that all systems get the same. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempDisposableSync, readlinkSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { measureLoad } from "../sessions/load.ts";
import type { Figures } from "../sessions/part.ts";

/**
 * The round trip lasts until the result is disposed. The time of an echo is added to `figures`.
 * @param exemptPorts those of servers that are reached without a delay.
 * @throws {Error} if the delay has no effect, or if the parent process shares the namespace.
 */
export async function addRoundTrip(
  roundTripMs: number,
  figures: Figures,
  exemptPorts: readonly number[] = [],
): Promise<AsyncDisposable> {
  const [own, parents] = ["self", process.ppid].map((it) => readlinkSync(`/proc/${it}/ns/net`));
  if (own === parents) throw new Error("a delay needs a network namespace of its own");
  await using stack = new AsyncDisposableStack();
  const program = join(stack.use(mkdtempDisposableSync(join(tmpdir(), "sw-bench-"))).path, "delay");
  execFileSync("gcc", ["-O2", "-o", program, join(import.meta.dirname, "delay.c")]);
  const child = spawn(program, [String((1_000 * roundTripMs) / 2)]);
  const exited = once(child, "exit");
  stack.defer(async () => {
    child.stdin.end();
    await exited;
  });
  stack.defer(() => iptables("-F"));
  await Promise.race([once(child.stdout, "data"), exited]);
  if (child.exitCode !== null) throw new Error("a delay needs the kernel module nfnetlink_queue");
  for (const port of exemptPorts) {
    for (const end of ["sport", "dport"]) iptables(`-A OUTPUT -p tcp --${end} ${port} -j ACCEPT`);
  }
  // A bare acknowledgement has 52 bytes. Holding those too would only take CPU time from the
  // systems.
  iptables("-A OUTPUT -p tcp -m length --length 53:65535 -j NFQUEUE --queue-bypass");
  const echoMs = await measureEcho();
  if (echoMs < roundTripMs) throw new Error(`an echo takes only ${echoMs} ms`);
  figures.add(`+${roundTripMs} ms: an echo`, "TCP", "ms", echoMs);
  return stack.move();
}

function iptables(line: string): void {
  execFileSync("iptables", line.split(" "));
}

async function measureEcho(): Promise<number> {
  await using server = createServer({ noDelay: true }, (it) => it.pipe(it)).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const client = connect({ port, host: "127.0.0.1", noDelay: true });
  const { medianMs } = await measureLoad({ inFlight: 1, durationMs: 200 }, () => {
    client.write("x");
    return once(client, "data");
  });
  client.end();
  return medianMs;
}
