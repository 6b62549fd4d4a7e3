/** A history of calls about sessions, as the programs saw it. check/main.go reads the same JSON. */

/** A call and its result. Each written value is unique, and `null` stands for "no session". */
export type Action =
  | { readonly kind: "get"; readonly value: string | null }
  | {
      readonly kind: "put";
      readonly value: string;
      /** @default it does not expire */
      readonly ttlMs?: number | undefined;
      readonly isTagged?: boolean;
    }
  /** Compare-and-set. */
  | {
      readonly kind: "cas";
      readonly expected: string | null;
      readonly value: string;
      readonly succeeded: boolean;
    }
  | { readonly kind: "delete" }
  | { readonly kind: "touch"; readonly ttlMs: number; readonly succeeded: boolean }
  /** Deletes the session if it is tagged. */
  | { readonly kind: "revoke" }
  /**
   * A write that fails if the key is revoked, or if it has a tag that is barred. A key that gets
   * these has no other writes. sidecar/sessions/protocol/retained-tags.ts explains the rules.
   */
  | {
      readonly kind: "save";
      readonly value: string;
      readonly isTagged: boolean;
      readonly renews: boolean;
      readonly succeeded: boolean;
    }
  /** Revokes the key if it has the tag, and bars the tag if the key retains it. */
  | { readonly kind: "bar" };

/** A call. One that surely had no effect and no result is left out of the history. */
export type Operation = Action & {
  readonly key: string;
  readonly client: string;
  readonly startMs: number;
  /** Null: its outcome is unknown. It may succeed at any later time, or never. */
  readonly endMs: number | null;
};

/** A call of a real program. */
export type RecordedOperation = Operation & {
  /** The front from whose shared memory it was read, if that is known. */
  readonly hitAt?: string | undefined;
};

/** The monotonic clock that all processes of a machine share, ms. */
export function machineNowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
