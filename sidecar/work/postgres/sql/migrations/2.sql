-- Version 1 was never released, so this migration need not serve its sidecars, and may rename.

alter table spillway.jobs rename column fairness_key to tenant;
alter view if exists spillway.loaded rename column fairness_key to tenant;
drop function if exists spillway.add;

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
drop function if exists spillway.scan, spillway.wake, spillway.next_unmerged_rows;
