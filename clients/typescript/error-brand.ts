/**
 * Makes `instanceof` accept the errors of every copy of this library. A process has several copies
 * if bundles contain their own, or if it both imports and requires the package.
 */
export function brandError(type: { readonly prototype: Error }, name: string): void {
  const brand = Symbol.for(`spillway.${name}`);
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      // A program's subclass inherits this method.
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === "object" && value !== null && brand in value;
    },
  });
}
