/**
 * All ways in which a store differs from a queue in memory. `npm run generate:docs` writes them
 * into the pages. `lacks` names the behaviour in memory, for `needs` and `queue.has` in scenarios.
 */
export const differences = {
  postgres: [
    {
      subject: "latency",
      text:
        "A job of your own transaction starts up to 100 ms after the commit, or 1 s after an idle " +
        "minute. Both clients shorten that with hints through their sidecar, up to 64 a second.",
    },
    {
      subject: "ordering keys",
      text:
        "A job goes first if its transaction committed before the other one began. Transactions " +
        "that overlap have no order, unless both lock the same row before they add. A job " +
        "that has begun is never overtaken.",
    },
    {
      subject: "tenants",
      text:
        "More than 500 tenants of one priority take turns in the order of their names. If over " +
        "500 new tenants come within one round, the later ones wait for the next round.",
    },
    {
      subject: "tenants that are held back",
      text:
        "Paused tenants and those at a limit delay no other. Beside more than 500 of them, a job " +
        "whose transaction commits after 1,000 later adds may wait 2 ms for each such tenant.",
    },
    {
      subject: "calls that search",
      text:
        "Lists, counts, bulk changes and the status of a tenant take turns at one connection, by " +
        "Demand and by tenant. Beyond 1,000 of a Demand they are refused with `TOO_MANY_WAITERS`.",
    },
    {
      subject: "jobs that are due at once",
      text:
        "They become ready 250 at a time, and some of each tenant with them. If more than " +
        "2,000 tenants have delayed jobs, they take turns in that, in the order of their names.",
    },
    {
      subject: "schedules",
      text:
        "One that is due may wait behind its tenant's backlog or pause. Those that are due at once " +
        "become ready 100 at a time.",
    },
    {
      subject: "a kind without a worker",
      text:
        "Once workers have given back 100 jobs of a kind and run none, each job that they give " +
        "back stays delayed. One a second is offered again, and when it has run, the rest follow.",
    },
    {
      subject: "idempotency keys",
      text:
        "While an open transaction has added the same key, an add in SQL waits for it, and an " +
        "add through a sidecar fails with `QUEUE_AWAY` after a second. If one add came in SQL " +
        "and the other through a sidecar, only their keys are compared, and not their requests.",
    },
    {
      subject: "unique keys",
      lacks: "one id for merged adds",
      text:
        "Each add returns an id of its own, which leads to the job. The primary " +
        "[merges the adds](#unique-keys) a moment after their commits.",
    },
    {
      subject: "finished and dead jobs",
      lacks: "dropped outcomes",
      text:
        "They stay in their rows for their `maxAge`, however many there are. After that, or " +
        "after a discard, a wait for their result gets `UNKNOWN_JOB` instead of " +
        "`OUTCOME_DROPPED`.",
    },
    {
      subject: "`cancel` with an unknown id",
      lacks: "refused cancels",
      text:
        "It returns false, as for an old job. So it does for an add whose transaction has not " +
        "committed yet, and that job still runs.",
    },
    {
      subject: "size",
      lacks: "a full queue",
      text: "Only the disk limits the number of jobs, so no add is refused with `QUEUE_FULL`.",
    },
    {
      subject: "`queue.maxBytes`",
      text:
        "It limits only the jobs that the primary has in memory, including the running ones. A " +
        "value above 64 MiB has the same effect as 64 MiB. Running jobs may exceed it by as much " +
        "again, up to 16 MiB. Tenants share all that as they share a queue in memory, and " +
        "`heldBackBy` names `queue.maxBytes` for one that has all its part.",
    },
    {
      subject: "counts",
      text:
        "The counts of `spillway status` and of the metrics are a second old, and may take a " +
        "job for ready in its first 100 ms. With millions of rows they are up to a few minutes " +
        "old, and `status` then says how old. The call `counts` of a client reads the rows, and " +
        "so does the `status` of a tenant.",
    },
    {
      subject: "filters",
      text:
        "An index finds the jobs of a batch. It also finds those of a state, a kind, a tenant, an " +
        "idempotency key, a unique key or an ordering key that has fewer than " +
        "10,000 rows. Any other filter scans the rows of the Demand. A list that finds no full page in about " +
        "10 s fails with `QUEUE_AWAY`, so narrow its filter.",
    },
    {
      subject: "batches",
      text:
        "A parent can add a page of children while there is no primary. A page is never refused " +
        "for lack of room, because only the disk limits the queue.",
    },
  ],
  "python-test-mode": [
    {
      subject: "order",
      lacks: "scheduling",
      text:
        "Jobs that are due run by priority, and then in the order of their adds. Tenants do not " +
        "take turns, so a weight has no effect.",
    },
    {
      subject: "schedules",
      lacks: "a wall clock",
      text: "They follow the test's clock. An expression with `W` is refused.",
    },
    {
      subject: "runs of schedules",
      lacks: "runs that step aside",
      text: "A run that waits for the children of a paused tenant holds up the next one.",
    },
    {
      subject: "the Demand's settings",
      lacks: "manifests",
      text:
        "No manifest is read, so any name is a Demand, and there are no limits and " +
        "no backoff. A job that has failed is `ready` for the next run, unless its error has a " +
        "delay. To limit the attempts of all jobs, set the environment's `max_attempts`.",
    },
    {
      subject: "finished and dead jobs",
      lacks: "dropped outcomes",
      text: "They stay until the test ends. A wait for a discarded job gets `UNKNOWN_JOB`.",
    },
    {
      subject: "running jobs",
      lacks: "running jobs",
      text:
        "Functions run one at a time, inside `run`, `advance` or a wait for a result. The test " +
        "itself never sees a job that runs.",
    },
  ],
} as const;

type Store = keyof typeof differences;

export type Difference = Extract<(typeof differences)[Store][number], { lacks: string }>["lacks"];

export function lackedBy(store: Store): Difference[] {
  return differences[store].flatMap((it) => ("lacks" in it ? [it.lacks] : []));
}
