-- Spillway's queues. Only the function spillway.add is public: the rest may change in any release.

-- The open states come first. A `dropped` row has only its keys left. An add with a unique key is
-- `unmerged` at first. Then it becomes a job, or is `merged` into one.
create type spillway.state as enum ('unmerged', 'ready', 'delayed', 'blocked', 'running',
  'done', 'dead', 'cancelled', 'expired', 'merged', 'dropped');

create sequence spillway.row_ids;

-- An id is random, so that it names no other Demand when a sidecar's address is changed.
create table spillway.demands (
  id int primary key default floor(random() * 2147483647),
  name text not null unique,
  owner text, -- null until a sidecar registers it
  queue_id bigint not null,
  default_deadline interval
);

-- This is apart from `demands`, so that an add never reads a row that changes every second.
create table spillway.terms (
  demand int primary key references spillway.demands on delete cascade,
  term bigint not null default 0,
  node text,
  incarnation bigint,
  expires_at timestamptz not null default 'epoch',
  server text -- the spillway.server() that has granted it
) with (fillfactor = 10);

-- Holds, pauses and schedules. `job` is the last one that a schedule has added.
create table spillway.records (
  demand int references spillway.demands on delete cascade,
  sequence bigint,
  recorded_at timestamptz not null,
  job bigint,
  record bytea not null,
  primary key (demand, sequence)
);

-- `parent` is the row of the job that adds the batch, if that is of the same Demand.
create table spillway.batches (
  demand int references spillway.demands on delete cascade,
  id text collate "C",
  parent bigint,
  pages bigint not null default 0,
  added bigint not null default 0,
  done bigint not null default 0,
  dead bigint not null default 0,
  cancelled bigint not null default 0,
  expired bigint not null default 0,
  -- It has whole seconds, so that most updates of a busy batch change no index.
  moved_at timestamptz not null default date_trunc('second', now()),
  is_sealed boolean not null default false,
  was_cancelled boolean not null default false,
  is_saved boolean not null default false,
  cursor bytea,
  primary key (demand, id)
) with (fillfactor = 50);

-- The condition is always true. It keeps a lookup by id from using this index.
create index if not exists by_move on spillway.batches (demand, is_saved, moved_at)
  where moved_at is not null;

-- There is no foreign key, because each add would lock its Demand's row.
create table spillway.jobs (
  row_id bigint primary key,
  -- Its place within its ordering key, which is 0 once it has had a lease. Or its place within its
  -- unique key, which is null once it is superseded.
  position bigint,
  merged_into bigint, -- the job of a merged add, which is never merged itself
  newest_add bigint, -- the add that was last merged into this job
  sequence bigint, -- the primary's number for it, at the last change
  ready_at timestamptz not null,
  state_at timestamptz, -- delayed: when it is due. dropped: when it is deleted. Else its last change
  recorded_at timestamptz not null, -- the durations in `record` count from this time
  since_at timestamptz, -- when an open row that has changed last failed, or else was added
  added_at timestamptz, -- only with a receipt, an idempotency key or a unique key
  released_at timestamptz, -- with a unique key: when the end of its last lease was written
  deadline_at timestamptz,
  run_at timestamptz,
  demand int not null,
  state spillway.state not null,
  contract_tag int, -- null if the request is JSON that no sidecar has checked
  priority smallint not null check (priority between 0 and 9),
  is_retry boolean, -- it was delayed by a failure or a hold, and not by its program
  keeps_existing boolean,
  secret bytea not null,
  kind text collate "C",
  unserved_kind text collate "C", -- its kind, or `*` for none, if it waits for a worker with it
  batch text collate "C",
  fairness_key text collate "C" not null,
  ordering_key text collate "C",
  idempotency_key text collate "C",
  unique_key text collate "C",
  digest text,
  receipt text collate "C", -- the producer and the number of a sidecar's add
  options jsonb, -- the fields of spillway.app.v1.AddOptions that have no column
  code text collate "C", -- of its failure, or with a `pattern` of that failure's message group
  pattern text,
  request bytea check (octet_length(request) <= 16646144),
  record bytea -- a spillway.queues.v1.Job. Null until the first change
) with (
  autovacuum_vacuum_scale_factor = 0.02,
  autovacuum_vacuum_threshold = 20000,
  vacuum_index_cleanup = on,
  vacuum_truncate = off
);

-- Tools that repair sequences after logical replication find them by their columns.
alter sequence spillway.row_ids owned by spillway.jobs.row_id;

create index if not exists by_lane on spillway.jobs (demand, priority, fairness_key, ready_at, row_id)
  where state = 'ready';
create index if not exists by_due on spillway.jobs (demand, coalesce(unserved_kind, ''), priority, state_at)
  where state = 'delayed';
create index if not exists by_state on spillway.jobs (demand, state, state_at)
  where state not in ('ready', 'delayed');
create index if not exists by_unmerged on spillway.jobs (demand, priority, ready_at)
  where state = 'unmerged';
create index if not exists by_order on spillway.jobs (demand, ordering_key, position)
  where ordering_key is not null and state < 'done';
create index if not exists by_ended_order on spillway.jobs (demand, ordering_key, position)
  where ordering_key is not null and state >= 'done';
create index if not exists by_unique_key on spillway.jobs (demand, unique_key, state, position)
  where unique_key is not null;
create index if not exists by_deadline on spillway.jobs (demand, deadline_at)
  where deadline_at is not null and state < 'running';
create index if not exists by_kind on spillway.jobs (demand, kind, state)
  where kind is not null and state between 'ready' and 'expired';
-- With a plain `row_id`, the planner could take the order from the primary key, and scan all rows. With
-- a plain `demand`, it could use this index for any statement.
create index if not exists by_demand on spillway.jobs ((demand + 0), (row_id + 0));
create index if not exists by_open_batch on spillway.jobs (demand, batch, (row_id + 0))
  where batch is not null and state < 'done';
create index if not exists by_ended_batch on spillway.jobs (demand, batch, (row_id + 0))
  where batch is not null and state >= 'done';
create unique index if not exists by_key on spillway.jobs (demand, idempotency_key, coalesce(kind, ''))
  where idempotency_key is not null;
create unique index if not exists by_receipt on spillway.jobs (demand, receipt)
  where receipt is not null;
