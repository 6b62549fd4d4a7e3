/**
 * Two operations on loopback TCP sockets of Linux that Node lacks: finding the owner, and listening
 * without accepting. The C library is loaded on first use, and pods never use these operations.
 *
 * The kernel is asked for one socket (sock_diag(7)). That takes microseconds, however many sockets
 * other users hold. Only where it does not answer, as in gVisor, is /proc/net/tcp searched. Where
 * that is missing too, no socket is found, and callers trust nobody.
 */
import { readFileSync } from "node:fs";

/** A socket, as the kernel describes it. */
export interface SocketInfo {
  /** One of `tcpState`, or another of Linux's `tcp_states.h`. */
  readonly state: number;
  /** Undefined if no process has it open. Linux lists such a socket as root's. */
  readonly owner: number | undefined;
}

/** Finds the socket at `port` that is connected to `peerPort`, or with 0 the one that listens. */
export type SocketLookup = (port: number, peerPort: number) => SocketInfo | undefined;

export const tcpState = { established: 1, synReceived: 3 } as const;

interface Libc {
  readonly socket: (family: number, type: number, protocol: number) => number;
  readonly setOption: (...args: [number, number, number, Int32Array, number]) => number;
  readonly bind: (descriptor: number, address: Buffer, length: number) => number;
  readonly listen: (descriptor: number, backlog: number) => number;
  readonly send: (descriptor: number, bytes: Buffer, length: number, flags: number) => number;
  readonly receive: (descriptor: number, bytes: Buffer, length: number, flags: number) => number;
  readonly close: (descriptor: number) => number;
}

/** Linux: `socket.h`, `netlink.h`, `sock_diag.h`. Each type has SOCK_CLOEXEC and SOCK_NONBLOCK. */
const family = { inet: 2, netlink: 16 } as const;
const socketType = { stream: 0x8_0801, datagram: 0x8_0802 } as const;
const protocol = { sockDiag: 4, tcp: 6 } as const;
const reuseAddress = { level: 1, name: 2 } as const;
const diagByFamily = 20;
const loopback = 0x7f00_0001;
const backlog = 4_096;

let loading: Promise<Libc> | undefined;
let hasSockDiag = false;

async function loadLibc(): Promise<Libc> {
  const libc = (await import("koffi")).default.load(null);
  return {
    socket: libc.func("int socket(int, int, int)"),
    setOption: libc.func("int setsockopt(int, int, int, const void *, uint32_t)"),
    bind: libc.func("int bind(int, const void *, uint32_t)"),
    listen: libc.func("int listen(int, int)"),
    send: libc.func("long send(int, const void *, size_t, int)"),
    receive: libc.func("long recv(int, void *, size_t, int)"),
    close: libc.func("int close(int)"),
  };
}

/**
 * The lookup that works on this machine.
 * @param ownEnd The ports of a socket of this process. A kernel that lacks the module responds to
 *   every query with "not found", so only a socket that exists can tell.
 */
export async function socketLookup(...ownEnd: Parameters<SocketLookup>): Promise<SocketLookup> {
  if (process.platform !== "linux") return () => undefined;
  const libc = await (loading ??= loadLibc()).catch(() => undefined);
  if (libc === undefined) return searchTables;
  hasSockDiag ||= queryKernel(libc, ...ownEnd) !== undefined;
  return hasSockDiag ? (port, peerPort) => queryKernel(libc, port, peerPort) : searchTables;
}

/** It also finds IPv6 sockets with the address ::ffff:127.0.0.1, as Java has, and those on `::`. */
function queryKernel(libc: Libc, port: number, peerPort: number): SocketInfo | undefined {
  // The request is a `struct nlmsghdr` with NLM_F_REQUEST, and a `struct inet_diag_req_v2`.
  const request = Buffer.alloc(72);
  request.set([request.length, 0, 0, 0, diagByFamily, 0, 1]);
  request.set([family.inet, protocol.tcp], 16);
  request.writeUInt16BE(port, 24);
  request.writeUInt16BE(peerPort, 26);
  request.writeUInt32BE(loopback, 28);
  request.writeUInt32BE(loopback, 44);
  // The interface is loopback, and the cookie is INET_DIAG_NOCOOKIE.
  request.fill(1, 60, 61).fill(0xff, 64);
  const descriptor = libc.socket(family.netlink, socketType.datagram, protocol.sockDiag);
  if (descriptor < 0) return undefined;
  // The kernel responds within `send`, with an error or with a `struct inet_diag_msg`.
  const response = Buffer.alloc(88);
  libc.send(descriptor, request, request.length, 0);
  const length = libc.receive(descriptor, response, response.length, 0);
  libc.close(descriptor);
  if (length !== response.length || response.readUInt16LE(4) !== diagByFamily) return undefined;
  // If the connection is gone, the kernel describes the listener of its port instead.
  if (response.readUInt16BE(22) !== peerPort) return undefined;
  return infoOf(response.readUInt8(17), response.readUInt32LE(80), response.readUInt32LE(84));
}

/** The lookup of sandboxes. Its time grows with the number of sockets. */
export function searchTables(port: number, peerPort: number): SocketInfo | undefined {
  const hex = (it: number) => it.toString(16).toUpperCase().padStart(4, "0");
  const here = "(?:0{16}FFFF0000)?0100007F";
  const [local, peer] = peerPort === 0 ? [`(?:${here}|0+)`, "0+"] : [here, here];
  const ends = `${local}:${hex(port)} ${peer}:${hex(peerPort)}`;
  const row = new RegExp(String.raw` ${ends} (\w\w) \S+ \S+ \S+ +(\d+) +\d+ +(\d+)`);
  try {
    const search = (table: string) => row.exec(readFileSync(`/proc/net/${table}`, "latin1"));
    const [, state, uid, inode] = search("tcp") ?? search("tcp6") ?? [];
    return state === undefined ? state : infoOf(Number(`0x${state}`), Number(uid), Number(inode));
  } catch {
    return undefined;
  }
}

function infoOf(state: number, uid: number, inode: number): SocketInfo {
  return { state, owner: inode === 0 ? undefined : uid };
}

/**
 * Listens on a port without accepting. Connections wait for a child that inherits the descriptor.
 * @returns The descriptor, or undefined if the port cannot be had.
 */
export async function holdPort(port: number): Promise<number | undefined> {
  const libc = await (loading ??= loadLibc());
  // The address is a `struct sockaddr_in`.
  const address = Buffer.alloc(16);
  address.writeUInt16LE(family.inet);
  address.writeUInt16BE(port, 2);
  address.writeUInt32BE(loopback, 4);
  const descriptor = libc.socket(family.inet, socketType.stream, protocol.tcp);
  libc.setOption(descriptor, reuseAddress.level, reuseAddress.name, Int32Array.of(1), 4);
  const isBound = libc.bind(descriptor, address, address.length) === 0;
  if (isBound && libc.listen(descriptor, backlog) === 0) return descriptor;
  libc.close(descriptor);
  return undefined;
}
