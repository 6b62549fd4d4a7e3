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

-- Returns the bytes of a field of a protobuf message, without its tag and its length.
create function spillway.field(message bytea, wanted int) returns bytea language plpgsql strict as $$
declare
  at int := 0;
  tag bigint;
  number bigint;
  shift int;
begin
  while at < length(message) loop
    number := 0;
    shift := 0;
    loop
      number := number | ((get_byte(message, at) & 127)::bigint << shift);
      shift := shift + 7;
      at := at + 1;
      exit when get_byte(message, at - 1) < 128;
    end loop;
    -- The varint was a tag, or else the length or the value that follows one.
    if tag is null then
      tag := number;
      continue when tag & 7 in (0, 2);
    end if;
    number := case tag & 7 when 0 then 0 when 1 then 8 when 2 then number else 4 end;
    if tag >> 3 = wanted then return substr(message, at + 1, number::int); end if;
    at := at + number;
    tag := null;
  end loop;
  return null;
end $$;

-- Encodes a field of up to 16,383 bytes, or with `is_double` one of 8.
create function spillway.encoded(number int, value bytea, is_double boolean default false) returns bytea
language sql
return case when is_double
  then substr(int4send(number * 8 + 1), 4) || coalesce(value, int8send(0))
  else substr(int4send(((number * 8 + 2) << 16) | ((length(value) & 127 | 128) << 8) | (length(value) >> 7)), 2)
    || value end;

-- A record was a spillway.queues.v1.Job, whose field 2 said what it is, and is now a Record. Schedules
-- are jobs now, and the next primary adds those of the manifest. A hold becomes the pause of a tenant.
delete from spillway.records where coalesce(spillway.field(record, 2), '') not in ('pause', 'hold');
update spillway.records set record = case spillway.field(record, 2)
  when 'pause' then spillway.encoded(7,
    spillway.encoded(1, coalesce(spillway.field(record, 20), 'call'))
    || spillway.encoded(2, spillway.field(record, 53), true))
  else spillway.encoded(8,
    spillway.encoded(1, coalesce(spillway.field(spillway.field(record, 10), 7), ''))
    || spillway.encoded(3,
      spillway.encoded(2, (select string_agg(substr(big_endian, n, 1), '' order by n desc)
        from float8send(floor(date_part('epoch', recorded_at) * 1000)) big_endian, generate_series(1, 8) n), true)
      || spillway.encoded(3, spillway.field(record, 8), true))) end;
drop function spillway.field, spillway.encoded;
alter table spillway.records drop column job;
