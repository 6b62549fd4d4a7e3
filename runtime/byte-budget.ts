/**
 * A limit on the bytes that many holders (uploads, connections, streams) buffer together.
 *
 * A holder reserves bytes when they arrive and releases them when it has passed them on. When the
 * budget is used up, holders wait in the order in which they came. That is backpressure: nobody is
 * evicted, and the holders' own timeouts free what is stuck.
 *
 * Waiting alone could deadlock: ten uploads that each hold a tenth of the budget would wait for
 * each other forever. So the oldest holder, the one that has held bytes for the longest time, may
 * always grow to its own limit, even beyond the budget. It finishes and releases its bytes, and the
 * next one becomes the oldest.
 *
 * Invariant: all holders together have at most the budget plus what the oldest one holds,
 * and what `resize` has added to one estimate that was too low.
 */
import { Semaphore } from "./semaphore.ts";

/** One user of a budget. */
export interface ByteHolder {
  /** The bytes that this holder has reserved and not released. */
  readonly heldBytes: number;
  /** @returns false if the bytes do not fit now, others are waiting, or the holder is closed. */
  tryReserve(bytes: number): boolean;
  /**
   * Waits until the bytes fit. The reservations of one holder are granted in order.
   * @returns false if `signal` aborted or the holder was closed first. Nothing is reserved then.
   */
  reserve(bytes: number, signal?: AbortSignal): Promise<boolean>;
  /**
   * Waits until an estimate fits, and then runs `make`, which produces the bytes and calls
   * `resize`. The holders of a budget do this one at a time. Otherwise all estimates would be
   * granted before the first one is corrected. The holder must hold nothing yet.
   * @returns undefined if `signal` aborted or the holder was closed first.
   */
  withEstimate<T>(
    bytes: number,
    make: () => T | Promise<T>,
    signal?: AbortSignal,
  ): Promise<T | undefined>;
  /**
   * Corrects an estimate by setting the number of bytes held. This never waits, because the bytes
   * exist already. Other holders wait instead until usage is within the budget again.
   */
  resize(bytes: number): void;
  /** Returns bytes to the budget, at most `heldBytes`. */
  release(bytes: number): void;
  /** Releases all bytes and cancels pending reservations. Idempotent. */
  close(): void;
}

interface Account {
  readonly limitBytes: number;
  readonly waiters: Set<Waiter>;
  heldBytes: number;
  isClosed: boolean;
}

interface Waiter {
  readonly account: Account;
  readonly bytes: number;
  readonly settle: (isGranted: boolean) => void;
}

/** Bytes shared first come, first served. */
export class ByteBudget {
  /** The accounts that hold bytes, the oldest first. */
  readonly #holding = new Set<Account>();
  /** All waiting reservations, in the order of their arrival. */
  readonly #waiters = new Set<Waiter>();
  /** Held from the reservation of an estimate until its correction. */
  readonly #estimating = new Semaphore({ permits: 1 });
  /** Whether a reservation waits for the budget, and not only for its own holder's limit. */
  #isContended = false;
  #limitBytes: number;
  #usedBytes = 0;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  get limitBytes(): number {
    return this.#limitBytes;
  }

  /** Holders keep what they have beyond a lower limit, and their own limits stay. */
  set limitBytes(bytes: number) {
    const hasGrown = bytes > this.#limitBytes;
    this.#limitBytes = bytes;
    if (hasGrown) this.#grantWaiters();
  }

  /** The bytes that all holders have reserved. */
  get usedBytes(): number {
    return this.#usedBytes;
  }

  /**
   * Creates a holder. An idle holder uses none of the budget.
   * @param limitBytes how much the holder may hold at once. The default, a quarter of the budget,
   *   suits a stream. An empty holder may make one larger reservation, so that no message is too
   *   large to be sent.
   */
  open(limitBytes = this.limitBytes / 4): ByteHolder {
    const account: Account = { limitBytes, waiters: new Set(), heldBytes: 0, isClosed: false };
    return {
      get heldBytes() {
        return account.heldBytes;
      },
      tryReserve: (bytes) => this.#tryReserve(account, bytes),
      reserve: (bytes, signal) => this.#reserve(account, bytes, signal),
      withEstimate: async (bytes, make, signal) => {
        const task = async () => {
          const isGranted =
            this.#tryReserve(account, bytes) || (await this.#reserve(account, bytes, signal));
          return isGranted ? make() : undefined;
        };
        const result = await this.#estimating.run(task, signal);
        return result.type === "done" ? result.value : undefined;
      },
      resize: (bytes) => {
        if (bytes < account.heldBytes) this.#release(account, account.heldBytes - bytes);
        else if (!account.isClosed) this.#take(account, bytes - account.heldBytes);
      },
      release: (bytes) => {
        this.#release(account, bytes);
      },
      close: () => {
        account.isClosed = true;
        for (const waiter of account.waiters) waiter.settle(false);
        this.#release(account, account.heldBytes);
      },
    };
  }

  #tryReserve(account: Account, bytes: number): boolean {
    if (account.isClosed || account.waiters.size > 0) return false;
    if (!fitsHolder(account, bytes) || !this.#fitsBudget(account, bytes)) return false;
    this.#take(account, bytes);
    return true;
  }

  #reserve(account: Account, bytes: number, signal?: AbortSignal): Promise<boolean> {
    if (account.isClosed || signal?.aborted === true) return Promise.resolve(false);
    if (this.#tryReserve(account, bytes)) return Promise.resolve(true);
    return new Promise((resolve) => {
      const abort = (): void => {
        waiter.settle(false);
        this.#grantWaiters();
      };
      const settle = (isGranted: boolean): void => {
        signal?.removeEventListener("abort", abort);
        this.#waiters.delete(waiter);
        account.waiters.delete(waiter);
        resolve(isGranted);
      };
      const waiter: Waiter = { account, bytes, settle };
      signal?.addEventListener("abort", abort);
      if (account.waiters.size === 0 && fitsHolder(account, bytes)) this.#isContended = true;
      this.#waiters.add(waiter);
      account.waiters.add(waiter);
    });
  }

  #fitsBudget(account: Account, bytes: number): boolean {
    if (!this.#isContended && this.#usedBytes + bytes <= this.limitBytes) return true;
    return account === (first(this.#holding) ?? account);
  }

  #take(account: Account, bytes: number): void {
    account.heldBytes += bytes;
    this.#usedBytes += bytes;
    if (account.heldBytes > 0) this.#holding.add(account);
  }

  #release(account: Account, bytes: number): void {
    const releasedBytes = Math.min(bytes, account.heldBytes);
    account.heldBytes -= releasedBytes;
    this.#usedBytes -= releasedBytes;
    if (account.heldBytes === 0) this.#holding.delete(account);
    this.#grantWaiters();
  }

  #grantWaiters(): void {
    this.#isContended = false;
    for (const waiter of this.#waiters) {
      const { account, bytes } = waiter;
      // A holder at its own limit waits only for itself, and does not block others.
      if (first(account.waiters) !== waiter || !fitsHolder(account, bytes)) continue;
      if (this.#fitsBudget(account, bytes)) {
        this.#take(account, bytes);
        waiter.settle(true);
      } else this.#isContended = true;
    }
  }
}

function fitsHolder({ heldBytes, limitBytes }: Account, bytes: number): boolean {
  return heldBytes === 0 || heldBytes + bytes <= limitBytes;
}

function first<T>(set: ReadonlySet<T>): T | undefined {
  return set.values().next().value;
}
