/** Finds protovalidate rules in contracts. Their authors must know that nothing checks them. */
import { createFileRegistry, type DescMessage, fromBinary, type Message } from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import type { Capability, Demand } from "../../resources/index.ts";
import type { Resolved } from "./contracts.ts";

/** The field number of the options `buf.validate.message`, `.oneof` and `.field`. */
const rulesOptionNumber = 1_159;

/** One sentence for each resource whose request or response has rules, at any depth. */
export function uncheckedRuleWarnings(all: readonly Resolved<Demand | Capability>[]): string[] {
  return all.flatMap(({ resource, document, descriptorSet }) => {
    if ("json" in resource.spec.contract || descriptorSet === undefined) return [];
    const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, descriptorSet.content));
    const { request, response } = resource.spec.contract;
    const roots = [request, response].flatMap((name) => registry.getMessage(name) ?? []);
    const first = [...reachableFrom(roots)].find(hasRules);
    if (first === undefined) return [];
    const { line } = document.positionOf(["spec", "contract"], "key");
    return (
      `${document.file}:${line}: the contract of ${resource.kind} ${resource.metadata.name} has ` +
      `buf.validate rules, for example in ${first.typeName}. Spillway does not check them. Check ` +
      "them in your program."
    );
  });
}

function reachableFrom(roots: readonly DescMessage[]): Set<DescMessage> {
  const reached = new Set(roots);
  for (const { fields } of reached) {
    for (const { message } of fields) if (message !== undefined) reached.add(message);
  }
  return reached;
}

function hasRules(message: DescMessage): boolean {
  const isRuled = (options: Message | undefined): boolean =>
    options?.$unknown?.some(({ no }) => no === rulesOptionNumber) === true;
  return [message, ...message.oneofs, ...message.fields].some((it) => isRuled(it.proto.options));
}
