/** Every view and filter is stored in the URL, so that back, reload and bookmarks work. */
import type { ComponentChildren, TargetedSubmitEvent } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { JobFilter } from "../api.ts";
import { queryString } from "./client.ts";

export const paths = {
  demand: (name: string) => `/demands/${encodeURIComponent(name)}`,
  tenants: (
    demand: string,
    query: { readonly view?: "managed" | "dead"; readonly cursor?: string } = {},
  ) => `/demands/${encodeURIComponent(demand)}/tenants${queryString(query)}`,
  /** A name may be empty or `..`, so it cannot be a part of the path. */
  tenant: (demand: string, name: string) =>
    `/demands/${encodeURIComponent(demand)}/tenant${queryString({ name })}`,
  job: (id: string) => `/jobs/${encodeURIComponent(id)}`,
  jobs: (filter: JobFilter & { readonly cursor?: string }) => `/jobs${queryString(filter)}`,
};

/** A batch's id is `LEVEL.JOB_ID.GENERATION.NAME`, with the job id of its parent. */
export function parseBatchId(id: string): { parent: string; name: string } | undefined {
  const [, parent, name] = /^\d\.([-\w]+)\.\d+\.(.+)$/.exec(id) ?? [];
  return parent === undefined || name === undefined ? undefined : { parent, name };
}

export function navigate(address: string): void {
  history.pushState(null, "", address);
  dispatchEvent(new PopStateEvent("popstate"));
}

/** The current address. The component is rendered again when it changes. */
export function useAddress(): URL {
  const [href, setHref] = useState(location.href);
  useEffect(() => {
    const update = (): void => setHref(location.href);
    addEventListener("popstate", update);
    return () => removeEventListener("popstate", update);
  }, []);
  return new URL(href);
}

/** A link within the console. With a modifier key it opens a tab, as any link does. */
export function Link(props: {
  readonly href: string;
  readonly children: ComponentChildren;
  readonly class?: string;
  readonly title?: string;
  readonly "aria-label"?: string;
  readonly "aria-current"?: "page" | undefined;
}) {
  const follow = (event: MouseEvent): void => {
    if (event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    navigate(props.href);
  };
  return <a {...props} onClick={follow} />;
}

/** Stops the submission of a form, and returns its fields. A space may be a part of a name. */
export function takeFields(event: TargetedSubmitEvent<HTMLFormElement>): Record<string, string> {
  event.preventDefault();
  const fields = [...new FormData(event.currentTarget)];
  return Object.fromEntries(fields.map(([name, it]) => [name, typeof it === "string" ? it : ""]));
}

/** A form whose fields are the query of the address. They follow it, also after Back. */
export function AddressForm(props: {
  readonly onSubmit: (fields: Record<string, string>) => void;
  readonly children: ComponentChildren;
}) {
  const { href, searchParams } = useAddress();
  const form = useRef<HTMLFormElement>(null);
  useLayoutEffect(() => {
    for (const input of form.current?.querySelectorAll("input") ?? []) {
      const value = searchParams.get(input.name);
      if (input.type === "checkbox") input.checked = value === input.value;
      else input.value = value ?? "";
    }
  }, [href]);
  return (
    <form ref={form} class="filters" onSubmit={(event) => props.onSubmit(takeFields(event))}>
      {props.children}
    </form>
  );
}
