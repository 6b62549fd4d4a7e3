/** Finds and operates the controls of the console's page by their roles and names. */
import type { Locator, Page } from "playwright-core";
import { expect } from "vitest";
import { eventually } from "../../support/eventually.ts";

/** A way to operate a control. */
type Use = (control: Locator) => Promise<void>;

export const byMouse: Use = (control) => control.click();

/** Presses Tab until the control has the focus, and then the key that operates it. */
export const byKeyboard: Use = async (control) => {
  const { keyboard } = control.page();
  const focused = control.and(control.page().locator(":focus"));
  await control.waitFor();
  for (let presses = 0; (await focused.count()) === 0; presses++) {
    if (presses === 300) throw new Error(`Tab does not reach ${String(control)}`);
    await keyboard.press("Tab");
  }
  await keyboard.press((await control.getAttribute("type")) === "checkbox" ? "Space" : "Enter");
};

export function link(scope: Page | Locator, name: string | RegExp): Locator {
  return scope.getByRole("link", { name, exact: true }).first();
}

export function button(scope: Page | Locator, name: string | RegExp): Locator {
  return scope.getByRole("button", { name, exact: true });
}

export function rows(page: Page, table: string): Locator {
  return page.getByRole("region", { name: table, exact: true }).locator("tbody tr");
}

export async function expectText(locator: Locator, pattern: string | RegExp): Promise<void> {
  await eventually(async () => expect(await locator.innerText()).toMatch(pattern));
}
