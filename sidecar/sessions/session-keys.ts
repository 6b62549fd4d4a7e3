/**
 * What sessions are called where they are kept: keys that are made from their ids. Who sees a key,
 * or the disk of a node that keeps sessions, cannot sign in with it.
 */
import { hash } from "node:crypto";
import { keyBytes } from "../store/record-bytes.ts";
import { type HashSeed, TableKey } from "./table/index.ts";

/** Bytes of a key that come from a hash which cannot be turned back. The others are the table's. */
const secretBytes = keyBytes - 8;

/** Keys of one tier. */
export class SessionKeys {
  readonly #seed: Buffer;
  readonly #id: TableKey;
  readonly #tag: TableKey;

  /** @param seed of the tier's tables, the same in every pod. */
  constructor(seed: HashSeed) {
    this.#seed = bytesOfWords(seed);
    // Where the key would be in a table does not matter here.
    this.#id = new TableKey(seed, 2);
    this.#tag = new TableKey(seed, 2, "tag");
  }

  /** @returns `keyBytes` bytes, the last 8 the table's hash. @throws {TableError} `KEY_REFUSED`. */
  of(id: string): Buffer {
    this.#id.take(id);
    return this.#keyOf(Buffer.from(id), bytesOfWords(this.#id.hash));
  }

  /** The key of a tag's last revocation. No id has it, because UTF-8 has no byte 0xff. */
  ofRevocation(tag: string): Buffer {
    return this.#keyOf(Buffer.concat([Buffer.of(0xff), Buffer.from(tag)]), this.ofTag(tag));
  }

  /** @returns 8 bytes. @throws {TableError} `KEY_REFUSED`. */
  ofTag(tag: string): Buffer {
    this.#tag.take(tag);
    return bytesOfWords(this.#tag.hash);
  }

  #keyOf(name: Buffer, tableHash: Buffer): Buffer {
    const secret = hash("sha256", Buffer.concat([this.#seed, name]), "buffer");
    return Buffer.concat([secret.subarray(0, secretBytes), tableHash]);
  }
}

/** Two words, each from its lowest byte on. */
function bytesOfWords({ low, high }: { readonly low: number; readonly high: number }): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeInt32LE(low | 0, 0);
  bytes.writeInt32LE(high | 0, 4);
  return bytes;
}

/** The last two words of what has 8 bytes or more. */
export function lastWordsOf(bytes: Uint8Array): { readonly low: number; readonly high: number } {
  const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  return { low: view.readInt32LE(view.length - 8), high: view.readInt32LE(view.length - 4) };
}

/** The table's hash of the id that a key was made from. @param key as `textOfBytes` gives it. */
export function hashOfKey(key: string): HashSeed {
  const wordAt = (at: number): number =>
    key.charCodeAt(at) |
    (key.charCodeAt(at + 1) << 8) |
    (key.charCodeAt(at + 2) << 16) |
    (key.charCodeAt(at + 3) << 24);
  return { low: wordAt(secretBytes), high: wordAt(secretBytes + 4) };
}

/** Bytes as characters of the codes 0 … 255, which the ring works with. */
export function textOfBytes(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}

/** The same the other way. */
export function bytesOfText(text: string): Buffer {
  return Buffer.from(text, "latin1");
}
