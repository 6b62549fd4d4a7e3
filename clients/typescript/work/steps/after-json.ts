/**
 * The type of a value after `JSON.stringify` and `JSON.parse`. A `Date` is a string, and methods
 * are gone. A `Map` or a `Set` is refused.
 */
export type AfterJson<Value> = unknown extends Value
  ? Value
  : Value extends string | number | boolean | null | undefined | void
    ? Value
    : Value extends { toJSON(): infer Json }
      ? AfterJson<Json>
      : Value extends bigint | symbol | CallableFunction
        ? never
        : Value extends readonly unknown[]
          ? ArrayAfterJson<Value>
          : ObjectAfterJson<Value>;

/** See {@link AfterJson}. An element that is undefined becomes null. */
export type ArrayAfterJson<Value extends readonly unknown[]> = number extends Value["length"]
  ? ElementAfterJson<Value[number]>[]
  : { [Index in keyof Value]: ElementAfterJson<Value[Index]> };

/** See {@link AfterJson}. */
export type ElementAfterJson<Value> = Value extends undefined | void ? null : AfterJson<Value>;

/** See {@link AfterJson}. */
export type ObjectAfterJson<Value> = Value extends
  | ReadonlyMap<unknown, unknown>
  | ReadonlySet<unknown>
  | ArrayBuffer
  | RegExp
  ? never
  : Value extends ArrayBufferView
    ? object
    : {
        [Key in keyof Value as Value[Key] extends CallableFunction
          ? never
          : Exclude<Key, symbol>]: AfterJson<Value[Key]>;
      };
