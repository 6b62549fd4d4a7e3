import type { ApiObject } from "./resource-type.ts";

/** One event of a watch. */
export type WatchEvent<T extends ApiObject> =
  /** An object was added or modified. The stream does not always distinguish the two. */
  | { readonly type: "upserted"; readonly object: T }
  | { readonly type: "removed"; readonly object: T }
  /** Everything up to this version was sent. */
  | {
      readonly type: "bookmark";
      readonly resourceVersion: string;
      /** Whether it ends a streamed list. */
      readonly initialEventsEnd: boolean;
    }
  /** An event was skipped because its line was too long. Its object is unknown. */
  | { readonly type: "tooLong" };
