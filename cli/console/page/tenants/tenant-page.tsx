import type { TenantDetail, TenantRow } from "../../api.ts";
import { Link, paths } from "../address.tsx";
import { useRead } from "../client.ts";
import { withLocalTimes } from "../text/dates.ts";
import { jobColumns } from "../jobs-page.tsx";
import { Facts, NoneFound, Page, Section } from "../layout.tsx";
import { Table } from "../table.tsx";
import { PauseTenant, ResumeTenant } from "./tenant-actions.tsx";
import { filterOfTenant, tenantLabel } from "./tenant-name.tsx";
import { tenantNumbers, tenantsIntervalMs } from "./tenant-table.tsx";

export function TenantPage({ demand, name }: { readonly demand: string; readonly name: string }) {
  const reading = useRead("tenant", { demand, name }, tenantsIntervalMs);
  const change = { demand, tenant: name, onEnd: reading.reload };
  const filter = filterOfTenant(change);
  const { pause } = reading.value?.tenant ?? {};
  // A pause that ends by itself, such as a worker's, can be replaced by one that does not.
  const mayPause =
    reading.value !== undefined && (pause === undefined || pause.until !== undefined);
  const kind = (
    <>
      <Link href={paths.tenants(demand)}>Tenant</Link> of{" "}
      <Link href={paths.demand(demand)}>{demand}</Link>
    </>
  );
  const actions = mayPause && <PauseTenant {...change} isPaused={pause !== undefined} />;
  return (
    <Page title={tenantLabel(name)} kind={kind} reading={reading} actions={actions}>
      {({ tenant, ...detail }) => (
        <>
          {pause !== undefined && (
            <div class="banner warn pause">
              <PauseText {...pause} nowMs={detail.readAtMs} />
              <ResumeTenant {...change} />
            </div>
          )}
          <Facts
            isLarge
            of={tenantNumbers(demand).map(({ title, cell }) => [title, cell(tenant)])}
          />
          <Limits {...tenant} />
          <Section title="Settings" aside={<p class="footnote">Programs configure them.</p>}>
            <Settings {...tenant.settings} />
          </Section>
          <Section
            title="Newest jobs"
            aside={
              <div class="buttons">
                <Link href={paths.jobs({ ...filter, isSchedule: true })}>Its schedules</Link>
                <Link href={paths.jobs(filter)}>All its jobs</Link>
              </div>
            }
          >
            <Jobs {...detail} />
          </Section>
        </>
      )}
    </Page>
  );
}

function PauseText(props: NonNullable<TenantRow["pause"]> & { readonly nowMs: number }) {
  const { reason, since, until = "it is resumed", nowMs } = props;
  return (
    <p>
      <strong>Paused</strong> {withLocalTimes(`since ${since}, until ${until}.`, nowMs)}
      {reason !== "" && (
        <>
          <br />
          Reason: <bdi>{reason}</bdi>
        </>
      )}
    </p>
  );
}

function Limits({ heldBackBy }: TenantRow) {
  const limits = heldBackBy.filter((it) => it !== "tenant.pause");
  if (limits.length === 0) return null;
  return (
    <p class="footnote">
      Held back by <code>{limits.join(", ")}</code>
    </p>
  );
}

/** The numbers are not rounded, because people compare them with their own configuration. */
function Settings({ weight, maxRunning, rateLimit }: TenantRow["settings"]) {
  const inherited = <span class="muted">As in the Demand</span>;
  const rate =
    rateLimit &&
    `${rateLimit.perSecond} tokens/s, with a burst of ${rateLimit.burst ?? 1}. A job takes its cost, by default 1.`;
  return (
    <Facts
      of={[
        ["Weight", weight ?? <span class="muted">1, the default</span>],
        ["Most running jobs", maxRunning ?? inherited],
        ["Rate limit", rate ?? inherited],
      ]}
    />
  );
}

function Jobs({ jobs, readAtMs, silent }: Omit<TenantDetail, "tenant">) {
  if (jobs.length > 0) {
    const columns = jobColumns(jobs, readAtMs).filter(
      ({ title }) => title !== "Demand" && title !== "Tenant",
    );
    return <Table label="Jobs" columns={columns} rows={jobs} keyOf={({ id }) => id} />;
  }
  return (
    <NoneFound title="It has no jobs" isPartial={silent.length > 0}>
      A name must match exactly.
    </NoneFound>
  );
}
