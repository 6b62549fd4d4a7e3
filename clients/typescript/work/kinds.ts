/** The types with which the compiler checks a request against its kind. */
import type { JobOptions } from "./job-options.ts";

declare const functions: unique symbol;

/**
 * The type argument of a Demand whose jobs have kinds. Each add must then name a kind and have its
 * request, and gets its result. No value has this type.
 * @typeParam Functions the type of the Capability's object of functions, or a hand-written one.
 * @example
 * const photos = new Demand<Kinds<{ resize(photo: Photo): Size }>>("photos");
 * const { width } = await photos.addAndWait({ id }, { kind: "resize" });
 */
export interface Kinds<Functions> {
  readonly [functions]: Functions;
}

/** The names of the kinds. */
export type KindName<Functions> = keyof Functions & string;

/** The request that the function of a kind takes. */
export type KindRequest<Work> = Work extends (request: infer Req, context: never) => unknown
  ? Req
  : never;

/** The result that the function of a kind returns. */
export type KindResult<Work> = Work extends (...given: never) => infer Res ? Awaited<Res> : never;

/** The options of a job, which must name its kind. */
export type KindOptions<Kind, Options = JobOptions> = Options & { readonly kind: Kind };

/**
 * No further arguments. With `Kinds` it asks for an impossible one, so the compiler sets this
 * overload aside. It then reports a wrong kind or request itself, and not that no overload matches.
 * The condition is written so that it also holds for a `Req` that is a type parameter.
 */
export type WithoutKinds<Req> = [Req & object] extends [object & { readonly [functions]?: never }]
  ? []
  : [never];

/** The request of any job of a Demand. With kinds, it is the union of their requests. */
export type AnyRequest<Req> =
  Req extends Kinds<infer Functions> ? KindRequest<Functions[keyof Functions]> : Req;
