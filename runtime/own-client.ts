/**
 * Checks whether a loopback connection comes from a process of the same user, by looking it up in
 * /proc/net/tcp and tcp6. Other users can make those tables long, so all callers that arrive before
 * a scan starts share that scan.
 */
import { readFile } from "node:fs/promises";
import type { Socket } from "node:net";

/** 127.0.0.1 and a port. Java connects from an IPv6 socket, with the address ::ffff:127.0.0.1. */
const endpoint = String.raw`(?:0{16}FFFF0000)?0100007F:(\w{4})`;
/** A row for a connection from 127.0.0.1 to itself. It captures both ports and the uid. */
const row = new RegExp(String.raw` ${endpoint} ${endpoint} \w\w \S+ \S+ \S+ +(\d+) `, "g");

/** @param connection an accepted connection. */
export async function isFromSameUser(
  connection: Pick<Socket, "remoteAddress" | "remotePort" | "localPort">,
): Promise<boolean> {
  const { remoteAddress, remotePort = 0, localPort = 0 } = connection;
  return (
    remoteAddress === "127.0.0.1" && (await nextScan()).has(connectionKey(remotePort, localPort))
  );
}

function connectionKey(from: number, to: number): string {
  return `${from.toString()} ${to.toString()}`;
}

let last: Promise<unknown> = Promise.resolve();
let next: Promise<ReadonlySet<string>> | undefined;

function nextScan(): Promise<ReadonlySet<string>> {
  next ??= last.then(() => {
    next = undefined;
    const scan = ownConnections();
    last = scan;
    return scan;
  });
  return next;
}

async function ownConnections(): Promise<ReadonlySet<string>> {
  const tables = ["tcp", "tcp6"].map((it) => readFile(`/proc/net/${it}`, "latin1").catch(() => ""));
  const text = (await Promise.all(tables)).join("");
  const uid = String(process.getuid?.());
  const own = new Set<string>();
  for (const [, from = "", to = "", owner] of text.matchAll(row)) {
    if (owner === uid) own.add(connectionKey(Number.parseInt(from, 16), Number.parseInt(to, 16)));
  }
  return own;
}
