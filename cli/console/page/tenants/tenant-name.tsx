/** A tenant's name is any text that a program has chosen. */
import type { TenantName } from "../../api.ts";
import { Link, paths } from "../address.tsx";

/** A browser would show nothing of an empty name, or of the spaces at the ends of one. */
export function tenantLabel(name: string): string {
  if (name === "") return "(no tenant)";
  return name === name.trim() ? name : `“${name}”`;
}

export function TenantLink({ demand, tenant, ...props }: TenantName & { readonly class?: string }) {
  const label = tenantLabel(tenant);
  return (
    <Link class={props.class} href={paths.tenant(demand, tenant)} title={label}>
      <bdi class={tenant === "" ? "unknown" : undefined}>{label}</bdi>
    </Link>
  );
}
