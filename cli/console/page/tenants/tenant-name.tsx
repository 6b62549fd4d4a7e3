/** A tenant's name is any text that a program has chosen. */
import type { JobFilter, TenantName } from "../../api.ts";
import { Link, paths } from "../address.tsx";
import { exactName } from "../text/exact-name.ts";

export function tenantLabel(name: string): string {
  return name === "" ? "(no tenant)" : exactName(name);
}

/** Selects the jobs of a tenant on the Jobs page. */
export function filterOfTenant({ demand, tenant }: TenantName): JobFilter {
  return tenant === "" ? { demand, noTenant: true } : { demand, tenant };
}

export function TenantLink({ demand, tenant, ...props }: TenantName & { readonly class?: string }) {
  const label = tenantLabel(tenant);
  return (
    <Link class={props.class} href={paths.tenant(demand, tenant)} title={label}>
      <bdi class={tenant === "" ? "unknown" : undefined}>{label}</bdi>
    </Link>
  );
}
