/**
 * The names by which a Demand and a Capability find each other.
 *
 * A protobuf contract has the full names of its two messages. A JSON contract has one name, and
 * both of its types are called `json:NAME`. No message can have a colon in its name, so the two
 * kinds never match. Routes, announcements, negotiation and status only compare these names, and
 * need not know of the two kinds.
 */

/** The type names of a contract's payloads. */
export interface ContractNames {
  /** Full name of the request message, or `json:NAME`. */
  readonly request: string;
  /** Full name of the response message, or `json:NAME`. */
  readonly response: string;
}

/** The syntax of NAME in `contract: { json: NAME }`. */
export const jsonNameForm = {
  pattern: /^[A-Za-z0-9][-._A-Za-z0-9]*$/,
  form: "a name of letters, digits, dots, hyphens and underscores, such as welcome-mail",
  maxLength: 128,
} as const;

const jsonPrefix = "json:";

/** Whether a value may be the name of a JSON contract. */
export function isJsonName(value: unknown): value is string {
  const { pattern, maxLength } = jsonNameForm;
  return typeof value === "string" && value.length <= maxLength && pattern.test(value);
}

/** The type names of a contract as a manifest or a program writes it. */
export function contractNames(contract: ContractNames | { readonly json: string }): ContractNames {
  if (!("json" in contract)) return { request: contract.request, response: contract.response };
  const name = `${jsonPrefix}${contract.json}`;
  return { request: name, response: name };
}

/** @returns NAME of a JSON contract, and undefined for a protobuf contract. */
export function jsonNameOf({ request }: ContractNames): string | undefined {
  return request.startsWith(jsonPrefix) ? request.slice(jsonPrefix.length) : undefined;
}

/** The port on which a sidecar serves its `sqs` contracts. It is that of ElasticMQ. */
export const defaultSqsPort = 9_324;
