
-- sidecar/work/host/erasure.ts explains tombstones. An add that sees one inserts nothing. But a
-- transaction may have added before the erasure, or have an older snapshot, and commit after it. So a
-- tombstone also covers each row of its tenant that was added before it ended, or before the tenant
-- was resumed. It stays for its whole time even then. No load returns a row that it covers.
--
-- A tombstone is *final* when a pass of the erasure has ended. No window has a covered row from then
-- on, so these are hidden from the primary, and are deleted without it. A scan deletes those that it
-- meets. The sweep finds the others by hashing the names of all tenants, at times that double, and
-- once more before it deletes the tombstone.

create or replace function spillway.tenant_digest(demand_id int, name text) returns bytea
language sql stable
return sha256(int4send(demand_id) || convert_to(name, 'UTF8'));

-- Most Demands have none, so statements ask this before they hash a name.
create or replace function spillway.has_tombstones(demand_id int) returns boolean
language plpgsql stable as $$
begin
  return (select true from spillway.tombstones where demand = demand_id order by digest limit 1) is not null;
end $$;

-- Whether a tombstone covers a row that was recorded at this time.
create or replace function spillway.is_erased(demand_id int, name text, row_id bigint, at timestamptz,
  needs_final boolean default false) returns boolean language plpgsql stable as $$
begin
  if coalesce(name, '') = '' then return false; end if;
  return exists (select from spillway.tombstones
    where demand = demand_id and digest = spillway.tenant_digest(demand_id, name)
      and row_id <= last_row_id and at < ends_at and (is_final or not needs_final));
end $$;

-- Sets or renews a tombstone. Without `lifetime_ms`, it lets the tenant add again. Returns whether its
-- adds were refused before.
create or replace function spillway.set_tombstone(demand_id int, name text, lifetime_ms float8)
returns boolean language plpgsql as $$
declare
  t timestamptz := clock_timestamp();
  own bytea := spillway.tenant_digest(demand_id, name);
  was_set boolean := spillway.is_erased(demand_id, name, :max_bigint, t);
begin
  perform spillway.commit_durably();
  if lifetime_ms is not null then
    insert into spillway.tombstones as old
    values (demand_id, own, :max_bigint, t, t + spillway.ms(lifetime_ms),
      date_trunc('minute', t) + '1 min')
    on conflict (demand, digest) do update set last_row_id = excluded.last_row_id, set_at = t,
      ends_at = excluded.ends_at, checks_at = excluded.checks_at, swept_to = '',
      is_final = old.is_final and was_set;
  elsif was_set then
    -- The jobs that an unfinished erasure has left go on.
    delete from spillway.tombstones where demand = demand_id and digest = own and not is_final;
    update spillway.tombstones set last_row_id = (select last_value - (not is_called)::int from spillway.row_ids)
    where demand = demand_id and digest = own;
  end if;
  return was_set;
end $$;

-- Deletes up to `max_rows` rows that a final tombstone covers, and returns their number.
create or replace function spillway.purge_tenant(demand_id int, name text, max_rows int default 5000)
returns int language plpgsql as $$
declare
  stone spillway.tombstones;
  covered bigint[];
begin
  select * into stone from spillway.tombstones
  where demand = demand_id and digest = spillway.tenant_digest(demand_id, name) and is_final;
  if not found then return 0; end if;
  covered := array(select row_id from unnest(enum_range(null::spillway.state)) s, lateral (
    select row_id from spillway.jobs where demand = demand_id and tenant = name and state = s
      and octet_length(tenant) > 0 and row_id - stone.last_row_id <= 0 and recorded_at < stone.ends_at
    for update skip locked) i limit max_rows);
  perform spillway.count_ends(demand_id, array_agg(batch), array_agg(state),
    array_agg('cancelled'::spillway.state))
  from spillway.jobs where row_id = any (covered) and state::text::spillway.state < 'done';
  perform spillway.delete_rows(covered);
  return cardinality(covered);
end $$;

-- A pass of an erasure has ended.
create or replace function spillway.finish_tombstone(demand_id int, name text) returns void
language plpgsql as $$
begin
  perform spillway.commit_durably();
  update spillway.tombstones set is_final = true
  where demand = demand_id and digest = spillway.tenant_digest(demand_id, name);
  perform spillway.purge_tenant(demand_id, name);
end $$;

-- Continues the pass that is under way, or begins one for all tombstones that are due. It visits at most
-- `max_rows` tenants. Returns `max_rows` if the pass must go on, and else the rows that it has deleted.
create or replace function spillway.sweep_tombstones(demand_id int, max_rows int) returns int
language plpgsql as $$
declare
  t timestamptz := clock_timestamp();
  due spillway.tombstones[] := array(select it from spillway.tombstones it
    where demand = demand_id and checks_at <= t order by checks_at);
  start text := (select max(swept_to) from unnest(due));
  visited text := start;
  name text;
  deleted int := 0;
  stone spillway.tombstones;
begin
  if cardinality(due) = 0 then return 0; end if;
  for step in 0 .. max_rows loop
    select tenant into name from spillway.jobs
    where demand = demand_id and tenant > visited and octet_length(tenant) > 0 order by tenant, state limit 1;
    exit when name is null or step = max_rows;
    deleted := deleted + spillway.purge_tenant(demand_id, name, max_rows - deleted);
    exit when deleted >= max_rows;
    visited := name;
  end loop;
  foreach stone in array due loop
    continue when stone.swept_to <> start;
    -- During a pass, `checks_at` is when it began. Only one that began after the tombstone's end is the
    -- last. But a load may have read a row that it has deleted, and must still find the tombstone.
    if start = '' then stone.checks_at := t; end if;
    if deleted > 0 then stone.checks_at := least(t, stone.ends_at - interval '1 ms'); end if;
    delete from spillway.tombstones
    where demand = demand_id and digest = stone.digest and ends_at <= stone.checks_at and name is null;
    -- The checks meet at whole minutes, so many erasures need no more passes than one.
    update spillway.tombstones set swept_to = case when name is null then '' else visited end,
      checks_at = case when name is null then date_trunc('minute', least(t + (t - set_at), ends_at)) + '1 min'
        else stone.checks_at end
    where demand = demand_id and digest = stone.digest and set_at = stone.set_at;
  end loop;
  return case when name is null then deleted else max_rows end;
end $$;
