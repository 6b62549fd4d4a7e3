import type { TenantList } from "../../api.ts";
import { Link, navigate, paths, takeFields } from "../address.tsx";
import { useRead } from "../client.ts";
import { Empty, Field, NoneFound, Page } from "../layout.tsx";
import { NoBusyTenants, tenantsIntervalMs, TenantTable } from "./tenant-table.tsx";

export function TenantsPage(props: { readonly demand: string; readonly query: URLSearchParams }) {
  const { demand, query } = props;
  const view = (["managed", "dead"] as const).find((it) => it === query.get("view")) ?? "busiest";
  const cursor = query.get("cursor") ?? undefined;
  // The list of dead jobs costs too much to read it again and again.
  const intervalMs = view === "dead" ? undefined : tenantsIntervalMs;
  const reading = useRead("tenants", { demand, view, cursor }, intervalMs);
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
        <Link
          href={paths.tenants(demand, { view: "dead" })}
          aria-current={view === "dead" ? "page" : undefined}
        >
          With dead jobs
        </Link>
      </nav>
      <form
        class="filters"
        onSubmit={(event) => navigate(paths.tenant(demand, takeFields(event)["name"] ?? ""))}
      >
        <Field label="Any tenant, by its exact name">
          <input name="name" required spellcheck={false} />
        </Field>
        <button type="submit">Open</button>
      </form>
    </div>
  );
  const list = ({ tenants, silent }: TenantList) => {
    if (tenants.length > 0) return <TenantTable demand={demand} of={tenants} />;
    if (view === "busiest") return <NoBusyTenants />;
    if (view === "dead") {
      return (
        <NoneFound title="No dead jobs" isPartial={silent.length > 0}>
          No tenant has one.
        </NoneFound>
      );
    }
    return <Empty title="No settings or pauses">The Demand's limits apply to all tenants.</Empty>;
  };
  const kind = <Link href={paths.demand(demand)}>{demand}</Link>;
  return (
    <Page title="Tenants" kind={kind} reading={reading} controls={controls}>
      {(page) => (
        <>
          {list(page)}
          {view === "dead" && (
            <p class="footnote">
              These are up to 100 tenants of the 1,000 newest dead jobs.{" "}
              <Link href={paths.jobs({ demand, state: "dead" })}>All dead jobs</Link>
            </p>
          )}
          <div class="pager">
            {cursor !== undefined && <Link href={managed()}>First page</Link>}
            {page.next !== undefined && <Link href={managed(page.next)}>Next page</Link>}
          </div>
        </>
      )}
    </Page>
  );
}
