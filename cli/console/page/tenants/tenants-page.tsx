import type { TenantList } from "../../api.ts";
import { Link, navigate, paths, takeFields } from "../address.tsx";
import { useRead } from "../client.ts";
import { Empty, Field, Page } from "../layout.tsx";
import { NoBusyTenants, tenantsIntervalMs, TenantTable } from "./tenant-table.tsx";

export function TenantsPage(props: { readonly demand: string; readonly query: URLSearchParams }) {
  const { demand, query } = props;
  const view = query.get("view") === "managed" ? "managed" : "busiest";
  const cursor = query.get("cursor") ?? undefined;
  const reading = useRead("tenants", { demand, view, cursor }, tenantsIntervalMs);
  const managed = (from?: string) => paths.tenants(demand, { view: "managed", cursor: from });
  const controls = (
    <div class="section-head">
      <nav class="tabs" aria-label="Lists">
        <Link href={paths.tenants(demand)} aria-current={view === "busiest" ? "page" : undefined}>
          Busiest
        </Link>
        <Link href={managed()} aria-current={view === "managed" ? "page" : undefined}>
          With settings or a pause
        </Link>
      </nav>
      <form
        class="filters"
        onSubmit={(event) => navigate(paths.tenant(demand, takeFields(event)["name"] ?? ""))}
      >
        <Field label="Any tenant, by its exact name">
          <input name="name" required maxLength={256} spellcheck={false} />
        </Field>
        <button type="submit">Open</button>
      </form>
    </div>
  );
  const list = ({ tenants }: TenantList) => {
    if (tenants.length > 0) return <TenantTable demand={demand} of={tenants} />;
    if (view === "busiest") return <NoBusyTenants />;
    return <Empty title="No settings or pauses">The Demand's limits apply to all tenants.</Empty>;
  };
  const kind = <Link href={paths.demand(demand)}>{demand}</Link>;
  return (
    <Page title="Tenants" kind={kind} reading={reading} controls={controls}>
      {(page) => (
        <>
          {list(page)}
          <div class="pager">
            {cursor !== undefined && <Link href={managed()}>First page</Link>}
            {page.next !== undefined && <Link href={managed(page.next)}>Next page</Link>}
          </div>
        </>
      )}
    </Page>
  );
}
