import { SdkError } from "./sdk-error.ts";

const namePattern = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/;
const nameLimit = 63;

/**
 * The default name of a Demand or Capability: the request message's name without its package, in
 * kebab-case, at most 63 characters. `acme.v1.MyHTTPMessage` becomes `my-http-message`.
 */
export function defaultName(requestTypeName: string): string {
  const simple = requestTypeName.slice(requestTypeName.lastIndexOf(".") + 1);
  return simple
    .replace(/([a-z0-9])([A-Z])/g, "$1-$2")
    .replace(/([A-Z])([A-Z][a-z])/g, "$1-$2")
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, "-")
    .slice(0, nameLimit)
    .replace(/^-+|-+$/g, "");
}

/** @throws {SdkError} `INVALID_OPTION` if the name would not be valid in a manifest. */
export function checkName(name: string): string {
  if (!namePattern.test(name) || name.length > nameLimit) {
    throw new SdkError(
      "INVALID_OPTION",
      `name is "${name.slice(0, 80)}". Use at most ${nameLimit} characters: a-z, 0-9 and -, ` +
        "with a letter or digit at the start and the end.",
    );
  }
  return name;
}
