import type { JobDetail, JobFilter, ListedAttempt, ListedJob } from "../api.ts";
import { Link, parseBatchId, paths } from "./address.tsx";
import { useRead } from "./client.ts";
import { formatDuration } from "./format.ts";
import { formatClock, withLocalTimes } from "./text/dates.ts";
import { exactName } from "./text/exact-name.ts";
import { CancelParent, JobButtons, statesOf } from "./job-actions.tsx";
import { shortJobId } from "./jobs-page.tsx";
import { Banner, Empty, Facts, Page, Section } from "./layout.tsx";
import { mayBeOpen, Steps } from "./steps.tsx";
import { ResumeTenant } from "./tenants/tenant-actions.tsx";
import { TenantLink } from "./tenants/tenant-name.tsx";
import { NextTime, State, Time } from "./values.tsx";

export function JobPage({ id }: { readonly id: string }) {
  const reading = useRead("job", { id }, 2_000);
  return (
    <Page title={shortJobId(id)} kind="Job" reading={reading}>
      {(detail) => (
        <>
          <div class="card explanation">
            <State
              state={detail.state}
              schedule={detail.job?.schedule}
              isSleeping={detail.reasons.some(({ code }) => code === "SLEEPING")}
            />
            <div>
              {detail.reasons.map(({ code, text }) => (
                <p title={code}>
                  {withLocalTimes(text, detail.readAtMs, detail.job?.schedule?.timeZone)}
                </p>
              ))}
              {detail.scheduleNote !== undefined && <p class="muted">{detail.scheduleNote}</p>}
            </div>
            {detail.job !== undefined && (
              <Buttons {...detail} job={detail.job} onChange={reading.reload} />
            )}
          </div>
          {detail.job === undefined ? (
            <Empty title="Its attempts and payloads are hidden">{detail.withheld}</Empty>
          ) : (
            <Details {...detail} job={detail.job} onChange={reading.reload} />
          )}
          <p class="footnote">
            Id: <code class="command">{id}</code>
          </p>
        </>
      )}
    </Page>
  );
}

type DetailProps = JobDetail & { readonly job: ListedJob; readonly onChange: () => void };

function Buttons({ job, reasons, checkpoint, onChange, ...detail }: DetailProps) {
  const { id, demand, state, tenant = "" } = job;
  const batches = checkpoint?.steps?.filter((it) => it.type === "batch").filter(mayBeOpen) ?? [];
  return (
    <div class="buttons">
      {reasons.some(({ code }) => code === "TENANT_PAUSED") && (
        <ResumeTenant demand={demand} tenant={tenant} onEnd={onChange} />
      )}
      <JobButtons jobs={[job]} detail={detail} onEnd={onChange} />
      {batches.length > 0 && statesOf.cancel.includes(state) && (
        <CancelParent id={id} batches={batches} onEnd={onChange} />
      )}
    </div>
  );
}

/** It leaves out the labels and keys that the job does not have. */
function JobFacts({ job, nowMs }: { readonly job: ListedJob; readonly nowMs: number }) {
  const { demand, kind, batch, tenant, schedule } = job;
  const nextMs = schedule?.nextEpochMs;
  const { name, parent } = parseBatchId(batch ?? "") ?? {};
  const listLink = (text: string | undefined, filter: JobFilter) =>
    text && <Link href={paths.jobs({ demand, ...filter })}>{exactName(text)}</Link>;
  const keyLink = (key: string | undefined) => listLink(key, { key });
  const facts = [
    ["Demand", <Link href={paths.demand(demand)}>{demand}</Link>],
    ["Tenant", tenant && <TenantLink demand={demand} tenant={tenant} />],
    ["Kind", listLink(kind, { kind })],
    ["Batch", listLink(name, { batch })],
    ["Parent", parent && <Link href={paths.job(parent)}>{shortJobId(parent)}</Link>],
    ["Times", schedule && <code>{schedule.cron}</code>],
    ["Time zone", schedule?.timeZone],
    ["Next", nextMs && <NextTime atMs={nextMs} timeZone={schedule.timeZone} nowMs={nowMs} />],
    ["Added", <Time atMs={job.createdAtMs} nowMs={nowMs} />],
    ["Priority", job.priority === 10 ? "10, urgent" : job.priority],
    ["Cost", job.cost],
    ["Idempotency key", keyLink(job.idempotencyKey)],
    ["Ordering key", keyLink(job.orderingKey)],
    ["Unique key", keyLink(job.uniqueKey)],
  ] as const;
  return <Facts of={facts.filter(([, value]) => value !== undefined)} />;
}

function Details({ job, checkpoint, unsavedStep, readAtMs: nowMs, onChange }: DetailProps) {
  return (
    <>
      <JobFacts job={job} nowMs={nowMs} />
      {(checkpoint ?? unsavedStep) !== undefined && (
        <Steps of={checkpoint} unsaved={unsavedStep} nowMs={nowMs} onChange={onChange} />
      )}
      {job.schedule === undefined && (
        <Section title="Attempts" aside={<p class="footnote">{attemptsNote}</p>}>
          <Timeline {...job} />
        </Section>
      )}
      <Section title="Request and result">
        <Payloads key={`${job.state} ${checkpoint?.steps?.length}`} id={job.id} />
      </Section>
    </>
  );
}

const attemptsNote =
  "The last 10 failed, successful or running attempts are listed. The queue measures their times " +
  "when the worker's messages arrive, so load can distort them.";

const endWords = { running: "Running for", done: "Done after", failed: "Failed after" } as const;

function Timeline({ attempts, createdAtMs, demand }: ListedJob) {
  const entry = (attempt: ListedAttempt, index: number) => {
    const { worker, startAtMs, durationMs, end, code, message, stack, step } = attempt;
    const isLost = end === "failed" && [undefined, "APPLICATION_GONE"].includes(code);
    const before = attempts[index - 1];
    const sinceMs = before === undefined ? createdAtMs : before.startAtMs + before.durationMs;
    return (
      <li class={end}>
        <span class="clock">{formatClock(startAtMs)}</span>
        <div>
          <strong>
            {endWords[end]} {formatDuration(durationMs)}
          </strong>{" "}
          at <Link href={paths.jobs({ demand, worker })}>{worker}</Link>
          <span class="muted"> · began {formatDuration(startAtMs - sinceMs)} later</span>
          {step !== undefined && (
            <p>
              <span class="muted">{isLost ? "Last seen in" : "In"} the step</span> <bdi>{step}</bdi>
            </p>
          )}
          {(code !== undefined || message !== undefined) && (
            <p class="error">
              {code !== undefined && <Link href={paths.jobs({ demand, code })}>{code}</Link>}{" "}
              {message}
            </p>
          )}
          {stack !== undefined && (
            <details open class="stack">
              <summary>Stack trace</summary>
              <pre>{stack}</pre>
            </details>
          )}
        </div>
      </li>
    );
  };
  return (
    <ol class="card timeline">
      <li>
        <span class="clock">{formatClock(createdAtMs)}</span>
        <div>
          <strong>Added</strong>
        </div>
      </li>
      {attempts.map(entry)}
    </ol>
  );
}

function Payloads({ id }: { readonly id: string }) {
  const { value, failure } = useRead("payloads", { id });
  if (failure !== undefined) return <Banner failure={failure} />;
  if (value === undefined) return <p class="loading">Loading…</p>;
  const block = (title: string, text: string | undefined, absent = "") => (
    <div class="card prose">
      <h3>{title}</h3>
      {text === undefined ? <p class="muted">{absent}</p> : <pre>{text}</pre>}
    </div>
  );
  return (
    <div class="charts">
      {block(
        "Request",
        value.request,
        "The request was empty, or the queue has dropped it to free memory.",
      )}
      {block("Result", value.result, "The job has no result.")}
      {value.steps?.map(({ name, result }) => block(`Result of the step “${name}”`, result))}
      {value.cursor !== undefined && block("Cursor", value.cursor)}
    </div>
  );
}
