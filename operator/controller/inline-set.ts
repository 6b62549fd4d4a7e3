import { type ApiClient, ApiError, type ApiObject, resourceType } from "../kubernetes/index.ts";
import { capabilities, demands } from "./cached-resource.ts";
import type { ContractOwner } from "./contract-resolver.ts";

interface Described extends ApiObject {
  readonly spec?: {
    readonly contract?: { readonly schema?: { readonly descriptorSet?: string } };
  };
}

/**
 * Fetches the current inline descriptor set of a resource, which is too large to be cached. It uses
 * a list, because the operator has no permission to get resources.
 * @throws {ApiError} `NOT_FOUND` if it has none any more. The watch will report that change.
 */
export async function readInlineSet(
  client: Pick<ApiClient, "list">,
  { kind, namespace, name }: ContractOwner,
  signal: AbortSignal,
): Promise<string> {
  const type = resourceType<Described>(kind === demands.kind ? demands : capabilities);
  const query = { namespace, fieldSelector: `metadata.name=${name}` };
  const { items } = await client.list(type, query, { signal });
  const found = items.find(({ metadata }) => metadata.name === name);
  const text = found?.spec?.contract?.schema?.descriptorSet;
  if (text !== undefined) return text;
  throw new ApiError("NOT_FOUND", `${kind} ${namespace}/${name} holds no descriptors any more`);
}
