/** Rspress's theme, with Pagefind's search in place of its own. */
import { usePage, withBase } from "@rspress/core/runtime";
import { DocContent as OriginalContent } from "@rspress/core/theme-original";
import { type ComponentProps, createElement, type ReactElement } from "react";
import "./theme.css";

export * from "@rspress/core/theme-original";

/** The button in the top bar, and the dialog that it opens. Pagefind's script defines both. */
export function Search(): ReactElement {
  // Pagefind fills its elements, so React must not compare their children.
  const __html = `
    <pagefind-config bundle-path="${withBase("/pagefind/")}" base-url="${withBase("/")}"
      excerpt-length="20"></pagefind-config>
    <pagefind-modal-trigger placeholder="Search"></pagefind-modal-trigger>
    <pagefind-modal></pagefind-modal>`;
  return createElement("div", {
    className: "search",
    dangerouslySetInnerHTML: { __html },
    suppressHydrationWarning: true,
  });
}

/** These pages use the words of every guide, but seldom answer a user's question. */
const background = /^\/(decisions|background|architecture|changelog|contributing|operator|test)\b/;

/** Marks the text that Pagefind indexes, and lets it rank the background below the guides. */
export function DocContent(props: ComponentProps<typeof OriginalContent>): ReactElement {
  const weight = background.test(usePage().page.routePath) ? 0.2 : undefined;
  const marks = { "data-pagefind-body": "", "data-pagefind-weight": weight };
  return createElement("div", marks, createElement(OriginalContent, props));
}
