/**
 * The few system calls that Node lacks. They work on descriptors that Node has opened, because Node
 * closes those on exec and when a worker thread ends.
 */
import { constants } from "node:os";
import { getSystemErrorMap } from "node:util";
import { isMainThread } from "node:worker_threads";
import koffi from "koffi";
import { ShmError } from "./shm-error.ts";

/** The `struct flock` of `fcntl`. */
interface ByteLock {
  l_type: number;
  l_whence: number;
  l_start: number;
  l_len: number;
  l_pid: number;
}
/** The arguments of `mmap`: address hint or null, length, protection, flags, descriptor, offset. */
type MapCall = (...arguments_: [bigint | null, number, number, number, number, number]) => bigint;
/** A call that runs on another thread. */
type AsyncCall<First> = (
  first: First,
  second: number,
  third: number,
  done: (error: unknown, result: number) => void,
) => void;

/** The functions, from whichever C library the process has loaded. */
interface Libc {
  /** Descriptor, offset, length. */
  readonly allocate: AsyncCall<number>;
  /** Address, length, advice. */
  readonly advise: AsyncCall<bigint>;
  readonly map: MapCall;
  readonly unmap: (at: bigint, length: number) => number;
  readonly lockFile: (descriptor: number, operation: number) => number;
  readonly control: (descriptor: number, command: number, type: unknown, lock: ByteLock) => number;
  readonly byteLock: unknown;
}

let loaded: Libc | undefined;
/** The mappings of this thread. */
const mappings = new Set<Mapping>();

/** Resolves the functions on first use, so that importing this module has no effect. */
function getLibc(): Libc {
  loaded ??= loadLibc();
  return loaded;
}

function loadLibc(): Libc {
  // The kernel unmaps when a process exits, but not when one of its threads does.
  if (!isMainThread) process.on("exit", () => mappings.forEach((mapping) => mapping.close()));
  const libc = koffi.load(null);
  const fields = koffi.struct({
    l_type: "int16_t",
    l_whence: "int16_t",
    l_start: "int64_t",
    l_len: "int64_t",
    l_pid: "int32_t",
  });
  return {
    allocate: libc.func("int posix_fallocate(int fd, int64_t offset, int64_t len)").async,
    advise: libc.func("int madvise(void *addr, size_t length, int advice)").async,
    map: libc.func(
      "void *mmap(void *addr, size_t length, int prot, int flags, int fd, int64_t offset)",
    ),
    unmap: libc.func("int munmap(void *addr, size_t length)"),
    lockFile: libc.func("int flock(int fd, int operation)"),
    control: libc.func("int fcntl(int fd, int cmd, ...)"),
    byteLock: koffi.inout(koffi.pointer(fields)),
  };
}

/** Linux: `fcntl-linux.h`, `mman-linux.h`, `file.h`. */
const command = { getLock: 36, setLock: 37 } as const;
const lockType = { write: 1, none: 2 } as const;
const protection = { read: 1, readWrite: 3 } as const;
const mapShared = 1;
const lockExclusiveNow = 2 | 4;
/** POSIX allows either. The numbers differ between systems, and `flock` is used on all of them. */
const lockedByOther = [constants.errno.EAGAIN, constants.errno.EACCES];
const mapFailed = 0xffff_ffff_ffff_ffffn;
const madviseCollapse = 25;
/** A huge page replaces 512 normal ones. */
const hugePageBytes = 2_097_152;

/** A memory-mapped file. */
export interface Mapping {
  readonly buffer: ArrayBuffer;
  /**
   * Moves the file into huge pages for all processes, if the kernel has any (MADV_COLLAPSE, Linux
   * 6.1). Random reads then have fewer TLB misses. The content is unchanged.
   */
  useHugePages(): Promise<void>;
  /** Unmaps the file, and detaches all views of the buffer. */
  close(): void;
}

/**
 * Maps a file as shared memory. It is unmapped when the thread exits. After `terminate()`, which
 * runs no exit handlers, it stays mapped until the process exits.
 * @param length The file's length in bytes.
 * @param isWritable If false, a store into the mapping kills the process.
 * @throws {ShmError} `FILE_REFUSED`.
 */
export function mapFile(descriptor: number, length: number, isWritable: boolean): Mapping {
  const at = mapAligned(descriptor, length, isWritable ? protection.readWrite : protection.read);
  const buffer = koffi.view(at, length);
  const mapping: Mapping = {
    buffer,
    useHugePages: () =>
      new Promise((resolve) => {
        // Errors are ignored: the memory works without huge pages.
        getLibc().advise(at, length - (length % hugePageBytes), madviseCollapse, () => {
          resolve();
        });
      }),
    close: () => {
      if (!mappings.delete(mapping)) return;
      // Detach the views first, because an access after `munmap` would kill the process.
      buffer.transfer(0);
      getLibc().unmap(at, length);
    },
  };
  mappings.add(mapping);
  return mapping;
}

/** Huge pages are only used at addresses that are aligned to their size. */
function mapAligned(descriptor: number, length: number, rights: number): bigint {
  const { map, unmap } = getLibc();
  const mapAt = (wanted: bigint | null): bigint => {
    const at = map(wanted, length, rights, mapShared, descriptor, 0);
    if (at === mapFailed) throw syscallError(`mapping ${String(length)} bytes`, koffi.errno());
    return at;
  };
  const at = mapAt(null);
  const excess = at % BigInt(hugePageBytes);
  if (length < hugePageBytes || excess === 0n) return at;
  unmap(at, length);
  // This is only a hint. If the address is taken, the kernel chooses another.
  return mapAt(at - excess);
}

/**
 * Allocates a range of a file, on another thread.
 * @returns The errno, or 0 on success.
 */
export function allocate(descriptor: number, offset: number, length: number): Promise<number> {
  return new Promise((resolve, reject) => {
    getLibc().allocate(descriptor, offset, length, (error, errno) => {
      if (error === null || error === undefined) resolve(errno);
      else reject(syscallError("allocating", undefined, error));
    });
  });
}

/**
 * Takes an exclusive `flock` without waiting.
 * @returns false if another descriptor holds it.
 * @throws {ShmError} `FILE_REFUSED`.
 */
export function tryLockFile(descriptor: number): boolean {
  return wasLockGranted(getLibc().lockFile(descriptor, lockExclusiveNow));
}

/**
 * Locks one byte until the descriptor is closed (an OFD lock). Returns and throws like
 * `tryLockFile`.
 */
export function tryLockByte(descriptor: number, byte: number): boolean {
  const { control, byteLock } = getLibc();
  return wasLockGranted(control(descriptor, command.setLock, byteLock, lockOn(byte)));
}

/** Any other error throws: a file system without locks must not look like a lock that is held. */
function wasLockGranted(result: number): boolean {
  if (result === 0) return true;
  const errno = koffi.errno();
  if (lockedByOther.includes(errno)) return false;
  throw syscallError("locking", errno);
}

/**
 * Whether another open file description has locked a byte. This descriptor's own lock is not seen.
 */
export function isByteLocked(descriptor: number, byte: number): boolean {
  const { control, byteLock } = getLibc();
  const lock = lockOn(byte);
  if (control(descriptor, command.getLock, byteLock, lock) !== 0) {
    throw syscallError("asking for a lock", koffi.errno());
  }
  return lock.l_type !== lockType.none;
}

function lockOn(byte: number): ByteLock {
  return { l_type: lockType.write, l_whence: 0, l_start: byte, l_len: 1, l_pid: 0 };
}

/**
 * Describes a failed system call.
 * @param errno Positive, as in the C library.
 */
export function syscallError(what: string, errno: number | undefined, cause?: unknown): ShmError {
  const known = errno === undefined ? undefined : getSystemErrorMap().get(-errno);
  const why = known === undefined ? `error ${String(errno ?? "unknown")}` : known[1];
  return new ShmError("FILE_REFUSED", `${what} failed: ${why}`, { cause });
}
