/**
 * A contract is the request and response types of a route, resolved from a descriptor set or from
 * the name of a JSON contract. The node validates payloads with it, the HTTP API converts them, and
 * the two ends of a channel compare its hash.
 */
import { type ContractNames, jsonNameOf } from "../../runtime/pure/contract-names.ts";
import { contractHash, jsonContractHash } from "./contract-hash.ts";
import { type ContractFailure, readDescriptorSet } from "./contract-descriptors.ts";
import { createPayloadCodec, type PayloadCodec } from "./contract-payload.ts";
import { createJsonCodec } from "./json-payload.ts";

export interface ResolvedContract {
  readonly request: PayloadCodec;
  readonly response: PayloadCodec;
  /** The canonical hash, 32 bytes (contract-hash.ts). */
  readonly hash: Uint8Array;
  /** The encoded FileDescriptorSet of both messages. Empty for a JSON contract. */
  readonly descriptorSet: Uint8Array;
}

export type ContractResult =
  | { readonly ok: true; readonly contract: ResolvedContract }
  | { readonly ok: false; readonly failure: ContractFailure };

/**
 * Finds both messages in an encoded FileDescriptorSet (at most 256 KiB, including imports). A JSON
 * contract needs no set. Takes about 1 ms per 10 KiB, so cache the result.
 */
export function resolveContract(names: ContractNames, descriptorSet: Uint8Array): ContractResult {
  if (jsonNameOf(names) !== undefined) {
    const codec = createJsonCodec(names.request);
    const hash = jsonContractHash(names.request);
    const contract = { request: codec, response: codec, hash, descriptorSet: new Uint8Array() };
    return { ok: true, contract };
  }
  const read = readDescriptorSet(descriptorSet);
  if (!read.ok) return read;
  const request = read.registry.getMessage(names.request);
  const response = read.registry.getMessage(names.response);
  if (request === undefined || response === undefined) {
    const missing = request === undefined ? names.request : names.response;
    const known = [...read.registry]
      .filter((type) => type.kind === "message" && !type.typeName.startsWith("google.protobuf."))
      .map((type) => type.typeName);
    const shown = known.slice(0, 10).join(", ") + (known.length > 10 ? ", …" : "");
    const message = `there is no message ${missing} in the descriptor set. It has: ${shown}`;
    return { ok: false, failure: { code: "TYPE_UNKNOWN", message } };
  }
  const contract: ResolvedContract = {
    request: createPayloadCodec(request, read.registry),
    response: createPayloadCodec(response, read.registry),
    hash: contractHash(request, response),
    descriptorSet,
  };
  return { ok: true, contract };
}

export type { ContractFailure, ContractFailureCode } from "./contract-descriptors.ts";
export type { PayloadCodec, PayloadFailure, PayloadResult } from "./contract-payload.ts";
