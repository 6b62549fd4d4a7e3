-- Version 1 was never released, so this migration need not serve its sidecars, and may rename.

alter table spillway.jobs rename column fairness_key to tenant;
alter view if exists spillway.loaded rename column fairness_key to tenant;

-- A routine must be dropped to rename an argument. The view depends on the two that stay.
do $$
declare
  routines text := (select string_agg(oid::regprocedure::text, ', ') from pg_proc
    where pronamespace = 'spillway'::regnamespace and proname not in ('in_ms', 'to_us'));
begin
  if routines is not null then execute 'drop routine ' || routines; end if;
end $$;

-- Due rows and unmerged adds are found by their lanes. A delayed row without a tenant is in only one
-- of these indexes. With `tenant <> ''` as its column, the planner could use it for a lane too.
drop index if exists spillway.by_due, spillway.by_unmerged;
create index if not exists by_due_time on spillway.jobs
  (demand, coalesce(unserved_kind, ''), (tenant = ''), priority, state_at) where state = 'delayed';
create index if not exists by_due_lane on spillway.jobs
  (demand, coalesce(unserved_kind, ''), priority, tenant, state_at)
  where state = 'delayed' and tenant <> '';
create index if not exists by_unmerged_lane on spillway.jobs (demand, priority, tenant, ready_at)
  where state = 'unmerged';

-- Keys belong to their tenant. It follows the key, so that a filter finds a key in all tenants.
drop index spillway.by_key, spillway.by_unique_key, spillway.by_order, spillway.by_ended_order;
create unique index if not exists by_key on spillway.jobs (demand, idempotency_key, tenant, coalesce(kind, ''))
  where idempotency_key is not null;
create index if not exists by_unique_key on spillway.jobs (demand, unique_key, state, tenant, position)
  where unique_key is not null;
create index if not exists by_order on spillway.jobs (demand, ordering_key, tenant, position)
  where ordering_key is not null and state < 'done';
create index if not exists by_ended_order on spillway.jobs (demand, ordering_key, tenant, position)
  where ordering_key is not null and state >= 'done';

-- No write would free a row that has waited only for the jobs of other tenants.
update spillway.jobs set state = 'ready' where state = 'blocked' and row_id in (
  (select distinct on (demand, ordering_key, tenant) row_id from spillway.jobs
    where ordering_key is not null and state < 'done'
    order by demand, ordering_key, tenant, position)
  union all
  (select distinct on (demand, unique_key, tenant, kind) row_id from spillway.jobs
    where unique_key is not null and state between 'ready' and 'running'
    order by demand, unique_key, tenant, kind, position));

-- No other statement has this condition, so none can use this index instead of its own.
create index if not exists by_tenant on spillway.jobs (demand, tenant, state) where octet_length(tenant) > 0;

-- A record was a spillway.queues.v1.Job, and is now a Record. Holds and pauses are dropped. Schedules
-- are jobs now, and the next primary adds those of the manifest.
delete from spillway.records;
alter table spillway.records drop column job;
