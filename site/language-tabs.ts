/**
 * A plugin for remark. A TypeScript block that is directly followed by a Python block becomes two
 * tabs. A paragraph such as "`photos.ts`:" before either block becomes that block's title.
 */

/** A node of Markdown's syntax tree (mdast), as far as it matters here. */
export interface MarkdownNode {
  readonly type: string;
  readonly value?: string;
  readonly lang?: string | null;
  readonly meta?: string | null;
  readonly name?: string;
  readonly attributes?: readonly object[];
  children?: MarkdownNode[];
}

/** @returns the file name, if the node is a paragraph that says nothing else. */
function captionOf(node: MarkdownNode | undefined): string | undefined {
  const [name, colon, ...rest] = node?.type === "paragraph" ? (node.children ?? []) : [];
  const isCaption = name?.type === "inlineCode" && colon?.value === ":" && rest.length === 0;
  return isCaption ? name.value : undefined;
}

/** @returns the block of this language that begins at `start`, and the index after it. */
function blockAt(nodes: readonly MarkdownNode[], start: number, language: string) {
  const caption = captionOf(nodes[start]);
  const index = caption === undefined ? start : start + 1;
  const code = nodes[index];
  if (code?.type !== "code" || code.lang !== language) return undefined;
  const block = caption === undefined ? code : { ...code, meta: `title="${caption}"` };
  return { block, end: index + 1 };
}

function element(name: string, [key, value]: [string, string], children: MarkdownNode[]) {
  const attributes = [{ type: "mdxJsxAttribute", name: key, value }];
  return { type: "mdxJsxFlowElement", name, attributes, children };
}

function makeTabs({ children: nodes = [] }: MarkdownNode): void {
  for (const [start, node] of nodes.entries()) {
    const first = blockAt(nodes, start, "ts");
    const second = first && blockAt(nodes, first.end, "python");
    if (first === undefined || second === undefined) {
      makeTabs(node);
      continue;
    }
    const tabs = [
      element("div", ["label", "TypeScript"], [first.block]),
      element("div", ["label", "Python"], [second.block]),
    ];
    // All tabs of one group show the same choice, which the browser stores.
    nodes.splice(start, second.end - start, element("Tabs", ["groupId", "language"], tabs));
  }
}

/** The plugin. It needs the component `Tabs`. */
export function languageTabs(): (tree: MarkdownNode) => void {
  return makeTabs;
}
