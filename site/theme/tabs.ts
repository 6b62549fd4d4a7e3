/** Rspress gives every page this component, under the name of this file: `Tabs`. */
import { Tabs as OriginalTabs } from "@rspress/core/theme";
import { cloneElement, createElement, type ReactElement, type ReactNode } from "react";

interface TabsProps {
  readonly groupId: string;
  readonly children: readonly ReactElement<{ label: ReactNode }>[];
}

/** Makes each label a button, because the keyboard cannot reach Rspress's own labels. */
function Tabs({ groupId, children }: TabsProps): ReactElement {
  const tabs = children.map((tab, key) => {
    const label = createElement("button", { type: "button" }, tab.props.label);
    return cloneElement(tab, { key, label });
  });
  return createElement(OriginalTabs, { groupId, children: tabs });
}

export { Tabs as default };
