/** The table of tenants, and its section on the page of their Demand. */
import { useRef } from "preact/hooks";
import type { TenantRow } from "../../api.ts";
import { Link, paths } from "../address.tsx";
import { useRead } from "../client.ts";
import { formatDuration, formatNumber } from "../format.ts";
import { Banner, Empty, Section } from "../layout.tsx";
import { type Column, Table } from "../table.tsx";
import { None, stateWords, Value } from "../values.tsx";
import { filterOfTenant, tenantLabel, TenantLink } from "./tenant-name.tsx";

/** On PostgreSQL each reading counts rows. */
export const tenantsIntervalMs = 10_000;

/** The numbers of a tenant: columns of the table, and the head of its own page. */
export function tenantNumbers(demand: string) {
  const countColumn = (state: keyof TenantRow["counts"]) => ({
    title: stateWords[state],
    cell: ({ name: tenant, counts: { [state]: count } }: TenantRow) => {
      const value = <Value of={count} isBad={state === "dead"} />;
      if (count === 0) return value;
      const label = `${formatNumber(count)} ${state} of the tenant ${tenantLabel(tenant)}`;
      return (
        <Link
          href={paths.jobs({ ...filterOfTenant({ demand, tenant }), state })}
          aria-label={label}
        >
          {value}
        </Link>
      );
    },
  });
  const oldestWait = ({ counts, oldestReadySeconds }: TenantRow) =>
    counts.ready === 0 ? <None /> : formatDuration(oldestReadySeconds * 1_000);
  return [
    ...(["ready", "delayed", "running", "dead"] as const).map(countColumn),
    { title: "Oldest wait", cell: oldestWait },
  ];
}

/** The settings that a tenant has, under their names in `configure`. */
function settingsText({ settings: { weight, maxRunning, rateLimit } }: TenantRow): string {
  return Object.entries({ weight, maxRunning, ...rateLimit })
    .flatMap(([name, value]) => (value === undefined ? [] : `${name}\u00a0${value}`))
    .join(", ");
}

function HeldBackBy({ pause, heldBackBy }: TenantRow) {
  const limits = heldBackBy.filter((it) => it !== "tenant.pause");
  if (pause === undefined && limits.length === 0) return <None />;
  return (
    <>
      {pause !== undefined && (
        <span class="clip medium" title={pause.reason}>
          <span class="badge delayed">Paused</span> <bdi class="muted">{pause.reason}</bdi>
        </span>
      )}
      {limits.map((limit) => (
        <code class="clip">{limit}</code>
      ))}
    </>
  );
}

export function TenantTable(props: { readonly demand: string; readonly of: readonly TenantRow[] }) {
  const { demand, of: tenants } = props;
  const columns: Column<TenantRow>[] = [
    {
      title: "Tenant",
      cell: ({ name }) => <TenantLink class="name clip medium" demand={demand} tenant={name} />,
    },
    ...tenantNumbers(demand).map((it) => ({ ...it, kind: "number" as const })),
    { title: "Held back by", cell: (row) => <HeldBackBy {...row} /> },
  ];
  if (tenants.some(settingsText)) {
    columns.push({ title: "Settings", kind: "text", cell: (it) => settingsText(it) || <None /> });
  }
  return <Table label="Tenants" columns={columns} rows={tenants} keyOf={({ name }) => name} />;
}

export function NoBusyTenants() {
  return <Empty title="No busy tenants">No job is ready or running.</Empty>;
}

/** The page of a Demand that has no tenants never reads them. */
export function BusiestTenants(props: { readonly demand: string; readonly isBusy: boolean }) {
  // The section stays, or the page would jump each time that the queue runs empty.
  const wasBusy = useRef(false);
  wasBusy.current ||= props.isBusy;
  if (!wasBusy.current) return null;
  return (
    <Section
      title="Busiest tenants"
      aside={<Link href={paths.tenants(props.demand)}>More tenants</Link>}
    >
      <TopTenants demand={props.demand} />
    </Section>
  );
}

function TopTenants({ demand }: { readonly demand: string }) {
  const { value, failure } = useRead("tenants", { demand, view: "top" }, tenantsIntervalMs);
  if (failure?.kind === "forbidden")
    return <Empty title="They are hidden">{failure.message}</Empty>;
  if (failure !== undefined) return <Banner failure={failure} />;
  if (value === undefined) return <p class="loading">Loading…</p>;
  if (value.tenants.length === 0) return <NoBusyTenants />;
  return <TenantTable demand={demand} of={value.tenants} />;
}
