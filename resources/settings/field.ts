/**
 * Describes a setting, or a group of settings, for validation by a sidecar and by the SDK.
 * Durations are in milliseconds and sizes in bytes.
 */
export type Field = {
  readonly name: string;
  /** @default false */
  readonly isRequired?: true;
} /** With `orPercentage`, it may also be a string such as `80%`, which stays a string. */ & (
  | (Amount & { readonly is: "number"; readonly isWhole: boolean; readonly orPercentage?: true })
  /** A string such as `5s` in a manifest. In settings it is a number, and its name ends in `Ms`. */
  | (Amount & { readonly is: "duration" })
  /** A string such as `64Mi` in a manifest, and a number in settings. */
  | (Amount & { readonly is: "bytes" })
  /** `Refuse` in a manifest, `refuse` in settings. */
  | { readonly is: "choice"; readonly of: readonly string[]; readonly otherwise?: string }
  | { readonly is: "flag"; readonly otherwise: boolean }
  | {
      readonly is: "text";
      readonly pattern: string;
      readonly maxLength: number;
      readonly otherwise?: string;
    }
  /** Empty if it is absent. */
  | { readonly is: "list"; readonly of: Field; readonly maxLength: number }
  | { readonly is: "group"; readonly fields: readonly Field[]; readonly isOptional?: true }
);

interface Amount {
  readonly min: number;
  readonly max: number;
  /** The default, if there is one. */
  readonly otherwise?: number;
  /** A sibling field that this one must not be less than. A default is raised to that value. */
  readonly notBelow?: string;
}

/** The fields of one kind of resource, and the type that they are parsed into. */
export interface Settings<T> {
  readonly fields: readonly Field[];
  /** Never set. It only carries the type. */
  readonly type?: T;
}
