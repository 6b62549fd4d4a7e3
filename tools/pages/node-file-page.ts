/** docs/node-file.md, made from the schema of a node's file. */
import { schemas } from "../../resources/index.ts";
import type { Json } from "../../test/support/manifests.ts";
import { table } from "./page-table.ts";
import { fieldHead, fieldRows } from "./resources-page.ts";

export function nodeFilePage(made: string): string {
  const document: Json = schemas.node.document;
  return `${made}

# The file of \`spillway run\`

It describes one node. [Without Kubernetes](without-kubernetes.md) has examples. Paths are relative to the file.

${table(fieldHead, fieldRows(document, "", "").slice(1))}
`;
}
