import { create } from "@bufbuild/protobuf";
import { type Version, VersionSchema } from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { Difference, Snapshot, SnapshotHistory } from "./snapshot.ts";

export interface Delta<T> extends Difference<T> {
  /** The version that the delta applies to. Undefined for a full snapshot. */
  readonly base: Version | undefined;
  /** The version that results from applying the delta. */
  readonly version: Version;
}

/** The digest of a set that is no snapshot: what the sidecar had, with additions. */
const mixedDigest = "00".repeat(32);

/**
 * Tracks which version of a set one sidecar has, and builds the delta to the latest version. Deltas
 * are built when the sidecar can accept one, not when the set changes. A slow reader gets fewer and
 * larger deltas, and nothing is queued for it.
 *
 * Invariant: the version number increases with each delta, starting from the one in Hello, so the
 * sidecar can recognize late and repeated deltas.
 */
export class DeltaTracker<T> {
  #number: bigint;
  #digest: string | undefined;
  /** The snapshot that the sidecar has. Undefined while at most its digest is known. */
  #snapshot: Snapshot<T> | undefined;
  /** The snapshot whose parts `nextAdditions` has last sent. */
  #added: Snapshot<T> | undefined;

  /** @param cached The version that the sidecar named in its Hello. */
  constructor(cached: Version | undefined) {
    this.#number = cached?.number ?? 0n;
    this.#digest = cached === undefined ? undefined : Buffer.from(cached.digest).toString("hex");
  }

  /** Whether the sidecar named a version that is not in this history. */
  hasUnknownVersion(history: SnapshotHistory<T>): boolean {
    if (this.#digest === undefined || this.#snapshot !== undefined) return false;
    return history.find(this.#digest) === undefined;
  }

  isCurrent(history: SnapshotHistory<T>): boolean {
    return this.#digest === history.latest.digest;
  }

  /** The changes that the sidecar lacks. Unlike `next`, this has no side effect. */
  pending(history: SnapshotHistory<T>): Difference<T> {
    if (this.isCurrent(history)) return { changed: [], removed: [] };
    return history.toLatest(this.#baseSnapshot(history));
  }

  /** @returns the next delta, which now counts as sent, or undefined if the sidecar is current. */
  next(history: SnapshotHistory<T>): Delta<T> | undefined {
    if (this.isCurrent(history)) {
      // A resumed stream: the digest matches, so we now know the sidecar's entries too.
      this.#snapshot = history.latest;
      return undefined;
    }
    const from = this.#baseSnapshot(history);
    const changes = history.toLatest(from);
    const base = from === undefined ? undefined : versionOf(this.#number, from.digest);
    this.#number += 1n;
    this.#snapshot = history.latest;
    this.#added = undefined;
    this.#digest = history.latest.digest;
    return { ...changes, base, version: versionOf(this.#number, this.#digest) };
  }

  /**
   * Like `next`, but the delta removes only what this method has sent. It is for a sidecar with an
   * unknown version, whose version stays unknown, so `next` later sends it a full snapshot.
   */
  nextAdditions(history: SnapshotHistory<T>): Delta<T> | undefined {
    const { changed, removed } = history.toLatest(this.#added);
    this.#added = history.latest;
    if (changed.length + removed.length === 0 || this.#digest === undefined) return undefined;
    const base = versionOf(this.#number, this.#digest);
    this.#number += 1n;
    this.#digest = mixedDigest;
    return { changed, removed, base, version: versionOf(this.#number, mixedDigest) };
  }

  #baseSnapshot(history: SnapshotHistory<T>): Snapshot<T> | undefined {
    if (this.#snapshot !== undefined || this.#digest === undefined) return this.#snapshot;
    return history.find(this.#digest);
  }
}

function versionOf(number: bigint, digest: string): Version {
  return create(VersionSchema, { number, digest: Buffer.from(digest, "hex") });
}
