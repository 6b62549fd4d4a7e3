/**
 * Checks that a loopback connection was accepted by a program of this user. On a shared machine,
 * any user can listen on the port of a program that has not started yet, and would get its items.
 *
 * Linux lists all TCP sockets with their owners. Other users can make that table so long that it
 * takes seconds to read. So it is only read once for each start of a program: as long as the
 * program keeps its listener open, no other user can listen on the port.
 */
import { readdir, readFile, readlink } from "node:fs/promises";
import type { Socket } from "node:net";

/** The socket tables, each with its notation for 127.0.0.1 and for the wildcard address. */
const tables = [
  { file: "/proc/net/tcp", loopback: "0100007F", any: "00000000" },
  { file: "/proc/net/tcp6", loopback: "0000000000000000FFFF00000100007F", any: "0".repeat(32) },
] as const;

/** A socket that a process has open: the symbolic link `file` points to `socket`. */
interface OpenSocket {
  readonly file: string;
  readonly socket: string;
}

/** Listeners of this user, by port. */
const ownListeners = new Map<number, OpenSocket>();

/** @param connection a connection to 127.0.0.1 that has just been established. */
export async function isAcceptedByOwnUser(
  connection: Pick<Socket, "remotePort" | "localPort">,
): Promise<boolean> {
  const { remotePort: port = 0, localPort = 0 } = connection;
  // Read before any await: a listener that is found later may be newer than the connection.
  const known = ownListeners.get(port);
  if (known !== undefined && (await isOpen(known))) return true;
  const uid = String(process.getuid?.());
  for (const { text, loopback, any } of await readTables()) {
    const here = `${loopback}:${hex(port)}`;
    const accepted = findRow(text, `${here} ${loopback}:${hex(localPort)}`);
    if (accepted === undefined) continue;
    const listener =
      findRow(text, `${here} ${any}:0000`) ?? findRow(text, `${any}:${hex(port)} ${any}:0000`);
    // Until a program accepts a connection, the listener's owner is the one that counts.
    const owner = accepted.inode === "0" ? listener : accepted;
    if (owner?.uid !== uid) return false;
    const open = listener?.uid === uid ? await findOpen(`socket:[${listener.inode}]`) : undefined;
    if (open !== undefined) ownListeners.set(port, open);
    return true;
  }
  return false;
}

/** @param addresses the local and the remote address, in the table's notation. */
function findRow(
  text: string,
  addresses: string,
): { readonly uid: string; readonly inode: string } | undefined {
  const at = text.indexOf(` ${addresses} `);
  if (at === -1) return undefined;
  const [, , , , , , uid = "", , inode = ""] = text.slice(at + 1, at + 300).split(/\s+/);
  return { uid, inode };
}

function hex(port: number): string {
  return port.toString(16).toUpperCase().padStart(4, "0");
}

type Tables = readonly ((typeof tables)[number] & { readonly text: string })[];
let last: Promise<unknown> = Promise.resolve();
let next: Promise<Tables> | undefined;

/** Reads the tables. All callers that arrive before a read starts share that read. */
function readTables(): Promise<Tables> {
  next ??= last.then(() => {
    next = undefined;
    const reading = Promise.all(
      tables.map(async (table) => {
        const text = await readFile(table.file, "latin1").catch(() => "");
        return { ...table, text };
      }),
    );
    last = reading;
    return reading;
  });
  return next;
}

async function isOpen({ file, socket }: OpenSocket): Promise<boolean> {
  return (await readlink(file).catch(() => "")) === socket;
}

/** @returns undefined if no process that this user can inspect has the socket open. */
async function findOpen(socket: string): Promise<OpenSocket | undefined> {
  for (const process of await readdir("/proc")) {
    const folder = `/proc/${process}/fd`;
    for (const name of await readdir(folder).catch(() => [])) {
      const open = { file: `${folder}/${name}`, socket };
      if (await isOpen(open)) return open;
    }
  }
  return undefined;
}
